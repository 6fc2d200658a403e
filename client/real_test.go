package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var buckets atomic.Int64 // made so far

// bucketOf creates a bucket for one test.
func bucketOf(t testing.TB, c *Client, cfg BucketConfig) *Bucket {
	t.Helper()
	cfg.Name = fmt.Sprintf("b%d", buckets.Add(1))
	if _, err := c.Buckets().Create(context.Background(), cfg); err != nil {
		t.Fatal(err)
	}
	return c.Bucket(cfg.Name)
}

// A value is written, read with its metadata, replaced and deleted.
func TestRoundTrip(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	if _, err := b.Get(ctx, "k"); !errors.Is(err, ErrNotFound) || errors.Is(err, ErrUnavailable) || fault(t, err).Context == "" {
		t.Fatalf("a key that never was: %v", err)
	}
	put, err := b.Put(ctx, "k", []byte("one"), ContentType("text/plain"), W(2))
	if err != nil || put.Receipt.Synced < 2 || put.Receipt.Need != 2 || put.Context == "" || put.ETag == "" ||
		put.Attempts != 1 || put.Node == "" {
		t.Fatalf("Put gave %+v, %v", put, err)
	}
	v, err := b.Get(ctx, "k", R(2), Strict())
	if err != nil || string(v.Data) != "one" || v.ContentType != "text/plain" || v.Count != 1 || v.ETag != put.ETag ||
		v.Size != 3 || v.Receipt.Acks < 2 {
		t.Fatalf("Get gave %+v, %v", v, err)
	}
	if _, err := b.Get(ctx, "k", IfNoneMatch(v.ETag)); !errors.Is(err, ErrNotModified) {
		t.Errorf("with its ETag: %v", err)
	}
	h, err := b.Head(ctx, "k")
	if err != nil || h.Data != nil || h.Size != 3 || h.ETag != v.ETag || h.Context == "" {
		t.Errorf("Head gave %+v, %v", h, err)
	}
	if _, err = b.Put(ctx, "k", nil, With(v.Context)); err != nil {
		t.Fatal(err)
	}
	v, err = b.Get(ctx, "k")
	if err != nil || v.Data == nil || len(v.Data) != 0 {
		t.Errorf("an empty value: %+v %v", v, err)
	}
	if _, err := b.Delete(ctx, "k", With(v.Context)); err != nil {
		t.Fatal(err)
	}
	for _, read := range []func(context.Context, string, ...GetOption) (*Value, error){b.Get, b.Head} {
		if _, err = read(ctx, "k"); !errors.Is(err, ErrNotFound) || fault(t, err).Context == "" || fault(t, err).Outcome != OutcomeNone {
			t.Errorf("after its delete: %v", err)
		}
	}
	if _, err := c.Bucket("no-such").Get(ctx, "k"); !errors.Is(err, ErrBucketNotFound) || errors.Is(err, ErrNotFound) {
		t.Errorf("no bucket: %v", err)
	}
	if _, err := b.Put(ctx, "k", make([]byte, 1<<20+1)); !errors.Is(err, ErrInvalid) ||
		fault(t, err).Code != "value_too_large" || fault(t, err).Outcome != NotApplied {
		t.Errorf("too large: %v", err)
	}
	if _, err := b.Put(ctx, "k", nil, W(9)); fault(t, err).Code != "quorum_impossible" {
		t.Errorf("a write with w=9 gave %v, want quorum_impossible", err)
	}
	if f := fault(t, second(b.Put(ctx, "other", nil, With(v.Context)))); f.Code != "context_invalid" {
		t.Errorf("the token of another key: %v", f)
	}
	large := bytes.Repeat([]byte("0123456789abcdef"), 60_000)
	if _, err := b.Put(ctx, "large", large, TTL(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if v, err := b.Get(ctx, "large"); err != nil || !bytes.Equal(v.Data, large) {
		t.Errorf("a large value: %v", err)
	}
}

func second[T any](_ T, err error) error { return err }

// Any bytes form a valid key, including those that are special in URLs.
func TestAnyKey(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	keys := []string{".", "..", "/", "a//b", "../x", "a/../b", "%2F", "%", "?r=1", "#", "a b", "a+b", "ü", "\xff\xfe",
		"\x00", "\r\nX: y", "&k=v",
		strings.Repeat("k", 1024), strings.Repeat("\xff", 1024)}
	for i, key := range keys {
		if _, err := b.Put(ctx, key, fmt.Append(nil, i), All()); err != nil { // a list reads one replica
			t.Fatalf("writing %q failed: %v", key, err)
		}
	}
	for i, key := range keys {
		v, err := b.Get(ctx, key)
		if err != nil || string(v.Data) != fmt.Sprint(i) {
			t.Errorf("reading %q gave %+v, %v; want the value %d", key, v, err, i)
		}
	}
	var listed []string
	for item, err := range b.List(ctx, ListOptions{PageSize: 4, Values: true}) {
		if err != nil {
			t.Fatal(err)
		}
		if string(item.Data) != fmt.Sprint(slices.Index(keys, item.Key)) {
			t.Errorf("%q is listed with the value %q, want %d", item.Key, item.Data, slices.Index(keys, item.Key))
		}
		listed = append(listed, item.Key)
	}
	want := slices.Sorted(slices.Values(keys))
	if !slices.Equal(listed, want) {
		t.Errorf("listed %q, want %q", listed, want)
	}
	for i, g := range must(b.GetMany(ctx, keys)) {
		if g.Err != nil || string(g.Value.Data) != fmt.Sprint(i) || g.Key != keys[i] {
			t.Errorf("GetMany gave %+v, want the key %q with the value %d", g, keys[i], i)
		}
	}
	if _, err := b.Get(ctx, strings.Repeat("k", 1025)); !errors.Is(err, ErrInvalid) {
		t.Errorf("too long: %v", err)
	}
	if _, err := b.Get(ctx, ""); !errors.Is(err, ErrInvalid) {
		t.Errorf("reading the empty key gave %v, want ErrInvalid", err)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // unreachable: only a call that was not made fails as a whole
	}
	return v
}

// The client places keys as the nodes do, and asks an owner: no node forwards.
func TestPlacementAgrees(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	v := c.ring.Load()
	for i := range 100 {
		key := fmt.Sprintf("key-%d-%x", i, rand.Uint64())
		l, err := b.Locate(ctx, key)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, n := range v.owners[partitionOf(v, b.name, []byte(key), false)] {
			names = append(names, n.name)
		}
		if l.Partition != partitionOf(v, b.name, []byte(key), false) || !slices.Equal(names, l.Replicas) {
			t.Fatalf("%q: partition %d owners %v here, the server says %+v", key, partitionOf(v, b.name, []byte(key), false), names, l)
		}
		put, err := b.Put(ctx, key, nil)
		if err != nil || put.Node != names[0] {
			t.Fatalf("a put without context went to %s, not to the first owner %s: %v", put.Node, names[0], err)
		}
	}
	if s := c.Stats(); s.Retries != 0 || s.NodesDown != 0 || len(s.Nodes) != 3 {
		t.Errorf("a healthy cluster left the statistics %+v", s)
	}
}

// Concurrent writes with one context become siblings, which Update merges.
func TestSiblings(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	first, err := b.Put(ctx, "k", []byte("0"))
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []string{"a", "b", "c"} {
		if _, err := b.Put(ctx, "k", []byte(x), With(first.Context), ContentType("text/"+x)); err != nil {
			t.Fatal(err)
		}
	}
	v, err := b.Get(ctx, "k", All())
	conflict, ok := errors.AsType[*SiblingsError](err)
	if v != nil || !ok || conflict.Count != 3 {
		t.Fatalf("Get gave %+v, %v; want three siblings", v, err)
	}
	var seen []string
	for _, s := range conflict.Siblings {
		if s.ContentType != "text/"+string(s.Data) || s.ETag == "" || time.Since(s.Time()).Abs() > time.Hour {
			t.Errorf("a sibling lacks its content type, ETag or time: %+v", s)
		}
		seen = append(seen, string(s.Data))
	}
	if newest, err := b.Get(ctx, "k", Newest(), All()); err != nil || string(newest.Data) != seen[0] || newest.Count != 3 {
		t.Errorf("%+v %v, newest is %q", newest, err, seen[0])
	}
	_, err = b.Update(ctx, "k", addWord("d"), Merge(union))
	if err != nil {
		t.Fatal(err)
	}
	v, err = b.Get(ctx, "k", All())
	if err != nil || string(v.Data) != "a b c d" {
		t.Errorf("after the merge, Get gave %+v, %v", v, err)
	}
	stop := errors.New("stop")
	if _, err := b.Update(ctx, "k", func(*Value) ([]byte, error) { return nil, stop }); !errors.Is(err, stop) {
		t.Error(err)
	}
	if _, err := b.Update(ctx, "new", func(v *Value) ([]byte, error) { return append(v.Data, "!"...), nil }); err != nil {
		t.Error(err)
	}
}

// ErrNotFound carries an empty context. Writes that use it do not replace each other, and Put does not use
// it implicitly.
func TestFirstWritesByContext(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	seen := func(err error) Context {
		t.Helper()
		f := fault(t, err)
		if !errors.Is(err, ErrNotFound) || f.Context == "" {
			t.Fatalf("got %+v, want ErrNotFound with a context", f)
		}
		return f.Context
	}
	_, byGet := b.Get(ctx, "k")
	_, byHead := b.Head(ctx, "k")
	first := []Context{seen(byGet), seen(byHead), seen(must(b.GetMany(ctx, []string{"k"}))[0].Err), must(b.Delete(ctx, "k")).Context}
	for i, with := range first {
		if _, err := b.Put(ctx, "k", fmt.Append(nil, i), With(with)); err != nil {
			t.Fatal(err)
		}
	}
	if done := must(b.Batch(ctx, []Operation{{Key: "k", Data: []byte("batch"), Context: first[0]}})); done[0].Err != nil {
		t.Fatalf("the batched write with a context failed: %v", done[0].Err)
	}
	v := must(b.Get(ctx, "k", All(), Newest()))
	if v.Count != len(first)+1 {
		t.Errorf("%d of %d first writes are left", v.Count, len(first)+1)
	}
	for item, err := range b.List(ctx, ListOptions{Values: true}) {
		if !errors.Is(err, ErrSiblings) || item.Conflict.Context == "" {
			t.Errorf("the listing gave %+v, %v; want siblings with a context", item, err)
		}
	}
	if _, err := b.Put(ctx, "k", []byte("blind")); err != nil {
		t.Fatal(err)
	}
	v = must(b.Get(ctx, "k", All()))
	if string(v.Data) != "blind" {
		t.Errorf("a write without a context left %+v", v)
	}
	s := c.Session()
	if _, err := b.In(s).Get(ctx, "none"); !errors.Is(err, ErrNotFound) || len(s.keys) != 0 {
		t.Errorf("%v; the session remembers %d keys of which it has seen nothing", err, len(s.keys))
	}
}

// Every kind of write can override the bucket's default TTL with Forever.
func TestForever(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{TTL: time.Millisecond})
	ctx := context.Background()
	for key, err := range map[string]error{
		"default":       second(b.Put(ctx, "default", nil)),
		"zero":          second(b.Put(ctx, "zero", nil, TTL(0))),
		"ever":          second(b.Put(ctx, "ever", nil, TTL(Forever))),
		"batch":         must(b.Batch(ctx, []Operation{{Key: "batch", TTL: Forever}}))[0].Err,
		"batch default": must(b.Batch(ctx, []Operation{{Key: "batch default"}}))[0].Err,
	} {
		if err != nil {
			t.Errorf("writing %q failed: %v", key, err)
		}
	}
	for _, expires := range []string{"default", "batch default"} {
		for _, err := b.Get(ctx, expires); !errors.Is(err, ErrNotFound); _, err = b.Get(ctx, expires) { // it expires after a millisecond
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, stays := range []string{"zero", "ever", "batch"} {
		if _, err := b.Get(ctx, stays); err != nil {
			t.Errorf("%q must not expire, but reading it gave %v", stays, err)
		}
	}
}

// A session carries its tokens, key by key, and joins them.
func TestSession(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	s := c.Session()
	sb := s.Bucket(b.name)
	for i := range 20 {
		if _, err := sb.Put(ctx, "k", fmt.Append(nil, i), W(1)); err != nil {
			t.Fatal(err)
		}
		v, err := sb.Get(ctx, "k", R(1))
		if err != nil || string(v.Data) != fmt.Sprint(i) {
			t.Fatalf("own write %d: %+v %v", i, v, err)
		}
	}
	if got := must(sb.GetMany(ctx, []string{"k", "none"})); got[0].Err != nil || !errors.Is(got[1].Err, ErrNotFound) {
		t.Errorf("GetMany in a session gave %+v", got)
	}
	if token := s.token(b.name, "k"); token == "" || b.In(s).session != s {
		t.Error("no token")
	} else if _, err := b.Get(ctx, "other", ReadAfter(token)); fault(t, err).Code != "context_invalid" {
		t.Errorf("a token of another key: %v", err)
	}
	if _, err := sb.Delete(ctx, "k"); err != nil {
		t.Fatal(err)
	}
	if _, err := sb.Get(ctx, "k", R(1)); !errors.Is(err, ErrNotFound) {
		t.Errorf("a deleted key: %v", err)
	}
}

// The last write to a key in a batch wins, however the batch is split.
func TestBatchWritesAKeyInOrder(t *testing.T) {
	b := bucketOf(t, realClient(t), BucketConfig{})
	ctx := context.Background()
	const keys = 40
	var ops []Operation
	for round := range 4 {
		for i := range keys {
			ops = append(ops, Operation{Key: fmt.Sprint("k", i), Data: fmt.Append(nil, round), Delete: round == 2})
		}
	}
	for i, d := range must(b.Batch(ctx, ops)) {
		if d.Err != nil {
			t.Fatalf("operation %d of the batch failed: %v", i, d.Err)
		}
	}
	for i := range keys {
		if v, err := b.Get(ctx, fmt.Sprint("k", i)); err != nil || string(v.Data) != "3" {
			t.Errorf("reading k%d gave %v, %v; want the value 3", i, v, err)
		}
	}
}

// A batch has a result for each operation, in order.
func TestBatch(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	var ops []Operation
	for i := range 300 {
		ops = append(ops, Operation{Key: fmt.Sprintf("k%03d", i), Data: fmt.Append(nil, i), ContentType: "text/plain"})
	}
	ops = append(ops, Operation{Key: "\xff", Data: nil}, Operation{Key: strings.Repeat("k", 2000)}, Operation{Key: "gone", Delete: true})
	done, err := b.Batch(ctx, ops, All()) // a list reads one replica
	if err != nil || len(done) != len(ops) {
		t.Fatalf("the batch gave %d results, %v; want %d results", len(done), err, len(ops))
	}
	for i, d := range done {
		if bad := i == 301; bad != (d.Err != nil) || !bad && d.Result.Receipt.N != 3 || d.Key != ops[i].Key {
			t.Errorf("operation %d gave %+v, %v", i, d.Result, d.Err)
		}
	}
	if !errors.Is(done[301].Err, ErrInvalid) || fault(t, done[301].Err).Outcome != NotApplied {
		t.Errorf("the overlong key gave %v, want ErrInvalid, not applied", done[301].Err)
	}
	var keys []string
	for i := range 300 {
		keys = append(keys, ops[i].Key)
	}
	for i, g := range must(b.GetMany(ctx, append(keys, "none"), R(2))) {
		if i == 300 {
			if !errors.Is(g.Err, ErrNotFound) {
				t.Errorf("the missing key gave %v, want ErrNotFound", g.Err)
			}
		} else if g.Err != nil || string(g.Value.Data) != fmt.Sprint(i) || g.Value.ContentType != "text/plain" {
			t.Errorf("GetMany gave %+v", g)
		}
	}
	n := 0
	for item, err := range b.List(ctx, ListOptions{Prefix: "k", Start: "k010", Limit: 25, PageSize: 10}) {
		if err != nil || item.Key != fmt.Sprintf("k%03d", 10+n) || item.Siblings != 1 {
			t.Fatalf("item %d of the listing is %+v, %v", n, item, err)
		}
		n++
	}
	if n != 25 {
		t.Errorf("%d keys, want 25", n)
	}
	for item, err := range b.List(ctx, ListOptions{Start: "k010", End: "k035", Reverse: true, PageSize: 10}) {
		n--
		if err != nil || item.Key != fmt.Sprintf("k%03d", 10+n) {
			t.Fatalf("in reverse, %d: %+v %v", n, item, err)
		}
	}
	if n != 0 {
		t.Errorf("%d keys are missing in reverse", n)
	}
	for range b.List(ctx, ListOptions{}) {
		break // stopping early is allowed
	}
	for _, bad := range [][]WriteOption{{With("x")}, {IdempotencyKey("1-x")}} {
		if _, err := b.Batch(ctx, ops, bad...); !errors.Is(err, ErrInvalid) {
			t.Error(err)
		}
	}
	if _, err := b.GetMany(ctx, keys, ReadAfter("x")); !errors.Is(err, ErrInvalid) {
		t.Error(err)
	}
}

// Buckets are created, shown, changed and deleted.
func TestControl(t *testing.T) {
	c := realClient(t)
	ctx := context.Background()
	bs := c.Buckets()
	made, err := bs.Create(ctx, BucketConfig{Name: "control", Conflict: "lww", W: 3, Strict: true, TTL: time.Hour})
	if err != nil || made.W != 3 || made.Sloppy || !made.Strict || made.N != 3 || made.TTL != time.Hour ||
		made.Conflict != "lww" || made.Mode != "eventual" {
		t.Fatalf("Create gave %+v, %v", made, err)
	}
	if _, err := bs.Create(ctx, BucketConfig{Name: "control", Conflict: "lww", W: 3, Strict: true, TTL: time.Hour}); err != nil {
		t.Errorf("again, with the same: %v", err)
	}
	if _, err := bs.Create(ctx, BucketConfig{Name: "control"}); !errors.Is(err, ErrConflict) {
		t.Errorf("with others: %v", err)
	}
	w, yes := 2, true
	got, err := bs.Update(ctx, "control", BucketChange{W: &w, Sloppy: &yes})
	if err != nil || got.W != 2 || !got.Sloppy || got.TTL != time.Hour {
		t.Errorf("Update gave %+v, %v", got, err)
	}
	if got, err := bs.Get(ctx, "control"); err != nil || got.W != 2 {
		t.Errorf("Get after Update gave %+v, %v", got, err)
	}
	all, err := bs.List(ctx)
	if err != nil || !slices.ContainsFunc(all, func(b BucketConfig) bool { return b.Name == "default" }) {
		t.Errorf("List gave %+v, %v; want the default bucket among them", all, err)
	}
	if err := bs.Delete(ctx, "control"); err != nil {
		t.Error(err)
	}
	if _, err := bs.Get(ctx, "control"); !errors.Is(err, ErrBucketNotFound) {
		t.Error(err)
	}
	if s, err := c.Cluster(ctx); err != nil || len(s.Nodes) != 3 || s.Partitions.Total != 16 || s.RaftLeader == "" {
		t.Errorf("Cluster gave %+v, %v", s, err)
	}
	b := c.Bucket("default")
	if _, err := b.Put(ctx, "inspected/..", nil, All()); err != nil {
		t.Fatal(err)
	}
	if i, err := b.Inspect(ctx, "inspected/.."); err != nil || len(i.Replicas) != 3 || i.Replicas[0].ETag == "" {
		t.Errorf("Inspect gave %+v, %v", i, err)
	}
}

// Many goroutines share one client.
func TestManyAtOnce(t *testing.T) {
	c := realClient(t)
	b := bucketOf(t, c, BucketConfig{})
	ctx := context.Background()
	var wg sync.WaitGroup
	for g := range 16 {
		wg.Go(func() {
			for i := range 50 {
				key := fmt.Sprintf("%d-%d", g, i)
				data := bytes.Repeat([]byte(key), 1+i*7)
				if _, err := b.Put(ctx, key, data); err != nil {
					t.Errorf("writing %s failed: %v", key, err)
				}
				v, err := b.Get(ctx, key)
				if err != nil || !bytes.Equal(v.Data, data) {
					t.Errorf("reading %s did not return what was just written; error: %v", key, err)
				}
			}
		})
	}
	wg.Wait()
	if s := c.Stats(); s.Calls < 1600 || s.HedgeAfter == 0 || s.Hedges > s.Calls/20+hedgeBurst {
		t.Errorf("too few calls, no hedge delay or too many hedges: %+v", s)
	}
}
