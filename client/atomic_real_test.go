package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

func taggedBucket(t *testing.T, c *Client) *Bucket {
	return bucketOf(t, c, BucketConfig{Mode: "strong", Tags: true})
}

// holds fails the test unless an atomic read of keys gives the values in want, separated by commas.
func holds(t *testing.T, b *Bucket, want string, keys ...string) {
	t.Helper()
	values, err := b.GetAtomic(t.Context(), keys...)
	var got []string
	for _, v := range values {
		if v == nil {
			v = &Value{}
		} else if v.ETag == "" {
			t.Errorf("a missing key yields %+v, want nil", v)
		}
		got = append(got, string(v.Data))
	}
	if err != nil || strings.Join(got, ",") != want {
		t.Fatalf("%q, %v; want %s", got, err, want)
	}
}

func TestAtomicIsAllOrNothing(t *testing.T) {
	ctx, b := t.Context(), taggedBucket(t, realClient(t))
	keys := []string{"{t}a", "b{t}\xff", "{t}c"}
	first, err := b.Atomic(ctx, []Operation{{Key: keys[0], Data: []byte("1"), IfAbsent: true}, {Key: keys[1], Data: []byte("2")}})
	if err != nil || !first[0].Created || first[1].Created || first[0].ETag == "" || first[0].ETag != first[1].ETag ||
		first[0].Receipt.Acks < 2 {
		t.Fatalf("the first batch gave %+v, %v", first, err)
	}
	holds(t, b, "1,2,", keys...)

	// The keys shared an ETag, but a write of one makes it stale for that key only.
	old := first[0].ETag
	newer, err := b.PutIf(ctx, keys[1], []byte("3"), old)
	if err != nil {
		t.Fatal(err)
	}
	ops := []Operation{
		{Key: keys[0], Delete: true, IfMatch: old},
		{Key: keys[2], Data: []byte("4")},
		{Key: keys[1], Check: true, IfMatch: old},
	}
	refused := IdempotencyKey(NewIdempotencyKey())
	for range 2 { // the second answer comes from the completion record
		_, err = b.Atomic(ctx, ops, refused)
		if f := fault(t, err); !errors.Is(err, ErrPreconditionFailed) || f.Operation != 2 || f.ETag != newer.ETag ||
			f.Outcome != NotApplied {
			t.Fatalf("the failed condition is reported as %+v", f)
		}
	}
	holds(t, b, "1,3,", keys...)

	ops[2].IfMatch = newer.ETag
	if _, err = b.Atomic(ctx, ops, refused); fault(t, err).Code != "idempotency_mismatch" {
		t.Fatalf("another batch under the same key: %v", err)
	}
	once := IdempotencyKey(NewIdempotencyKey())
	done, err := b.Atomic(ctx, ops, once)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := b.Atomic(ctx, ops, once); err != nil || again[1].ETag != done[1].ETag {
		t.Fatalf("the retry: %+v, %v; the first attempt: %+v", again, err, done)
	}
	holds(t, b, ",3,4", keys...)
	for _, level := range []ReadLevel{Leader, Quorum, Replica} {
		if v, err := b.Get(ctx, keys[2], Consistency(level)); err != nil || v.ETag != done[1].ETag {
			t.Errorf("a read at level %d gave %+v, %v; want the ETag %s", level, v, err, done[1].ETag)
		}
	}
}

func TestAtomicRefusals(t *testing.T) {
	ctx, c := t.Context(), realClient(t)
	b := taggedBucket(t, c)
	puts := func(keys ...string) (ops []Operation) {
		for _, key := range keys {
			ops = append(ops, Operation{Key: key, Data: []byte("v")})
		}
		return ops
	}
	var many []string
	for i := range 129 {
		many = append(many, fmt.Sprint("{t}", i))
	}
	if _, err := b.Increment(ctx, "{t}striped", 1, Stripes(4)); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		in   *Bucket
		ops  []Operation
		code string
	}{
		"two tags":          {b, puts("{t}0", "{u}0"), "atomic_needs_tag"},
		"the tag as a key":  {b, puts("{t}0", "t"), "atomic_needs_tag"},
		"an empty tag":      {b, puts("{}0"), "atomic_needs_tag"},
		"no tags":           {bucketOf(t, c, BucketConfig{Mode: "strong"}), puts("{t}0"), "atomic_needs_tag"},
		"eventual":          {bucketOf(t, c, BucketConfig{}), puts("{t}0"), "atomic_needs_tag"},
		"a key twice":       {b, puts("{t}0", "{t}0"), "invalid_argument"},
		"too many keys":     {b, puts(many...), "invalid_argument"},
		"an empty check":    {b, append(puts("{t}0"), Operation{Key: "{t}1", Check: true}), "invalid_argument"},
		"a striped counter": {b, puts("{t}0", "{t}striped"), "conflict"},
	} {
		if _, err := c.in.Atomic(ctx, c.ops); fault(t, err).Code != c.code || fault(t, err).Outcome != NotApplied {
			t.Errorf("%s: got %v, want %s, not applied", name, err, c.code)
		}
	}
	holds(t, b, "", "{t}0")
	if _, err := b.GetAtomic(ctx, "{t}striped"); !errors.Is(err, ErrConflict) {
		t.Errorf("the head of a striped counter is not its value: %v", err)
	}
	if _, err := b.Atomic(ctx, puts(many[:128]...)); err != nil {
		t.Errorf("as many keys as allowed: %v", err)
	}
	if _, err := c.Buckets().Create(ctx, BucketConfig{Name: "tagged-eventual", Tags: true}); fault(t, err).Code != "not_supported" {
		t.Errorf("an eventual bucket with tags: %v", err)
	}
}

// A handle that does not know of the tags routes as an older client does. It gets the right answers, and
// learns.
func TestTagsPlaceKeys(t *testing.T) {
	ctx, c := t.Context(), realClient(t)
	for _, tags := range []bool{true, false} {
		b := bucketOf(t, c, BucketConfig{Mode: "strong", Tags: tags})
		if cfg, err := c.Buckets().Get(ctx, b.name); err != nil || cfg.Tags != tags {
			t.Fatalf("the bucket reads back as %+v, %v", cfg, err)
		}
		if err := c.Ready(ctx); err != nil {
			t.Fatal(err)
		}
		for i := range 12 {
			key := fmt.Sprintf("%d{user%d}", i, i/4)
			if _, err := c.Bucket(b.name).Put(ctx, key, []byte(key)); err != nil {
				t.Fatal(err)
			}
			if v, err := b.Get(ctx, key); err != nil || string(v.Data) != key {
				t.Fatalf("reading %s gave %+v, %v; want the key as its value", key, v, err)
			}
			placing := key
			if tags {
				placing = fmt.Sprint("user", i/4)
			}
			want := partitionOf(c.ring.Load(), b.name, []byte(placing), false)
			at, err := b.Locate(ctx, key)
			if err != nil || at.Partition != want || c.ring.Load().partition(b.call(protocol.OpGet, key)) != want {
				t.Fatalf("%s: the node says %+v, %v; want partition %d at both ends", key, at, err, want)
			}
			if in, err := b.Inspect(ctx, key); err != nil || in.Partition != want {
				t.Fatalf("inspecting %s gave %+v, %v; want partition %d", key, in, err, want)
			}
		}
	}
}

func TestAtomicPutsTakeATTL(t *testing.T) {
	ctx, b := t.Context(), bucketOf(t, realClient(t), BucketConfig{Mode: "strong", Tags: true, TTL: 10 * time.Hour})
	if _, err := b.Atomic(ctx, []Operation{
		{Key: "{t}own", TTL: time.Hour},
		{Key: "{t}default"},
		{Key: "{t}never", TTL: Forever},
	}); err != nil {
		t.Fatal(err)
	}
	values, err := b.GetAtomic(ctx, "{t}own", "{t}default", "{t}never")
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []time.Duration{time.Hour, 10 * time.Hour, 0} {
		if got := values[i].TTL.Round(time.Hour); got != want {
			t.Errorf("key %d has %v left, want %v", i, got, want)
		}
	}
}

func TestWatchSeesEveryWriteOfABatch(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	b := taggedBucket(t, realClient(t))
	var got []string
	for e, err := range b.Watch(ctx, WatchOptions{Prefix: "in"}) {
		if err == nil && e.Kind == EventSynced {
			_, err = b.Atomic(ctx, []Operation{{Key: "out{t}"}, {Key: "in{t}a"}, {Key: "in{t}b", Delete: true}, {Key: "in{t}c"}})
		}
		if err != nil {
			t.Fatalf("the watch or the atomic write failed after the events %v: %v", got, err)
		}
		if event := string(e.Kind) + " " + e.Key; e.Key != "" && !slices.Contains(got, event) { // events may repeat
			got = append(got, event)
		}
		if len(got) == 3 {
			break
		}
	}
	if want := []string{"put in{t}a", "delete in{t}b", "put in{t}c"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
