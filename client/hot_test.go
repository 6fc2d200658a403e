package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
	server "github.com/quoratedb/quorate/node"
	"github.com/quoratedb/quorate/protocol"
)

func TestOnlyFirstLeaderReadsOfAHotKeyAreSpread(t *testing.T) {
	var h hotKeys
	read := protocol.Request{Op: protocol.OpGet, Bucket: "b", Key: []byte("k")}
	h.note(&read, 0)
	for name, c := range map[string]struct {
		change func(*call)
		at     time.Duration
		want   bool
	}{
		"a leader read":  {func(*call) {}, hotFor - 1, true},
		"too late":       {func(*call) {}, hotFor, false},
		"a write":        {func(k *call) { k.req.Op = protocol.OpPut }, 0, false},
		"a lease read":   {func(k *call) { k.req.Consistency = "lease" }, 0, false},
		"a retry":        {func(k *call) { k.attempts = 1 }, 0, false},
		"another key":    {func(k *call) { k.req.Key = []byte("l") }, 0, false},
		"another bucket": {func(k *call) { k.req.Bucket = "c" }, 0, false},
	} {
		k := &call{req: read}
		c.change(k)
		if h.spreads(k, int64(c.at)) != c.want {
			t.Errorf("%s: spread is not %v", name, c.want)
		}
	}
}

// At real nodes, with both transports: the hint and the age arrive, and the client acts on the hint.
func TestHotKeysAreRelieved(t *testing.T) {
	nodes, err := testcluster.Start(3, func(cfg *server.Config) { cfg.HotKeyRate = 1 })
	if err != nil {
		t.Fatal(err)
	}
	started = append(started, nodes)
	for name, transport := range map[string]Transport{"http": HTTP, "frames": Frames} {
		t.Run(name, func(t *testing.T) {
			c := newClient(t, Config{Endpoints: nodes.Endpoints, Transport: transport})
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			if err := c.Ready(ctx); err != nil {
				t.Fatal(err)
			}
			strong := bucketOf(t, c, BucketConfig{Mode: "strong"})
			cached := bucketOf(t, c, BucketConfig{Cache: time.Minute})
			must(strong.Put(ctx, "k", []byte("v")))
			must(cached.Put(ctx, "k", []byte("v"), W(3)))
			for spread, aged := false, false; !spread || !aged; {
				must(strong.Get(ctx, "k"))
				k := strong.call(protocol.OpGet, "k")
				primary := c.ring.Load().primaryOf(k)
				spread = spread || primary != nil && c.hot.spreads(k, c.clock()) && c.pick(k) != primary
				v := must(cached.Get(ctx, "k", R(1)))
				aged = aged || v.Receipt.Age > 0 && string(v.Data) == "v"
			}
			for _, b := range []struct {
				name  string
				cache time.Duration
				want  error
			}{{cached.name, time.Second, nil}, {cached.name, 0, nil}, {cached.name, time.Hour, ErrInvalid}} {
				got, err := c.Buckets().Update(ctx, b.name, BucketChange{Cache: &b.cache})
				if !errors.Is(err, b.want) || err == nil && got.Cache != b.cache {
					t.Errorf("setting the cache to %v gave %+v, %v; want the error %v, and the new setting if that is nil",
						b.cache, got, err, b.want)
				}
			}
			_, err := c.Buckets().Update(ctx, strong.name, BucketChange{Cache: new(time.Second)})
			if fault(t, err).Code != "not_supported" {
				t.Errorf("a cache in a strong bucket: %v", err)
			}
		})
	}
}
