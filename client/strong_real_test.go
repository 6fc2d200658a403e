package client

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// Conditions, deletes, reads of every kind and counters at real nodes.
func TestStrong(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{Mode: "strong"})
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	first, err := b.PutIf(ctx, "k", []byte("one"), "", ContentType("text/plain"))
	if err != nil || !first.Created || first.Receipt.Need != 2 || first.Receipt.Synced < 2 {
		t.Fatalf("the creating write gave %+v, %v", first, err)
	}
	if v, ok := first.ETag.Version(); !ok || v.Index == 0 {
		t.Errorf("got the ETag %s, want a version with an index above 0", first.ETag)
	}
	_, err = b.PutIf(ctx, "k", []byte("two"), "")
	if e := fault(t, err); !errors.Is(err, ErrPreconditionFailed) || e.ETag != first.ETag || e.Outcome != NotApplied {
		t.Errorf("got %+v, want a failed precondition with the current ETag", e)
	}
	second := must(b.PutIf(ctx, "k", []byte("two"), first.ETag))
	for _, l := range []ReadLevel{Leader, Quorum, Replica} {
		v, err := b.Get(ctx, "k", Consistency(l))
		if err != nil || string(v.Data) != "two" || v.ETag != second.ETag || v.Stale {
			t.Errorf("a read at level %d gave %+v, %v", l, v, err)
		}
	}
	until(t, "a stale read shows it", func() error {
		v, err := b.Get(ctx, "k", Consistency(Stale))
		if err == nil && (!v.Stale || v.Applied == 0 || string(v.Data) != "two") {
			err = fmt.Errorf("a stale read gave %+v", v)
		}
		return err
	})
	if _, err := b.Get(ctx, "k", IfNoneMatch(second.ETag)); !errors.Is(err, ErrNotModified) {
		t.Error(err)
	}
	if _, err := b.DeleteIf(ctx, "k", first.ETag); !errors.Is(err, ErrPreconditionFailed) {
		t.Error(err)
	}
	if _, err := b.DeleteIf(ctx, "k", second.ETag); err != nil {
		t.Error(err)
	}
	if _, err := b.Get(ctx, "k"); !errors.Is(err, ErrNotFound) {
		t.Error(err)
	}
	if _, err := b.Put(ctx, "k", nil, W(2)); !errors.Is(err, ErrInvalid) {
		t.Error(err)
	}
	if !b.known.strong.Load() {
		t.Error("the client does not know that the bucket is strong")
	}
}

// A write that is sent again under its key acts once.
func TestStrongRepeats(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{Mode: "strong"})
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	key := NewIdempotencyKey()
	a := must(b.PutIf(ctx, "k", []byte("v"), "", IdempotencyKey(key)))
	again := must(b.PutIf(ctx, "k", []byte("v"), "", IdempotencyKey(key)))
	if a.ETag != again.ETag {
		t.Errorf("got the ETag %s, then %s; want the same for the same idempotency key", a.ETag, again.ETag)
	}
	if _, err := b.PutIf(ctx, "k", []byte("w"), "", IdempotencyKey(key)); !errors.Is(err, ErrInvalid) {
		t.Errorf("another write under the same key: %v", err)
	}
	old := fmt.Sprintf("%d-old", time.Now().Add(-time.Hour).UnixMilli())
	if _, err := b.Put(ctx, "k", nil, IdempotencyKey(old)); !errors.Is(err, ErrIdempotencyExpired) || !errors.Is(err, ErrOutcomeUnknown) {
		t.Error(err)
	}
	key = NewIdempotencyKey()
	for range 3 {
		n, err := b.Increment(ctx, "n", 5, IdempotencyKey(key))
		if err != nil || n.Value != 5 {
			t.Fatalf("Increment gave %+v, %v; want 5", n, err)
		}
	}
	n := must(b.Increment(ctx, "n", -7))
	if got := must(b.Counter(ctx, "n", Consistency(Quorum))); n.Value != -2 || got.Value != -2 || got.ETag != n.ETag {
		t.Errorf("Increment gave %+v and Counter %+v; want -2 and one ETag", n, got)
	}
	if _, err := b.Increment(ctx, "k", 1); !errors.Is(err, ErrConflict) {
		t.Error(err)
	}
	if _, err := b.Counter(ctx, "k"); !errors.Is(err, ErrConflict) {
		t.Error(err)
	}
	if _, err := b.Counter(ctx, "never"); !errors.Is(err, ErrNotFound) {
		t.Error(err)
	}
	done := must(b.Batch(ctx, []Operation{
		{Key: "x", Data: []byte("1"), IfAbsent: true},
		{Key: "x", Data: []byte("2"), IfMatch: `"1.1.1"`},
		{Key: "y", Delete: true},
	}))
	if done[0].Err != nil || !errors.Is(done[1].Err, ErrPreconditionFailed) || done[2].Err != nil {
		t.Errorf("got %+v, want only the second operation to fail its precondition", done)
	}
	for _, g := range must(b.GetMany(ctx, []string{"x", "y"})) {
		if g.Key == "x" && (g.Err != nil || string(g.Value.Data) != "1") || g.Key == "y" && !errors.Is(g.Err, ErrNotFound) {
			t.Errorf("GetMany gave %+v", g)
		}
	}
}

// Of concurrent writers with the same ETag one wins, and no swap or increment is lost.
func TestStrongRaces(t *testing.T) {
	c := realClient(t, func(c *Config) { c.Timeout = 30 * time.Second })
	b := bucketOf(t, c, BucketConfig{Mode: "strong"})
	ctx := context.Background()
	const many = 16
	var won atomic.Int64
	var all sync.WaitGroup
	for i := range many {
		all.Go(func() {
			switch _, err := b.PutIf(ctx, "race", fmt.Append(nil, i), ""); {
			case err == nil:
				won.Add(1)
			case !errors.Is(err, ErrPreconditionFailed):
				t.Error(err)
			}
			if _, err := b.Swap(ctx, "list", func(v *Value) ([]byte, error) { return append(v.Data, 'x'), nil }); err != nil {
				t.Error(err)
			}
			if _, err := b.Increment(ctx, "n", 1); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if won.Load() != 1 {
		t.Errorf("%d have won", won.Load())
	}
	if v := must(b.Get(ctx, "list")); string(v.Data) != strings.Repeat("x", many) {
		t.Errorf("a swap was lost or repeated: %q", v.Data)
	}
	if n := must(b.Counter(ctx, "n")); n.Value != many {
		t.Errorf("an increment was lost or repeated: %+v", n)
	}
}

// Both transports give the same response in strong buckets too.
func TestTransportsAgreeOnStrongBuckets(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{Mode: "strong"})
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	one := must(b.Put(ctx, "one", []byte("value"), ContentType("text/plain")))
	must(b.Put(ctx, "gone", nil))
	must(b.Delete(ctx, "gone"))
	key := NewIdempotencyKey()
	must(b.Increment(ctx, "n", 3, IdempotencyKey(key)))
	named := NewIdempotencyKey()
	must(b.Put(ctx, "named", []byte("v"), IdempotencyKey(named)))
	to := c.ring.Load().nodes[0].target
	byFrames := newFramesTransport(&c.cfg)
	defer byFrames.close()
	for _, q := range []protocol.Request{
		{Op: protocol.OpGet, Key: []byte("one")},
		{Op: protocol.OpHead, Key: []byte("one")},
		{Op: protocol.OpGet, Key: []byte("one"), Consistency: "quorum"},
		{Op: protocol.OpGet, Key: []byte("one"), Consistency: "replica"},
		{Op: protocol.OpGet, Key: []byte("one"), IfNoneMatch: string(one.ETag)},
		{Op: protocol.OpGet, Key: []byte("gone")},
		{Op: protocol.OpGet, Key: []byte("never")},
		{Op: protocol.OpGet, Key: []byte("one"), Consistency: "one"},
		{Op: protocol.OpGet, Key: []byte("one"), R: 2},
		{Op: protocol.OpPut, Key: []byte("one"), IfNoneMatch: "*"},
		{Op: protocol.OpPut, Key: []byte("one"), IfMatch: `"1.1.1"`},
		{Op: protocol.OpPut, Key: []byte("one"), IfMatch: string(one.ETag), IfNoneMatch: "*"},
		{Op: protocol.OpPut, Key: []byte("never"), IfMatch: "*"},
		{Op: protocol.OpDelete, Key: []byte("one"), IfMatch: `"1.1.1"`},
		{Op: protocol.OpPut, Key: []byte("one"), W: 2},
		{Op: protocol.OpPut, Key: []byte("one"), TTL: time.Microsecond},
		{Op: protocol.OpExpire, Key: []byte("never"), TTL: time.Hour},
		{Op: protocol.OpExpire, Key: []byte("one"), TTL: time.Hour, IfMatch: `"1.1.1"`},
		{Op: protocol.OpExpire, Key: []byte("one")},
		{Op: protocol.OpPut, Key: []byte("named"), Value: []byte("v"), IdempotencyKey: named},
		{Op: protocol.OpPut, Key: []byte("named"), Value: []byte("w"), IdempotencyKey: named},
		{Op: protocol.OpPut, Key: []byte("one"), IdempotencyKey: "1-old"},
		{Op: protocol.OpIncrement, Key: []byte("n"), Delta: 3, IdempotencyKey: key},
		{Op: protocol.OpIncrement, Key: []byte("one"), Delta: 1},
		{Op: protocol.OpGet, Key: []byte("n")},
	} {
		q.Bucket, q.Timeout = b.Name(), 10*time.Second
		var h, f response
		if err := errors.Join(c.link.roundTrip(ctx, &to, &q, &h), byFrames.roundTrip(ctx, &to, &q, &f)); err != nil {
			t.Fatalf("%s %s failed over HTTP or frames: %v", q.Op, q.Key, err)
		}
		for _, p := range []*response{&h, &f} {
			p.dropDerivedFrom()
			if q.Op == protocol.OpGet { // frames add the number to the text of a counter, and Get ignores it
				p.Strong.Count = 0
			}
			if p.Status >= 400 || q.Op == protocol.OpIncrement { // a type of its own
				p.ContentType, p.Size = "", 0
			}
			if p.fault != nil {
				p.requestID, p.fault.RequestID = "", ""
			}
			// The receipt depends on timing, and a retry may report a different one.
			p.Receipt.Acks = 0
			p.Receipt.Owners = 0
			p.Receipt.Synced = 0
			if p.fault != nil && p.fault.Quorum != nil {
				p.fault.Quorum.Acks, p.fault.Quorum.Owners = 0, 0
			}
		}
		if !reflect.DeepEqual(h, f) {
			t.Errorf("%s %.10s %+v:\n  HTTP   %+v %+v\n  frames %+v %+v", q.Op, q.Key, q, h, h.fault, f, f.fault)
		}
	}
}
