package admin

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

func TestAHotStripeIsShownUnderItsCountersKey(t *testing.T) {
	c, a := newCluster(t)
	stripe := HotKeyState{Bucket: "default", Key: []byte("\xff\xffstripe\x03views"), Seconds: 1}
	c.hotKeys = []NodeHotKeys{{Node: "n1", Answered: true, Keys: []HotKeyState{stripe}}}
	key := a.Status.HotKeys(t.Context()).Keys[0]
	if key.Key == nil || *key.Key != "views" || key.Stripe == nil || *key.Stripe != 3 {
		t.Errorf("got %+v, want stripe 3 of the key views", key)
	}
}

// hotKey returns a hot key with the given rates per second.
func hotKey(reads, anyReplica, writes float64) *busyKey {
	key := &busyKey{anyReplica: anyReplica}
	key.State = protocol.KeyHot
	key.Reads.Rate = reads
	key.Writes.Rate = writes
	return key
}

// hotCounter returns a hot counter with the given rates per second.
func hotCounter(stored string, increments, throttled float64) *busyKey {
	key := new(clusterLoad).key(0, "b", []byte(stored))
	key.State = protocol.KeyHot
	key.Increments = increments
	key.Relief["throttled"] = throttled
	return key
}

func TestAdviceComesOnlyWhereItHelps(t *testing.T) {
	c, _ := newCluster(t) // four stores, three replicas
	eventual := func(n, r int) *hashring.Bucket {
		return &hashring.Bucket{Name: "b", Mode: hashring.Eventual, N: n, R: r}
	}
	strong := &hashring.Bucket{Mode: hashring.Strong, N: 3}
	cached := &hashring.Bucket{N: 3, Cache: 1e6}
	const addStripes = "quorate counter add -b b --stripes 8 KEY"
	for name, test := range map[string]struct {
		bucket *hashring.Bucket
		key    *busyKey
		change string
		want   string
	}{
		"reads of one replica": {eventual(1, 0), hotKey(6000, 6000, 0), "n", "quorate bucket set b --n 3"},
		"r=1 by default":       {eventual(2, 1), hotKey(20000, 0, 0), "n", "quorate bucket set b --n 3"},
		"all replicas in use":  {strong, hotKey(20000, 20000, 0), "n", "quorate ring replicas 4"},
		"majority reads":       {eventual(1, 0), hotKey(90000, 6000, 0), "n", ""},
		"a modest rate":        {eventual(2, 1), hotKey(6000, 0, 0), "n", ""},
		"many writes":          {eventual(1, 1), hotKey(6000, 0, 1000), "n", ""},
		"no node to spare":     {eventual(4, 1), hotKey(90000, 0, 0), "n", ""},

		"mostly read":    {eventual(3, 0), hotKey(2000, 0, 10), "cache_ms", "quorate bucket set b --cache 100ms"},
		"often written":  {eventual(3, 0), hotKey(2000, 0, 500), "cache_ms", ""},
		"cached already": {cached, hotKey(2000, 2000, 0), "cache_ms", ""},
		"strong":         {strong, hotKey(2000, 2000, 0), "cache_ms", ""},

		"a busy counter":      {eventual(3, 0), hotCounter("k", 6000, 0), "stripes", addStripes},
		"a throttled counter": {eventual(3, 0), hotCounter("k", 600, 9), "stripes", addStripes},
		"a modest counter":    {eventual(3, 0), hotCounter("k", 600, 0), "stripes", ""},
		"throttled puts":      {eventual(3, 0), hotCounter("k", 0, 9), "stripes", ""},
		"a stripe":            {eventual(3, 0), hotCounter("\xff\xffstripe\x00k", 6000, 0), "stripes", ""},
	} {
		list := advise(nil, c.ring, test.bucket, test.key)
		list = advise(list, c.ring, test.bucket, test.key) // a second such key adds nothing
		got := ""
		for _, advice := range list {
			if advice.Change == test.change {
				got += advice.Command
			}
		}
		if got != test.want {
			t.Errorf("%s: got the command %q, want %q", name, got, test.want)
		}
	}
}
