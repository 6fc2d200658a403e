package node

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v3"

	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/protocol"
)

// scrape returns the node's series, such as `name{label="value"}`, with their values.
func (n *bubbleNode) scrape() map[string]float64 {
	series := map[string]float64{}
	_, page := n.ask("GET", "/metrics", "")
	for line := range strings.Lines(page) {
		if at := strings.LastIndexByte(line, ' '); line[0] != '#' {
			var v float64
			if _, err := fmt.Sscan(line[at:], &v); err != nil {
				n.b.t.Fatalf("the metrics line %q does not end in a number: %v", line, err)
			}
			series[line[:at]] = v
		}
	}
	return series
}

// sum adds up one series over the running nodes.
func (b *bubble) sum(name string) (total float64) {
	for _, n := range b.nodes {
		if n.node != nil {
			total += n.scrape()["quorate_"+name]
		}
	}
	return total
}

func TestBubbleMetricsFollowAnOutage(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		shows := func(want map[string]float64) {
			b.t.Helper()
			for name, v := range want {
				b.within(time.Minute, fmt.Sprint(name, " adds up to ", v), func() bool { return b.sum(name) == v })
			}
		}
		shows(map[string]float64{
			"raft_is_leader":         1,
			"raft_has_leader":        3,
			"raft_is_voter":          3,
			"members":                9,
			"members_down":           0,
			`partitions{state="ok"}`: 24,
			"disk_full":              0,
		})
		for _, name := range []string{"disk_free_bytes", "feature_level", "raft_last_index", "raft_commit_index", "raft_applied_index"} {
			if b.sum(name) <= 0 {
				b.t.Errorf("%s is not positive", name)
			}
		}
		lead := b.leader()
		rest := slices.DeleteFunc(slices.Clone(b.nodes), func(n *bubbleNode) bool { return n == lead })
		before := rest[0].scrape()
		lead.kill()
		shows(map[string]float64{"members_down": 2, `partitions{state="degraded"}`: 16, "raft_is_leader": 1})
		time.Sleep(70 * time.Second) // the sink of go-metrics would have forgotten its counters by now
		synctest.Wait()
		after := rest[0].scrape()
		for _, name := range []string{"raft_term", "raft_became_leader_total", "raft_became_candidate_total",
			"raft_heartbeat_timeouts_total", "raft_commit_seconds_count",
			"raft_leader_write_seconds_count", "raft_heartbeat_seconds_count", "memberlist_suspect_total",
			"memberlist_dead_total", "memberlist_udp_sent_bytes_total",
			"memberlist_tcp_sent_bytes_total", "memberlist_probe_seconds_count", "memberlist_push_pull_seconds_count"} {
			name = "quorate_" + name
			if after[name] <= before[name] {
				b.t.Errorf("%s went from %v to %v", name, before[name], after[name])
			}
		}
		rest[1].kill()
		shows(map[string]float64{`partitions{state="below_quorum"}`: 8, "raft_is_leader": 0, "raft_has_leader": 0})
	})
}

func TestBubbleSeriesDoNotGrowWithPartitions(t *testing.T) {
	count := func(partitions int) (series int) {
		inBubble(t, 2, func(b *bubble) {
			for _, n := range b.nodes {
				n.conf = func(c *Config) { c.Partitions = partitions }
			}
			b.startAll()
			time.Sleep(3 * time.Second) // the shards publish their statistics every second
			synctest.Wait()
			for name := range b.nodes[0].scrape() {
				if !strings.HasPrefix(name, "quorate_http_requests_total") { // it depends on how the harness's polls were answered
					series++
				}
			}
		})
		return series
	}
	if few, many := count(8), count(32); few != many {
		t.Errorf("%d series with 8 partitions, %d with 32", few, many)
	}
}

// catalog is what a node's registry can export.
type catalog struct {
	labels map[string]string // the description of each metric's labels
	values map[string]bool   // label=value, of any metric
}

var (
	described = regexp.MustCompile(`fqName: "(\w+)".*(constLabels: .*)`)
	// selector matches the words with an underscore, which are metrics unless a parenthesis or $ marks them
	// as functions or variables.
	selector = regexp.MustCompile(`(\$?[\w:]*_[\w:]+\(?)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)(?:=~|!~|!=|=)"([^"]*)"`)
)

func catalogOf(n *bubbleNode) catalog {
	c := catalog{map[string]string{}, map[string]bool{}}
	guarded := prometheus.NewRegistry() // has the metrics that exist only with --trust
	gate.New(gate.Config{Trust: trusttest.New(n.b.t).Node("n1"), Metrics: guarded})
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		n.node.registry.Describe(descs)
		guarded.Describe(descs)
	}()
	for d := range descs { // includes the metrics that have no series yet
		m := described.FindStringSubmatch(d.String())
		c.labels[m[1]] = m[2]
	}
	for series := range n.scrape() {
		if name, _, ok := strings.Cut(series, "_bucket{"); ok {
			c.labels[name+"_bucket"] = c.labels[name]
		}
		for _, m := range matcher.FindAllStringSubmatch(series, -1) {
			c.values[m[1]+"="+m[2]] = true
		}
	}
	for code := range protocol.CodeCount {
		c.values["code="+code.String()] = true
	}
	return c
}

// unknown returns the metrics, labels and label values in a query that the catalog lacks.
func (c catalog) unknown(query string) (out []string) {
	for _, s := range selector.FindAllStringSubmatch(query, -1) {
		labels, ok := c.labels[s[1]]
		if !ok && !strings.ContainsAny(s[1], "$(") {
			out = append(out, s[1])
		}
		for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
			if m[1] == "job" || m[1] == "instance" { // Prometheus adds these
				continue
			}
			for value := range strings.SplitSeq(m[2], "|") {
				if !regexp.MustCompile(`\b`+m[1]+`\b`).MatchString(labels) || !c.values[m[1]+"="+value] {
					out = append(out, m[1]+"="+value)
				}
			}
		}
	}
	return out
}

// readDeploy returns a file of deploy/, and decodes it from YAML or JSON if into is not nil.
func readDeploy(t *testing.T, name string, into any) string {
	t.Helper()
	b, err := os.ReadFile("../deploy/" + name)
	if err == nil && into != nil {
		err = yaml.Unmarshal(b, into)
	}
	must(t, err)
	return string(b)
}

type prometheusRule struct {
	Record, Alert, Expr string
	Annotations         map[string]string
}

func readRules(t *testing.T) (rules []prometheusRule) {
	var file struct {
		Groups []struct{ Rules []prometheusRule }
	}
	readDeploy(t, "prometheus/rules.yml", &file)
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	return rules
}

func TestBubbleRulesAndDashboardUseMetricsThatExist(t *testing.T) {
	var c catalog
	inTwoWays(t, 1, func(w *twoWays) {
		n, withFrames := w.nodes[0], w.nodes[0].conf
		n.conf = func(c *Config) { withFrames(c); c.Redis, c.Insecure = n.addr(redisPortNumber), true }
		w.startAll()
		c = catalogOf(w.nodes[0])
	})
	wrong := `rate(quorate_hint[$__rate_interval]) + quorate_partitions{job="a",state=~"ok|gone"} + ` +
		`quorate_keys{state="ok"} + quorate_keys_bucket`
	if got := fmt.Sprint(c.unknown(wrong)); got != "[quorate_hint state=gone state=ok quorate_keys_bucket]" {
		t.Fatalf("the check finds %s", got)
	}
	queries := regexp.MustCompile(`quorate_\w+`).FindAllString(readDeploy(t, "RUNBOOK.md", nil), -1)
	for _, r := range readRules(t) {
		queries = append(queries, r.Expr)
		if r.Record != "" {
			c.labels[r.Record] = r.Expr // it names the labels that it keeps
		}
	}
	var dashboard struct {
		Templating struct{ List []struct{ Query string } }
		Panels     []struct {
			Title, Type string
			Targets     []struct{ Expr string }
		}
	}
	readDeploy(t, "grafana/quorate.json", &dashboard)
	for _, v := range dashboard.Templating.List {
		queries = append(queries, v.Query)
	}
	for _, p := range dashboard.Panels {
		if len(p.Targets) == 0 && p.Type != "row" {
			t.Errorf("the panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	if len(dashboard.Panels) == 0 {
		t.Error("the dashboard has no panels")
	}
	for _, q := range queries {
		if unknown := c.unknown(q); len(unknown) > 0 {
			t.Errorf("no node exports %v: %s", unknown, q)
		}
	}
}

func TestEveryAlertHasARunbookEntry(t *testing.T) {
	runbook, alerts := readDeploy(t, "RUNBOOK.md", nil), 0
	for _, r := range readRules(t) {
		if r.Alert == "" {
			continue
		}
		alerts++
		if !regexp.MustCompile(`\n### `+r.Alert+`\n.`).MatchString(runbook) ||
			!strings.HasSuffix(r.Annotations["runbook_url"], "/deploy/RUNBOOK.md#"+strings.ToLower(r.Alert)) {
			t.Errorf("%s needs an entry in deploy/RUNBOOK.md, and a runbook_url that leads there", r.Alert)
		}
	}
	if entries := strings.Count(runbook, "\n### "); entries != alerts {
		t.Errorf("%d entries for %d alerts", entries, alerts)
	}
}

// TestE2EAlerts shows with a real Prometheus that these expressions work. This keeps a new alert from lacking one.
func TestAlertsOutlastTheirSource(t *testing.T) {
	pages := false
	for _, r := range readRules(t) {
		if r.Alert == "" || strings.HasSuffix(r.Alert, "Unreachable") {
			pages = pages || r.Alert == "QuorateClusterUnreachable"
			continue
		}
		if !strings.Contains(r.Expr, `ALERTS{alertname="`+r.Alert+`",alertstate="firing"}`) {
			t.Errorf("%s would resolve when its node can no longer be scraped", r.Alert)
		}
	}
	if !pages {
		t.Error("no alert fires when no node can be scraped")
	}
}
