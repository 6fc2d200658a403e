package browsertest

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// openModules serves the page's files without a cluster, and without app.js, so that a test can call the others.
func openModules(t *testing.T) *page {
	m := http.NewServeMux()
	m.Handle("/console/", http.StripPrefix("/console/", http.FileServer(http.Dir("../web"))))
	m.HandleFunc("/console/app.js", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/javascript") })
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	return open(t, server.URL+"/console/")
}

func TestHistogramsAreMergedNotAveraged(t *testing.T) {
	got, err := eval[string](openModules(t), `{
		const traffic = new (await import("/console/traffic.js")).Traffic();
		const add = (at, boot, a, b) => {
			traffic.add({latency_bounds_us: [100, 200, 1000, 2000],
				cluster: {nodes: [{sid: "a", boot: 1}, {sid: "b", boot}]}, activity: {a, b}}, at);
			const p = traffic.points.at(-1);
			return p && [p.rate, p.failed, p.p50, p.p99, p.p999].map(Math.round).join(" ");
		};
		return [
			add(0, 1, {uptime_ms: 5000, latency: [7]}, {uptime_ms: 1000, latency: [0, 0, 0, 900]}),
			// a is busy and fast, b idle and slow.
			add(2000, 1, {uptime_ms: 7000, latency: [7, 1990], codes: {key_not_found: 50}},
				{uptime_ms: 3000, latency: [0, 0, 0, 910], codes: {overloaded: 4}}),
			// b has restarted, and the slow requests have left the window.
			add(22000, 2, {uptime_ms: 27000, latency: [2007, 1990], codes: {key_not_found: 50}},
				{uptime_ms: 9000, latency: [0, 0, 0, 5000]}),
			traffic.codes().map((c) => c.code + " " + c.total),
		].join("; ");
	}`)
	check(t, err)
	if want := "; 1000 2 150 199 1800; 100 0 50 99 100; overloaded 4,key_not_found 50"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestALargeClusterNeedsFewElements(t *testing.T) {
	p := openModules(t)
	elements, err := eval[int](p, `{
		const nodes = Array.from({length: 40}, (_, i) => ({sid: "s" + i, name: "store-eu-west-" + i, zone: "eu-west-1a",
			state: i === 17 ? "down" : "up", version: "1", partitions: 307, keys: 1e7, bytes: 3e10}));
		const layout = {tag: "t", degraded: [],
			stores: Object.fromEntries(nodes.map((n) => [n.sid, {full: [], primary: [],
				building: n === nodes[3] ? [100, 101, 102] : undefined, suffer: 16}]))};
		for (let p = 0; p < 4096; p++) {
			const owners = [0, 1, 2].map((k) => (p * 7 + k * (1 + (p % 13))) % 40);
			owners.forEach((i) => layout.stores["s" + i].full.push(p));
			layout.stores["s" + owners[0]].primary.push(p);
			if (owners.includes(17)) layout.degraded.push(p);
		}
		const cluster = {nodes, raft_leader: nodes[0].name,
			partitions: {total: 4096, ok: 4096 - layout.degraded.length, degraded: layout.degraded.length}};
		(await import("/console/verdict.js")).showVerdict({cluster});
		(await import("/console/ring.js")).showRing(cluster, layout);
		(await import("/console/nodes.js")).showNodes(cluster, layout);
		layout.operations = [];
		for (const left of [200, 50]) {
			layout.restores = [{bucket: "carts", left}];
			(await import("/console/work.js")).showWork({activity: {},
			cluster: {...cluster, hints: {pending: 0}, repair: {debt_keys: 0}}}, layout);
		}
		$("#overview").hidden = false;
		return $$("*").length;
	}`)
	check(t, err)
	if elements > 1500 {
		t.Errorf("the page has %d elements, want at most 1500", elements)
	}
	p.says("#verdict", "store-eu-west-17 is down")
	p.await(`$("#nodes tr.bad").getBoundingClientRect().bottom < innerHeight`)
	p.await(`$("#ring [data-node=store-eu-west-3] .building") && $("progress[aria-label=Restore]").value === 0.75`)
	p.look("large", "")
}
