//go:build prometheus && unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// This test causes the condition of each alert on real nodes, which a real Prometheus scrapes. It needs the
// program prometheus, and some minutes:
//
//	go test -tags prometheus ./cmd/quorate -run TestE2EAlerts -timeout 30m -v
//
// The rules are those of deploy/, except that minutes and hours of waiting become seconds.

const alertWithin = 2 * time.Minute

// alertStories lists what happens to a cluster, and the alerts that must then fire.
var alertStories = map[string]struct {
	cause  func(*testing.T) *monitor
	alerts []string
}{
	"outage": {loseTheMajority, []string{"NodeUnreachable", "NodeDown", "PartitionsBelowQuorum", "NoRaftLeader", "NoPrimary",
		"RequestsFailing", "SlowRequests", "HotKeyThrottled"}},
	"machines":  {spoilMachines, []string{"DiskFull", "DiskFilling", "RepairBehind", "TaskStalled", "ClockWrong"}},
	"absence":   {loseANode, []string{"HintsOverflow", "NodeNotRemoved"}},
	"elections": {freezeLeaders, []string{"FrequentElections"}},
	"damage":    {damageAllCopies, []string{"DataDamaged", "RecordsLost"}},
	"loss":      {giveUpData, []string{"PossibleLoss"}},
	"trust":     {neglectCredentials, []string{"CertificateExpiring", "TrustFilesUnusable", "TokenExpiring"}},
	"strangers": {misconfigureJoins, []string{"NodeNotReady", "ForeignCluster"}},
}

// Each story ends with the death of all nodes, which must page and must resolve nothing.
func TestE2EAlerts(t *testing.T) {
	caused := []string{"ClusterUnreachable"}
	for name, story := range alertStories {
		caused = append(caused, story.alerts...)
		t.Run(name, func(t *testing.T) {
			m := story.cause(t)
			m.await(story.alerts...)
			for _, n := range m.nodes {
				if running(n) {
					n.kill()
				}
			}
			m.await(append(story.alerts, "ClusterUnreachable")...)
		})
	}
	for _, alert := range regexp.MustCompile(`alert: Quorate(\w+)`).FindAllStringSubmatch(hurriedRules(t), -1) {
		if !slices.Contains(caused, alert[1]) {
			t.Errorf("no story causes the alert %s", alert[1])
		}
	}
}

// monitor is a Prometheus that scrapes some nodes.
type monitor struct {
	t     *testing.T
	addr  string
	nodes []*tnode
}

func hurriedRules(t *testing.T) string {
	text, err := os.ReadFile("../../deploy/prometheus/rules.yml")
	orFatal(t, err)
	rules := regexp.MustCompile(`for: \w+`).ReplaceAllString(string(text), "for: 4s")
	return strings.NewReplacer(
		"debt_keys[1h]", "debt_keys[5s]",
		"behind_seconds > 3600", "behind_seconds > 10",
		"still_seconds > 900", "still_seconds > 10",
	).Replace(rules)
}

func orFatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// monitorNodes starts Prometheus and waits until it has scraped all nodes. settings are added to its scrape job.
func monitorNodes(t *testing.T, nodes []*tnode, settings ...string) *monitor {
	dir := t.TempDir()
	job := append(settings, "job_name: quorate", "static_configs: [{targets: ['"+strings.ReplaceAll(apis(nodes), ",", "','")+"']}]")
	config := "global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [rules.yml]\nscrape_configs: [{" +
		strings.Join(job, ", ") + "}]\n"
	orFatal(t, os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(hurriedRules(t)), 0o600))
	orFatal(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	m := &monitor{t: t, addr: freeAddr(t), nodes: nodes}
	cmd := exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address="+m.addr)
	cmd.Dir = dir
	(&tnode{t: t, name: "prometheus"}).run(cmd)
	waitFor(t, "all nodes are scraped", alertWithin, func() error {
		if scraped := m.labels("up == 1", "instance"); len(scraped) != len(nodes) {
			return fmt.Errorf("only %v", scraped)
		}
		return nil
	})
	return m
}

// labels returns one label of each series that a query yields, or nothing if Prometheus does not answer.
func (m *monitor) labels(query, label string) (values []string) {
	body, err := httpDo(m.t, http.MethodGet, "http://"+m.addr+"/api/v1/query?query="+url.QueryEscape(query), "", http.StatusOK)
	if err != nil {
		return nil
	}
	var answer struct {
		Data struct {
			Result []struct{ Metric map[string]string }
		}
	}
	orFatal(m.t, json.Unmarshal([]byte(body), &answer))
	for _, series := range answer.Data.Result {
		values = append(values, series.Metric[label])
	}
	return values
}

// await waits until the alerts fire together.
func (m *monitor) await(alerts ...string) {
	m.t.Helper()
	waitFor(m.t, "the alerts fire", alertWithin, func() error {
		firing := m.labels(`ALERTS{alertstate="firing"}`, "alertname")
		for _, alert := range alerts {
			if !slices.Contains(firing, "Quorate"+alert) {
				return fmt.Errorf("%s is not among %v", alert, firing)
			}
		}
		return nil
	})
}

// restartWith restarts a node with more environment variables.
func (n *tnode) restartWith(env ...string) {
	n.kill()
	n.env = append(n.env, env...)
	n.start()
	n.ready()
}

// loseTheMajority kills two of three nodes, while many clients write one strong key at its primary, the third.
func loseTheMajority(t *testing.T) *monitor {
	nodes := startClusterEnv(t, 3, "QUORATE_MAX_IN_FLIGHT=1024") // so 256 writes of one key may wait
	makeStrong(t, nodes[0])
	awaitPrimaries(t, nodes, readyWithin)
	m := monitorNodes(t, nodes)
	keys := names("hot", 100)
	key := keys[slices.IndexFunc(keys, func(key string) bool { return primaryOf(t, nodes[0], key) == nodes[0].name })]
	nodes[1].kill()
	nodes[2].kill()
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for range 400 {
		clients.Go(func() {
			pace := time.NewTicker(time.Second / 2)
			defer pace.Stop()
			for ; ctx.Err() == nil; <-pace.C {
				_, _ = httpDo(t, http.MethodPut, "http://"+nodes[0].api+"/v1/kv/"+strongBucket+"/"+key, "v") // it is meant to fail
			}
		})
	}
	t.Cleanup(func() {
		stop()
		clients.Wait()
	})
	return m
}

// spoilMachines gives one node a wrong clock, and another too little space to accept what the others hold.
func spoilMachines(t *testing.T) *monitor {
	nodes := startCluster(t, 3)
	nodes[1].restartWith("QUORATE_TESTING=1", "QUORATE_TESTING_CLOCK_OFFSET=3s")
	nodes[2].extra = append(nodes[2].extra, "--disk-reserve-bytes", "1000000000000000")
	nodes[2].restartWith()
	crowd(t, nodes[:1], names("k", 100), change(http.MethodPut, "v"))
	return monitorNodes(t, nodes)
}

// loseANode kills one of four nodes. The others run out of space for its hints, and then rebuild its replicas.
func loseANode(t *testing.T) *monitor {
	nodes := startClusterEnv(t, 4, "QUORATE_HINT_BYTES_MAX=1048576", "QUORATE_REPLACE_AFTER=20s")
	m := monitorNodes(t, nodes)
	nodes[3].kill()
	crowd(t, nodes[:3], names("k", 200), change(http.MethodPut, strings.Repeat("v", 64<<10)))
	return m
}

func freezeLeaders(t *testing.T) *monitor {
	nodes := startCluster(t, 3)
	m := monitorNodes(t, nodes)
	leaderBesides := func(old *tnode) (leader *tnode) {
		waitFor(t, "one new leader among three voters", alertWithin, func() error {
			leaders := m.labels("quorate_raft_is_leader == 1", "instance")
			i := slices.IndexFunc(nodes, func(n *tnode) bool { return n != old && slices.Contains(leaders, n.api) })
			if i < 0 || old == nil && (len(leaders) > 1 || len(m.labels("quorate_raft_is_voter == 1", "instance")) < 3) {
				return fmt.Errorf("leaders: %v", leaders)
			}
			leader = nodes[i]
			return nil
		})
		return leader
	}
	for range 7 {
		leader := leaderBesides(nil)
		orFatal(t, leader.cmd.Process.Signal(syscall.SIGSTOP))
		leaderBesides(leader)
		orFatal(t, leader.cmd.Process.Signal(syscall.SIGCONT))
	}
	return m
}

// damageAllCopies flips a bit in the only copy of a value.
func damageAllCopies(t *testing.T) *monitor {
	nodes := startCluster(t, 1)
	m := monitorNodes(t, nodes)
	key, value := "http://"+nodes[0].api+"/keys/k", noise(50_000) // too large for the row cache
	must(t, http.MethodPut, key, value, http.StatusNoContent)
	path := filepath.Join(nodes[0].dir, "data", "segments", "000001.log")
	segment, err := os.ReadFile(path)
	orFatal(t, err)
	segment[bytes.Index(segment, []byte(value))] ^= 1
	orFatal(t, os.WriteFile(path, segment, 0o600))
	must(t, http.MethodGet, key, "", http.StatusServiceUnavailable)
	return m
}

// giveUpData damages all three stores, and lets an operator give them up.
func giveUpData(t *testing.T) *monitor {
	nodes := startCluster(t, 3)
	m := monitorNodes(t, nodes)
	damageAllStores(t, nodes)
	quorate(t, "repair", "force-full", "--yes", "--addrs", nodes[1].api) // the node may restart before it replies
	return m
}

func neglectCredentials(t *testing.T) *monitor {
	n := newNode(t, "n1")
	p := newPKI(t, []*tnode{n})
	p.trust("renew", "n1", "--days", "10")
	p.copyTo(n)
	n.extra = []string{"--trust", trustDirOf(n)}
	n.start()
	var token result
	waitFor(t, "a token that expires soon", readyWithin, func() error {
		token = p.admin("token", "create", "prometheus", "--allow", "metrics", "--expires", "2d")
		if token.code != exitOK {
			return errors.New(token.err)
		}
		return nil
	})
	orFatal(t, os.Truncate(filepath.Join(trustDirOf(n), "node.crt"), 100))
	p.hangUp(n)
	return monitorNodes(t, p.nodes, "scheme: https", "tls_config: {ca_file: '"+filepath.Join(p.pki, "admin", "ca.crt")+"'}",
		"authorization: {credentials: '"+strings.TrimSpace(token.out)+"'}")
}

// misconfigureJoins lets one node join another cluster, and one wait for founders that never come.
func misconfigureJoins(t *testing.T) *monitor {
	a := newNode(t, "a1")
	b := newNode(t, "b1")
	waiting := newNode(t, "c1")
	waiting.extra = []string{"--join", waiting.gossip, "--bootstrap-expect", "3"}
	nodes := []*tnode{a, b, waiting}
	for _, n := range nodes {
		n.start()
	}
	a.ready()
	b.ready()
	a.extra = []string{"--join", b.gossip}
	a.restartWith()
	return monitorNodes(t, nodes)
}
