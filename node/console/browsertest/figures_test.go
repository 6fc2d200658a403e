package browsertest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"testing"
)

// story is a cluster of four nodes, and the console of n1. Each of its steps causes a condition that lasts until the
// step ends it, so that no figure can come and go between two polls of the page.
type story struct {
	*page
	d  *demo
	n1 string // its URL
}

func TestFiguresFollowTheirCauses(t *testing.T) {
	d := startDemo(t, "--nodes", "4")
	n1 := "http://" + d.node(1)
	d.send("POST", n1+"/v1/buckets", `{"name":"locks","mode":"strong"}`)
	s := story{open(t, n1+"/console/", "status of 503", "status of 504"), d, n1}
	s.allIsWell()
	s.keysAreWritten()
	s.aBackupIsRestored()
	s.aNodeDies()
	s.itReturnsWithAFullDisk()
	s.itRecovers()
	s.threeNodesDie()
}

// total returns an expression for the sum of the numbers with which some elements begin.
func total(selector string) string {
	const number = `parseFloat(e.innerText) * (/^[\d.]+K\b/.test(e.innerText) ? 1000 : 1)`
	return fmt.Sprintf(`$$(%q).reduce((sum, e) => sum + %s, 0)`, selector, number)
}

const batchKeys = 500

// write stores batches of batchKeys keys.
func (s story) write(bucket string, batches int) {
	for batch := range batches {
		var puts []string
		for i := range batchKeys {
			puts = append(puts, fmt.Sprintf(`{"op":"put","key":"%d/%d","value":"dg=="}`, batch, i))
		}
		s.d.send("POST", s.n1+"/v1/kv/"+bucket+":batch", `{"operations":[`+strings.Join(puts, ",")+`]}`)
	}
}

func (s story) allIsWell() {
	s.healthy(4)
	s.await(`$("#ring .total").textContent === "256"`)
	s.await(total("#nodes td[data-label=Partitions]") + " === 3 * 256")
	s.await(total("#nodes td[data-label=Partitions] small") + " === 256") // primaries
	s.await(`$$("#nodes tbody th").filter((c) => c.innerText.includes("Raft leader")).length === 1`)
	s.await(total("#nodes td[data-label='Req/s']") + " > 0")
	s.says("#work", `Backup\s+none since the nodes started`)

	// The demo reads its hot key four times as often as it writes it.
	const hotRow = `$$("#hot tr").find((r) => r.innerText.includes("demo-hot"))`
	const numbers = `[...` + hotRow + `.querySelectorAll(".number")].map((c) => parseFloat(c.innerText))`
	s.await(`(([reads, writes, share]) => reads > writes && writes > 0 && share > 0)(` + numbers + `)`)
}

// The demo's own clients write too, so only a lower bound is known.
func (s story) keysAreWritten() {
	const batches = 6
	copies := total("#nodes td[data-label=Keys]")
	s.await(`(window.before = ` + copies + `) >= 0`)
	s.write("locks", batches)
	s.await(fmt.Sprintf(`%s - window.before > %d`, copies, 2*batches*batchKeys))
	s.says("#nodes [data-node=n1] td[data-label=Keys] small", `^[\d.]+ [KM]iB$`)
}

// The restore goes through a proxy that lets each of its writes wait for a permit.
func (s story) aBackupIsRestored() {
	dir := s.t.TempDir()
	backUp := func() bool {
		return exec.Command(*binary, "backup", "create", dir, "--bucket", "locks", "--addrs", s.d.node(1)).Run() == nil
	}
	if !eventually(backUp) {
		s.t.Fatal("no backup succeeded")
	}

	permits := make(chan struct{})
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.d.node(1)})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/restore") {
			select {
			case <-permits:
			case <-s.t.Context().Done():
			}
		}
		forward.ServeHTTP(w, r)
	}))
	s.t.Cleanup(proxy.Close)
	restore := exec.CommandContext(s.t.Context(), *binary, "restore", dir, "--bucket", "locks=copy",
		"--addrs", proxy.Listener.Addr().String(), "--timeout", "1m")
	restore.Stdout, restore.Stderr = &s.d.output, &s.d.output
	check(s.t, restore.Start())

	const bar = `$("progress[aria-label=Restore]")`
	s.says("#work", `Restore\s+bucket copy, 256 parts left`)
	s.await(bar + ".value === 0")
	advanced := eventually(func() bool {
		select {
		case permits <- struct{}{}:
		default:
		}
		ok, _ := eval[bool](s.page, bar+".value > 0")
		return ok
	})
	if !advanced {
		s.t.Fatal("the restore shows no progress")
	}
	close(permits)
	check(s.t, restore.Wait())
	s.await("!" + bar)
}

func (s story) aNodeDies() {
	s.d.send("POST", s.d.base+"/demo/nodes/n4/kill", "")
	s.write("default", 1)
	s.says("#verdict.bad", "n4 is down")
	s.says("#nodes [data-node=n4] .state", `since\s\d\d:\d\d:\d\d`)
	s.says("#nodes [data-node=n4] td[data-label=Keys]", "^–$")
	s.says("#nodes", `holds [\d,]+ hints`)
	short := total("#nodes [data-node=n4] td[data-label=Partitions]")
	s.await(`$("#ring .total").textContent === String(256 - ` + short + `)`)
	s.await(`$("#ring-legend").innerText.includes(` + short + ` + " short of a replica")`)
	s.says("#work", `Repair.*no reply from n4.*Hints.*no reply from n4`)
	s.says("#hot", "No reply from n4")

	s.d.send("POST", s.n1+"/v1/nodes/n4:drain", "")
	s.says("#work", `Drain n4\s+\d+ replicas left · waiting for n4 · [\d.]+ [KM]iB.*quorate node remove n4 --yes`)
	s.says("#work", `Moves\s+\d+ replicas left · waiting for n4`)
	s.d.send("POST", s.n1+"/v1/nodes/n4:undrain", "")
}

// n4 finds the keys that it has missed, but cannot store them, so it stays behind.
func (s story) itReturnsWithAFullDisk() {
	kill := s.d.serve(4, "--disk-reserve-bytes", "1000000000000000")
	defer kill()
	s.says("#verdict.warn", "n4 is catching up")
	s.says("#nodes [data-node=n4] .state", `^catching up.*repairs [\d,]+ keys.*\d+ of its partitions may lack recent writes`)
	s.says("#nodes [data-node=n4] .state", "its disk is below --disk-reserve-bytes")
	s.says("#nodes [data-node=n1] .safe", `^no.*another node is not in sync`)
	s.says("#work", `Repair\s+about [\d,]+ keys to repair`)
}

func (s story) itRecovers() {
	s.d.send("POST", s.d.base+"/demo/nodes/n4/start", "")
	s.healthy(4)
	s.says("#work", `no known differences\s+Hints\s+none to deliver`)
	s.says("#work", `Backup\s+last read \d+ (s|min) ago\s+bucket locks`)
}

func (s story) threeNodesDie() {
	for _, node := range []string{"n2", "n3", "n4"} {
		s.d.send("POST", s.d.base+"/demo/nodes/"+node+"/kill", "")
	}
	held := total("#nodes [data-node=n1] td[data-label=Partitions]")
	s.await(`$("#verdict").innerText.includes((256 - ` + held + `) + " of 256 partitions are without any serving replica")`)
	s.await(`$("#verdict").innerText.includes(` + held + ` + " of 256 partitions are below quorum")`)
	s.says("#verdict.bad", "256 of 256 partitions are without a primary.*Raft has no leader")
	s.await(`$("#ring .total").textContent === "0"`)
	s.await(total("#errors .figure b") + " > 0")
}

func TestANodeThatWaitsForOtherFounders(t *testing.T) {
	d := &demo{t: t, port: freePorts(t), dir: t.TempDir()}
	d.serve(1, "--bootstrap-expect", "3")
	d.send("GET", "http://"+d.node(1)+"/console/", "")
	p := open(t, "http://"+d.node(1)+"/console/", "status of 503")
	p.says("#verdict.warn", "The cluster has not formed yet")
}
