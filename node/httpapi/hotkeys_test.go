package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/protocol"
)

func counted(key string, count, err float64) topk.Item {
	return topk.Item{Hash: protocol.Hash("default", []byte(key)), Group: "default", Name: []byte(key), Count: count, Error: err}
}

func stateOf(key string, cooled bool, seconds int, relieved map[string]float64) HotKeyState {
	return HotKeyState{Bucket: "default", Key: []byte(key), Hash: counted(key, 0, 0).Hash, Cooled: cooled, Seconds: seconds, Relieved: relieved}
}

func TestHotKeysOfAllNodesAreMerged(t *testing.T) {
	r := newRig(t)
	deleted := topk.Item{Hash: 1, Group: "deleted", Name: []byte("k"), Count: 300}
	r.b.hot = []NodeHotKeys{
		{Node: "n4", Older: true}, {Node: "n3"},
		{Node: "n2", Answered: true, Mode: "watch",
			Reads:   topk.Summary{Items: []topk.Item{counted("hot", 300, 0), deleted}, Total: 800, Floor: 5},
			Writes:  topk.Summary{Items: []topk.Item{counted("\xff", 100, 0)}, Total: 100},
			Clients: topk.Summary{Items: []topk.Item{{Hash: 1, Group: "10.0.0.7", Count: 900}}, Total: 900},
			Keys:    []HotKeyState{stateOf("hot", false, 9, map[string]float64{"shared_reads": 100}), stateOf("was", true, 20, nil)}},
		{Node: "n1", Answered: true, Mode: "relieve",
			Reads:   topk.Summary{Items: []topk.Item{counted("hot", 710, 10), counted("chance", 11, 10)}, Total: 1100, Floor: 10},
			Bytes:   topk.Summary{Items: []topk.Item{counted("large", 9e6, 0)}, Total: 1e7},
			Clients: topk.Summary{Items: []topk.Item{{Hash: 1, Group: "10.0.0.7", Count: 100}}, Total: 1100},
			Keys:    []HotKeyState{stateOf("hot", false, 4, map[string]float64{"shared_reads": 500, "cache": 0}), stateOf("was", true, 3, nil)}},
	}
	got := decodeInto[hotKeysJSON](t, r.want(200, "", "GET", "/v1/hotkeys", ""))
	var rows []string
	for _, k := range got.Keys {
		name := k.Key64
		if k.Key != nil {
			name = *k.Key
		}
		rows = append(rows, fmt.Sprintln(name, k.rateJSON, k.Share, k.State, k.ForMS, k.HotAt, k.Relief))
	}
	if want := `hot {1000 10} 0.5 hot 9000 [n1 n2] map[shared_reads:600]
was {0 15} 0 cooled 3000 [] map[]
large {0 15} 0 normal 0 [] map[]
_w {100 15} 0.05 normal 0 [] map[]
`; strings.Join(rows, "") != want {
		t.Fatalf("got\n%swant\n%s", strings.Join(rows, ""), want)
	}
	at := decodeInto[locateJSON](t, r.want(200, "", "GET", "/v1/cluster/locate?bucket=default&key=hot", ""))
	if k := got.Keys[0]; k.Partition != at.Partition || len(k.Replicas) != 3 || fmt.Sprint(got.Clients) != "[{10.0.0.7 {1000 0} 0.5}]" {
		t.Errorf("%+v, clients %v", k, got.Clients)
	}
	for i, note := range []string{"", "watch", "did not answer", "older build"} {
		if n := got.Nodes[i]; !strings.Contains(n.Note, note) || (n.Note == "") != (note == "") || n.Answered != (i < 2) {
			t.Errorf("%+v", n)
		}
	}
}

func TestAHotStripeIsShownUnderItsCountersKey(t *testing.T) {
	r := newRig(t)
	r.b.hot = []NodeHotKeys{{Node: "n1", Answered: true, Keys: []HotKeyState{stateOf("\xff\xffstripe\x03views", false, 1, nil)}}}
	k := decodeInto[hotKeysJSON](t, r.want(200, "", "GET", "/v1/hotkeys", "")).Keys[0]
	if k.Key == nil || *k.Key != "views" || k.Stripe == nil || *k.Stripe != 3 {
		t.Errorf("%+v", k)
	}
}

func TestAdviceComesOnlyWhereItHelps(t *testing.T) {
	state := *testState(t) // four stores, three replicas
	state.Feature = hashring.FeatureHot
	ring := hashring.NewRing(&state)
	eventual := func(n, r int) hashring.Bucket { return hashring.Bucket{Name: "b", Mode: hashring.Eventual, N: n, R: r} }
	reads := func(all, anyReplica, writes float64) hotKeyJSON {
		return hotKeyJSON{State: keyHot, Reads: rateJSON{Rate: all}, Writes: rateJSON{Rate: writes}, anyReplica: anyReplica}
	}
	counter := func(key string, increments, throttled float64) hotKeyJSON {
		k := new(keyLoad).row(0, "b", []byte(key))
		k.State, k.Increments, k.Relief["throttled"] = keyHot, increments, throttled
		return *k
	}
	for name, c := range map[string]struct {
		bucket hashring.Bucket
		key    hotKeyJSON
		change string
		want   string
	}{
		"reads of one replica": {eventual(1, 0), reads(6000, 6000, 0), "n", "quorate bucket set b --n 3"},
		"r=1 by default":       {eventual(2, 1), reads(20000, 0, 0), "n", "quorate bucket set b --n 3"},
		"all replicas in use":  {hashring.Bucket{Mode: hashring.Strong, N: 3}, reads(20000, 20000, 0), "n", "quorate ring replicas 4"},
		"majority reads":       {eventual(1, 0), reads(90000, 6000, 0), "n", ""},
		"a modest rate":        {eventual(2, 1), reads(6000, 0, 0), "n", ""},
		"mostly read":          {eventual(3, 0), reads(2000, 0, 10), "cache_ms", "quorate bucket set b --cache 100ms"},
		"often written":        {eventual(3, 0), reads(2000, 0, 500), "cache_ms", ""},
		"cached already":       {hashring.Bucket{N: 3, Cache: 1e6}, reads(2000, 2000, 0), "cache_ms", ""},
		"strong":               {hashring.Bucket{Mode: hashring.Strong, N: 3}, reads(2000, 2000, 0), "cache_ms", ""},
		"a busy counter":       {eventual(3, 0), counter("k", 6000, 0), "stripes", "quorate counter add -b b --stripes 8 KEY"},
		"a throttled counter":  {eventual(3, 0), counter("k", 600, 9), "stripes", "quorate counter add -b b --stripes 8 KEY"},
		"a modest counter":     {eventual(3, 0), counter("k", 600, 0), "stripes", ""},
		"throttled puts":       {eventual(3, 0), counter("k", 0, 9), "stripes", ""},
		"a stripe":             {eventual(3, 0), counter("\xff\xffstripe\x00k", 6000, 0), "stripes", ""},
		"many writes":          {eventual(1, 1), reads(6000, 0, 1000), "n", ""},
		"no node to spare":     {eventual(4, 1), reads(90000, 0, 0), "n", ""},
	} {
		got := ""
		for _, a := range advise(advise(nil, ring, &c.bucket, &c.key), ring, &c.bucket, &c.key) {
			if a.Change == c.change {
				got += a.Command
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
