package main

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quoratedb/quorate/internal/capacity"
	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/node/step"
)

func planOf(t *testing.T, args string) capacity.Plan {
	t.Helper()
	r := invoke(t, "", nil, strings.Fields("plan -o json "+args)...)
	var p capacity.Plan
	if err := json.Unmarshal([]byte(r.out), &p); err != nil || r.code != 0 {
		t.Fatalf("%s: got %v, %+v; want exit 0 and a plan in JSON", args, err, r)
	}
	return p
}

func TestGoldenPlans(t *testing.T) {
	first, _, _ := strings.Cut(capacityHelp, "\n")
	var b strings.Builder
	for _, line := range []string{first,
		"quorate plan --keys 200M --value-size 100 --ops 150k --reads 90% --deletes 10 --mode strong --zones 3 --growth 1GB/day",
		"quorate plan --data 1GB --ops 500k --nodes 1 --n 1 --cores 2 --network 1Gbit",
	} {
		r := invoke(t, "", nil, strings.Fields(line)[1:]...)
		for l := range strings.Lines(r.out) {
			if len(l) > planWidth+1 {
				t.Errorf("wider than %d columns: %s", planWidth, l)
			}
		}
		fmt.Fprintf(&b, "$ %s\n%s%s\n", line, r.out, r.err)
	}
	golden(t, "plan.golden", b.String())
	// The help says so.
	p := planOf(t, strings.TrimPrefix(first, "quorate plan"))
	full := fmt.Sprintf("%.0f%% full", 100*p.Degraded.Limit.Share)
	if p.Smallest != 5 || p.Degraded.Limit.Resource != capacity.DiskSpace || !strings.Contains(capacityHelp, full) {
		t.Errorf("five nodes are not just enough, or their disks are not %s: %+v", full, p)
	}
}

// The page quotes the plan, so neither can change without the other.
func TestThePageOnATerabyteAgreesWithThePlan(t *testing.T) {
	page, err := os.ReadFile("../../docs/TERABYTE.md")
	if err != nil {
		t.Fatal(err)
	}
	p := planOf(t, "--data 1TB --ops 20k --nodes 5")
	for _, figure := range []string{
		countText(math.Round(p.Average.Keys)) + " keys",
		decimalBytes(p.Average.Memory),
		decimalBytes(p.Average.Disk.History),
		decimalBytes(p.Average.Disk.Dead),
		decimalBytes(p.Degraded.Disk.Total),
		decimalBytes(p.Rebuild.Bytes),
		secondsText(p.Rebuild.Slowest),
		secondsText(p.Rebuild.Fastest),
		secondsText(p.Background.Scrub),
	} {
		if !strings.Contains(string(page), "**"+figure+"**") {
			t.Errorf("the page lacks the plan's **%s**", figure)
		}
	}
}

func TestThePlanHasTheConstantsOfANode(t *testing.T) {
	if capacity.ScanCost != step.ScanCost || capacity.WriteCost != step.WriteCost {
		t.Error("the plan charges rows otherwise than the pacer")
	}
	const keys = 600e6
	indexes := memory.Split(memory.Size(capacity.MemoryFor(keys))).Indexes
	if math.Abs(float64(indexes)-keys*capacity.IndexBytes) > 1000 {
		t.Errorf("the plan's --memory leaves %d bytes for the indexes of %g keys", indexes, keys)
	}
}

func TestPlanRejectsBadInput(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"other": `{"ops":1}`, "partial": `{"costs":{"idle_cores":0.1}}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	const ok = "--data 1TB --ops 20k "
	for args, want := range map[string]string{
		"":                                     "give --data or --keys, and --ops",
		"--measure --data 1TB":                 "give --data or --keys, and --ops",
		"--data 1T --ops 1":                    "want a size such as",
		ok + "--network 10Gb":                  "bits or bytes",
		ok + "--keys 1M --value-size 1kB":      "two of",
		"--data 1MB --keys 1M --ops 1":         "cannot be 1M keys",
		"--data 1TB --keys 0 --ops 1":          "cannot be 0 keys",
		"--data 1TB --keys 1k --ops 1":         "values of 1 GB",
		ok + "--n 16":                          "at most 15 replicas",
		ok + "--partitions 5000":               "at most 4096 partitions",
		ok + "--reads 0.9":                     "90% or 0.9%",
		ok + "--reads 120":                     "--reads: 120 is outside 0 to 100",
		ok + "--peak NaN":                      "--peak",
		ok + "--nodes 2":                       "2 nodes cannot hold 3 replicas",
		ok + "--nodes 5 --zones 3":             "evenly",
		ok + "--mode fast":                     "neither eventual nor strong",
		ok + "--consistency leader":            "one, quorum or all",
		ok + "--mode strong --consistency one": "leader, lease or stale",
		ok + "--growth 1TB":                    "more than the workload writes",
		ok + "--days 30":                       "needs --growth",
		ok + "--addrs a:1":                     "need --cluster",
		ok + "--dir x":                         "need --measure",
		ok + "--duration 5s":                   "needs --measure or --cluster",
		ok + "--measure --nodes 2":             "cannot hold", // before it measures
		"--measure --cluster":                  "cannot be combined",
		"--measure --duration 1ms":             "less than a second",
		"--measure --calibration other":        "give one",
		ok + "--calibration other":             "not the output of quorate plan",
		ok + "--calibration partial":           "is outside",
	} {
		if r := invoke(t, "", nil, strings.Fields("plan "+args)...); r.code != exitUsage || r.out != "" || !strings.Contains(r.err, want) {
			t.Errorf("%s: got %+v, want exitUsage, no stdout, and %q", args, r, want)
		}
	}
}

func TestPlanUsesSavedCosts(t *testing.T) {
	const args = "--data 1TB --ops 20k --nodes 6"
	p := planOf(t, args)
	p.Costs.Idle++
	file := filepath.Join(t.TempDir(), "machine.json")
	text, _ := json.Marshal(p)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := planOf(t, args+" --calibration "+file).Peak.Cores; math.Abs(got-p.Peak.Cores-1) > 1e-9 {
		t.Errorf("needs %v cores; with the built-in costs %v", got, p.Peak.Cores)
	}
}

// Four nodes, which one server plays, hold 4M keys of 500 bytes with n=3. Each adds 75 between two scrapes.
func TestPlanReadsACluster(t *testing.T) {
	t.Parallel()
	var scrapes atomic.Int64
	var down atomic.Bool
	server := httptest.NewServer(canned{
		"GET /v1/cluster": func(w http.ResponseWriter, r *http.Request) {
			node := fmt.Sprintf(`{"name":"n1","alive":%v,"api":%q,"disk_bytes":2000000000,"room_bytes":88000000000}`, !down.Load(), r.Host)
			fmt.Fprintf(w, `{"nodes":[%s,%[1]s,%[1]s,%[1]s]}`, node)
		},
		"GET /v1/cluster/ring": jsonReply(`{"partitions":[` + strings.Repeat(`{"replicas":["a","b","c"]},`, 63) +
			`{"replicas":["a","b","c"]}]}`),
		"GET /metrics": func(w http.ResponseWriter, _ *http.Request) {
			after := (scrapes.Add(1) - 1) / 4 % 2
			keys := 3_000_000 - 75*(1-after)
			for name, v := range map[string]int64{
				"quorate_keys":                     keys,
				"quorate_record_bytes":             keys * (500 + capacity.RecordBytes),
				"go_sched_gomaxprocs_threads":      4,
				"quorate_coordinator_reads_total":  7 + 300*after,
				"quorate_coordinator_writes_total": 9 + 100*after,
			} {
				fmt.Fprintf(w, "# TYPE %s gauge\n%[1]s %d\n", name, v)
			}
		},
	})
	defer server.Close()
	args := "--cluster --duration 1s --addrs " + server.URL
	p := planOf(t, args+" --cores 16")
	w, c := p.Workload, p.Cluster
	if w.Keys != 4e6 || w.ValueBytes != 500 || w.Reads != 0.75 || w.Replicas != 3 || w.Days != 0 || w.Rate > 1600 ||
		math.Abs(w.Growth/w.Written()-0.25) > 1e-9 {
		t.Errorf("got %+v; want 4e6 keys of 500 bytes, 75%% reads, 3 replicas, 0 days, a rate up to 1600, "+
			"a quarter of the writes as growth", w)
	}
	if c.Nodes != 4 || c.Partitions != 64 || c.Machine.Cores != 16 || math.Abs(c.Machine.Disk-100e9) > 1e9 ||
		p.FullDays == nil || *p.FullDays < 2 {
		t.Errorf("%+v, full in %v", c, p.FullDays)
	}
	down.Store(true)
	if r := invoke(t, "", nil, strings.Fields("plan "+args)...); r.code != exitOther || !strings.Contains(r.err, "n1 is down") {
		t.Errorf("got %+v, want exitOther because n1 is down", r)
	}
}

func TestUnits(t *testing.T) {
	const bad = -1
	for _, c := range []struct {
		unit unit
		text string
		want float64
	}{
		{sizeUnit, "1TB", 1e12},
		{sizeUnit, "1.5 gb", 1.5e9},
		{sizeUnit, "4KiB", 4096},
		{sizeUnit, "300", 300},
		{sizeUnit, "1e3B", 1000},
		{sizeUnit, "", bad},
		{sizeUnit, "TB", bad},
		{sizeUnit, "-1GB", bad},
		{sizeUnit, "1,000", bad},
		{sizeUnit, "1e308PB", bad},
		{sizeUnit, "NaN", bad},
		{countUnit, "20k", 20e3},
		{countUnit, "20K/s", 20e3},
		{countUnit, "2B", 2e9},
		{countUnit, "2kB", bad},
		{percentUnit, "50%", 0.5},
		{percentUnit, "25", 0.25},
		{growthUnit, "2GB/day", 2e9},
		{growthUnit, "2GB/month", bad},
		{bandwidthUnit, "8Gbit/s", 1e9},
		{bandwidthUnit, "8Gbps", 1e9},
		{bandwidthUnit, "500MB/s", 5e8},
		{bandwidthUnit, "10", bad},
		{bandwidthUnit, "8Gb/s", bad},
	} {
		if got, err := c.unit.parse(c.text); (err != nil) != (c.want == bad) || err == nil && got != c.want {
			t.Errorf("%s %q parses as %v, %v; want %v (%v stands for an error)", c.unit.name, c.text, got, err, c.want, bad)
		}
	}
}

func FuzzUnits(f *testing.F) {
	f.Add("1.5 TB")
	f.Add("10Gbit/s")
	f.Fuzz(func(t *testing.T, text string) {
		for _, u := range []unit{sizeUnit, growthUnit, countUnit, percentUnit, bandwidthUnit} {
			if v, err := u.parse(text); err == nil && !(v >= 0 && v <= math.MaxFloat64) {
				t.Fatalf("%s %q parses as %v, want a finite number that is not negative", u.name, text, v)
			}
		}
	})
}
