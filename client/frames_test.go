package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// The tests against a real cluster also pass over frames.
func TestOverFrames(t *testing.T) {
	realTransport = Frames
	defer func() { realTransport = HTTP }()
	for _, x := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"RoundTrip", TestRoundTrip},
		{"AnyKey", TestAnyKey},
		{"Siblings", TestSiblings},
		{"Session", TestSession},
		{"ManyAtOnce", TestManyAtOnce},
		{"Strong", TestStrong},
		{"StrongRepeats", TestStrongRepeats},
		{"StrongRaces", TestStrongRaces},
		{"SiblingsAreErrors", TestNoReadPassesSiblingsOffAsAValue},
		{"Updates", TestConcurrentUpdatesAreAllKept},
		{"EventualCounter", TestEventualCounter},
		{"StripedCounter", TestStripedCounter},
	} {
		t.Run(x.name, x.run)
	}
}

// Once the ring is known, no single-key request uses HTTP.
func TestFramesAreUsed(t *testing.T) {
	c := realClient(t, func(c *Config) { c.Transport = Frames })
	link := c.link.(*framesTransport)
	b := bucketOf(t, c, BucketConfig{})
	var all sync.WaitGroup
	for i := range 64 {
		all.Go(func() {
			if _, err := b.Put(context.Background(), fmt.Sprint(i), []byte("v")); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	link.mu.Lock()
	defer link.mu.Unlock()
	if len(link.links) != 3 {
		t.Errorf("links to %d nodes", len(link.links))
	}
	link.http.pools.Range(func(to, p any) bool {
		if to.(*target).frames != "" {
			t.Errorf("HTTP to %s", to.(*target).name)
		}
		return true
	})
}

// An unreachable frames port fails requests at once and is not dialed for each of them.
func TestFramesBackOff(t *testing.T) {
	var mu sync.Mutex
	dials := 0
	cfg := Config{Endpoints: []string{"127.0.0.1:1"}, Dial: func(context.Context, string, string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		dials++
		return nil, errors.New("nobody there")
	}}
	cfg.fill()
	link := newFramesTransport(&cfg)
	defer link.close()
	to := &target{frames: "127.0.0.1:2"}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for range 50 {
		var p response
		err := link.roundTrip(ctx, to, &protocol.Request{Op: protocol.OpPut, Bucket: "default", Key: []byte("k"), Timeout: time.Second}, &p)
		var ne *netError
		if !errors.As(err, &ne) || ne.sent || !strings.Contains(err.Error(), "nobody there") {
			t.Fatal(err)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if dials > 10 {
		t.Errorf("got %d dials, want at most 10", dials)
	}
}

// Both transports return identical responses to requests that change nothing.
func TestTransportsAgree(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	one, err := b.Put(ctx, "one", []byte("value"), ContentType("text/plain"), W(3))
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []string{"a", "b", ""} { // all with the same stale context
		if _, err := b.Put(ctx, "several", []byte(v), With(must(b.Put(ctx, "several", nil, W(3))).Context), W(3)); err != nil {
			t.Fatal(err)
		}
	}
	gone := must(b.Put(ctx, "gone", []byte("v"), W(3)))
	if _, err := b.Delete(ctx, "gone", With(gone.Context), W(3)); err != nil {
		t.Fatal(err)
	}
	for _, q := range []protocol.Request{
		{Op: protocol.OpGet, Key: []byte("one"), R: 3},
		{Op: protocol.OpHead, Key: []byte("one"), R: 3},
		{Op: protocol.OpGet, Key: []byte("one"), Consistency: "all", Sloppy: protocol.No, Newest: true},
		{Op: protocol.OpGet, Key: []byte("one"), R: 3, IfNoneMatch: string(one.ETag)},
		{Op: protocol.OpGet, Key: []byte("one"), R: 3, AfterToken: string(one.Context)},
		{Op: protocol.OpGet, Key: []byte("several"), R: 3},
		{Op: protocol.OpGet, Key: []byte("several"), R: 3, Newest: true},
		{Op: protocol.OpGet, Key: []byte("gone"), R: 3},
		{Op: protocol.OpGet, Key: []byte("never"), R: 3},
		{Op: protocol.OpGet, Key: []byte("one"), R: 9},
		{Op: protocol.OpPut, Key: []byte("one"), W: 9},
		{Op: protocol.OpPut, Key: []byte("one"), ContextToken: "damaged"},
		{Op: protocol.OpPut, Key: []byte("one"), ContextToken: string(gone.Context)},
		{Op: protocol.OpPut, Key: []byte("one"), Value: make([]byte, 1<<20+1)},
		{Op: protocol.OpPut, Key: []byte(strings.Repeat("k", 1025))},
		{Op: protocol.OpPut, Key: []byte("one"), IdempotencyKey: "none"},
		{Op: protocol.OpDelete, Key: []byte("one"), ContextToken: "damaged"},
	} {
		q.Bucket, q.Timeout = b.Name(), 10*time.Second
		to := c.ring.Load().nodes[0].target
		byFrames := newFramesTransport(&c.cfg)
		var h, f response
		for again := true; again; again = h.RingVersion != f.RingVersion { // the ring also changes in the background
			h, f = response{}, response{}
			if err := errors.Join(c.link.roundTrip(ctx, &to, &q, &h), byFrames.roundTrip(ctx, &to, &q, &f)); err != nil {
				t.Fatalf("%s %s failed over HTTP or frames: %v", q.Op, q.Key, err)
			}
		}
		byFrames.close()
		for _, p := range []*response{&h, &f} {
			p.dropDerivedFrom()
			if p.Status >= 400 { // errors have their own content type
				p.ContentType, p.Size = "", 0
			}
			if p.fault != nil {
				p.requestID, p.fault.RequestID = "", ""
			}
		}
		if !reflect.DeepEqual(h, f) {
			t.Errorf("%s %.10s:\n  HTTP   %+v %+v\n  frames %+v %+v", q.Op, q.Key, h, h.fault, f, f.fault)
		}
	}
}

// dropDerivedFrom clears the fields that only frames set, and that the client reads through those it derives.
func (p *response) dropDerivedFrom() {
	p.Reply = protocol.Reply{
		Status:      p.Status,
		Value:       p.Value,
		ContentType: p.ContentType,
		Size:        p.Size,
		Siblings:    p.Siblings,
		Context:     p.Context,
		Receipt:     p.Receipt,
		ServedBy:    p.ServedBy,
		RingVersion: p.RingVersion,
		HasPlace:    p.HasPlace,
		Epoch:       p.Epoch,
		Partition:   p.Partition,
		Strong: protocol.StrongReply{
			Count:   p.Strong.Count,
			Level:   p.Strong.Level,
			Stale:   p.Strong.Stale,
			Applied: p.Strong.Applied,
			Hot:     p.Strong.Hot,
			TTL:     p.Strong.TTL,
		},
	}
}
