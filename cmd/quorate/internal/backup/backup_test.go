package backup

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/internal/testing/testcluster"
	"github.com/quoratedb/quorate/node"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
)

// rig is a one-node cluster with four partitions and a store. Bucket e is eventual and bucket s is strong.
type rig struct {
	*testing.T
	ctx    context.Context
	url    string // of the node
	client *client.Client
	store  Store
}

var buckets = []string{"e", "s"}

func newRig(t *testing.T) *rig {
	t.Parallel()
	c, err := testcluster.Start(1, func(c *node.Config) { c.Partitions = 4 })
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{T: t, ctx: t.Context(), url: c.Endpoints[0], store: Dir(t.TempDir())}
	t.Cleanup(func() { r.must(c.Stop()) })
	r.client = r.open(r.url)
	r.do("POST", "/v1/buckets", `{"name":"e"}`)
	r.do("POST", "/v1/buckets", `{"name":"s","mode":"strong"}`)
	for i := range 20 {
		r.each("PUT", fmt.Sprint("k", i), fmt.Sprint("v", i))
	}
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

const requestTimeout = 20 * time.Second

func (r *rig) open(url string) *client.Client {
	c, err := connect.Nodes{Addrs: []string{url}, Timeout: requestTimeout}.Open()
	r.must(err)
	r.Cleanup(func() { r.must(c.Close()) })
	return c
}

func (r *rig) job() *Job {
	return &Job{Store: r.store, Client: r.client, Timeout: requestTimeout, Note: r.Logf}
}

// do sends a request as any other HTTP client would, and returns the response's body, or "absent". It repeats the
// request while the node is unavailable.
func (r *rig) do(method, path, body string) string {
	r.Helper()
	for end := time.Now().Add(patience); ; <-time.After(pauseMin) {
		status, text := r.send(method, path, body)
		switch {
		case status < http.StatusBadRequest:
			return text
		case status == http.StatusNotFound:
			return "absent"
		case status < http.StatusServiceUnavailable || time.Now().After(end):
			r.Fatalf("%s %s: status %d: %s", method, path, status, text)
		}
	}
}

func (r *rig) send(method, path, body string) (status int, text string) {
	req, err := http.NewRequestWithContext(r.ctx, method, r.url+path, strings.NewReader(body))
	r.must(err)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Quorate-Timeout", requestTimeout.String())
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	r.must(err)
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	r.must(err)
	return resp.StatusCode, string(reply)
}

func (r *rig) each(method, key, body string) {
	for _, b := range buckets {
		r.do(method, "/v1/kv/"+b+"/"+key, body)
	}
}

func (r *rig) want(suffix, key, value string) {
	r.Helper()
	for _, b := range buckets {
		if got := r.do("GET", "/v1/kv/"+b+suffix+"/"+key, ""); got != value {
			r.Errorf("%s%s/%s is %.20q, want %q", b, suffix, key, got, value)
		}
	}
}

// create makes a backup that must copy the given number of keys.
func (r *rig) create(keys int64) *Manifest {
	r.Helper()
	j := r.job()
	m, err := j.Create(r.ctx, buckets, false)
	r.must(err)
	if j.Keys.Load() != keys {
		r.Errorf("%d keys were copied, want %d", j.Keys.Load(), keys)
	}
	return m
}

func targets(m *Manifest, suffix string) (all []Target) {
	for i := range m.Buckets {
		all = append(all, Target{&m.Buckets[i], m.Buckets[i].Name + suffix})
	}
	return all
}

// equal reports whether the buckets with the suffix hold what the backup does.
func (r *rig) equal(m *Manifest, suffix string) bool {
	r.Helper()
	for _, t := range targets(m, suffix) {
		stored, live, err := r.job().Verify(r.ctx, t)
		r.must(err)
		if stored != live || stored.Values == 0 {
			return false
		}
	}
	return true
}

// failing is a store that fails from a given call on.
type failing struct {
	Store
	left atomic.Int64
}

var errInjected = errors.New("injected")

func failAfter(s Store, calls int64) *failing {
	f := &failing{Store: s}
	f.left.Store(calls)
	return f
}

func (f *failing) Put(ctx context.Context, name string, data []byte) error {
	if path.Base(name) == manifestName {
		return errInjected
	}
	return f.Store.Put(ctx, name, data)
}

func (f *failing) Get(ctx context.Context, name string) ([]byte, error) {
	if f.left.Add(-1) < 0 {
		return nil, errInjected
	}
	return f.Store.Get(ctx, name)
}

func TestIncrementalBackups(t *testing.T) {
	r := newRig(t)
	first := r.create(40)
	r.create(0)
	r.each("DELETE", "k1", "")
	r.each("PUT", "k2", "changed")
	r.each("PUT", "new", "added")
	second := r.create(6)
	if r.equal(first, "") || !r.equal(second, "") {
		t.Error("only the second backup equals the cluster")
	}
	r.must(r.job().Restore(r.ctx, first, targets(first, "1"), false))
	r.must(r.job().Restore(r.ctx, second, targets(second, "2"), false))
	r.want("1", "k1", "v1")
	r.want("2", "k1", "absent")
	r.want("2", "k2", "changed")

	var last *Manifest
	const backups = 2 * fewLayers
	for i := range backups {
		r.each("PUT", "k2", fmt.Sprint(i))
		last = r.create(2) // many layers are no reason to copy more
	}
	for _, p := range last.Buckets[0].Parts {
		if len(p.Layers) > fewLayers {
			t.Errorf("a part has %d layers", len(p.Layers))
		}
	}
	removed, err := r.job().Prune(r.ctx, 2, 0)
	r.must(err)
	if len(removed) != backups+1 || !r.equal(last, "") {
		t.Errorf("pruning removed %v; want %d backups removed and the last one equal to the cluster", removed, backups+1)
	}
	if _, _, err := Find(r.ctx, r.store, first.ID); err == nil {
		t.Error("a pruned backup was found")
	}
}

func TestLargeValuesAndExpiry(t *testing.T) {
	r := newRig(t)
	before := time.Now()
	r.do("PUT", "/v1/kv/e/expires?ttl=1h", "v")
	r.do("PUT", "/v1/kv/s/expires?ttl=1h", "v")
	r.do("POST", "/v1/counter/s/counter?ttl=1h", `{"delta":5}`)
	after := time.Now()
	for i := range 24 {
		r.do("PUT", fmt.Sprint("/v1/kv/e/large", i), strings.Repeat("x", 1<<20))
	}
	m := r.create(67)
	r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false))
	if len(m.Buckets[0].Chunks()) <= len(m.Buckets[0].Parts) || !r.equal(m, "2") {
		t.Errorf("got the chunks %+v; want more chunks than parts, and a restore equal to the backup", m.Buckets[0].Chunks())
	}
	src, err := r.job().source(r.ctx)
	r.must(err)
	for _, at := range [][2]string{{"e2", "expires"}, {"s2", "expires"}, {"s2", "counter"}} {
		got, err := r.job().caller(r.ctx, at[0])(snapshot.Read, &snapshot.Message{
			Bucket:  findBucket(src, at[0]).ID,
			Records: []snapshot.Record{{Key: []byte(at[1])}},
		})
		r.must(err)
		if written := got.Records[0].Values[0].ExpiryMS - time.Hour.Milliseconds(); written < before.UnixMilli()-1000 ||
			written > after.UnixMilli()+1000 {
			t.Errorf("%v, written at %v, has become %+v", at, before, got.Records[0])
		}
	}
}

func TestInterruptedBackup(t *testing.T) {
	r := newRig(t)
	j := r.job()
	j.Store = failAfter(r.store, 1000)
	if _, err := j.Create(r.ctx, buckets, false); !errors.Is(err, errInjected) {
		t.Fatal(err)
	}
	if _, _, err := Find(r.ctx, r.store, ""); !errors.Is(err, ErrIncomplete) {
		t.Fatal(err)
	}
	r.each("DELETE", "k1", "")
	m := r.create(2) // it builds on the interrupted one, and is up to date
	if _, err := j.Create(r.ctx, buckets, false); !errors.Is(err, errInjected) {
		t.Fatal(err)
	}
	found, skipped, err := Find(r.ctx, r.store, "")
	r.must(err)
	if found.ID != m.ID || len(skipped) != 1 || !r.equal(found, "") {
		t.Errorf("found %s, skipped %v", found.ID, skipped)
	}
}

// R4: only a merge brings back deleted keys, and nothing replaces a value.
func TestRestoreIntoUsedBuckets(t *testing.T) {
	r := newRig(t)
	for _, b := range buckets {
		r.do("POST", "/v1/counter/"+b+"/counter", `{"delta":5}`)
	}
	m := r.create(42)
	r.each("DELETE", "k1", "")
	r.each("DELETE", "counter", "")
	r.each("PUT", "k2", "changed")
	r.do("POST", "/v1/buckets", `{"name":"used"}`)
	r.do("PUT", "/v1/kv/used/k", "v")
	e, s := &m.Buckets[0], &m.Buckets[1]
	for why, target := range map[string]Target{"backed up": {s, "s"}, "not empty": {e, "used"}, "another mode": {s, "default"}} {
		if err := r.job().Restore(r.ctx, m, []Target{{e, "fresh"}, target},
			false); !errors.Is(err, ErrConflict) || !strings.Contains(err.Error(), why) {
			t.Errorf("got %v, want ErrConflict saying %q", err, why)
		}
	}
	if r.do("GET", "/v1/buckets/fresh", "") != "absent" {
		t.Error("a refused restore has created a bucket")
	}
	r.must(r.job().Restore(r.ctx, m, targets(m, ""), true))
	r.want("", "k1", "v1")
	r.want("", "counter", "5")
	r.want("", "k2", "changed")
}

func TestInterruptedRestore(t *testing.T) {
	r := newRig(t)
	m := r.create(40)
	j := r.job()
	j.Store = failAfter(r.store, 4)
	if err := j.Restore(r.ctx, m, targets(m, "2"), false); !errors.Is(err, errInjected) {
		t.Fatal(err)
	}
	if got := r.do("GET", "/v1/buckets/s2", ""); !strings.Contains(got, `"left":4`) {
		t.Fatalf("the bucket does not show it: %s", got)
	}
	r.do("POST", "/v1/buckets", `{"name":"s2","mode":"strong"}`) // as an application would
	r.do("PUT", "/v1/kv/s2/other", "a client's")
	r.do("PUT", "/v1/kv/s2/k1", "a client's")
	r.do("DELETE", "/v1/kv/s2/k1", "")
	r.do("DELETE", "/v1/kv/e2/k1", "")
	r.do("PATCH", "/v1/buckets/e2", strings.Replace(r.restoreOf("e2"), `"left":0`, `"left":1`, 1)) // the last progress was lost
	j = r.job()
	r.must(j.Restore(r.ctx, m, targets(m, "2"), false))
	if j.Done.Load() != 5 {
		t.Errorf("%d parts were restored again", j.Done.Load())
	}
	r.want("2", "k1", "absent")
	r.want("2", "k2", "v2")
}

func (r *rig) restoreOf(bucket string) string {
	_, state, _ := strings.Cut(r.do("GET", "/v1/buckets/"+bucket, ""), `"restore"`)
	return `{"restore"` + state
}

// R5, whatever the clock says.
func TestNewIncarnation(t *testing.T) {
	now := time.Now()
	b := &Bucket{Parts: []*Part{{Position: snapshot.Position{Cut: step.Cut{Incarnation: 3}}}}}
	first := newIncarnation(b, 0, now)
	if second := newIncarnation(b, 0, now.Add(time.Millisecond)); first < incarnationGap || second < first+1000 {
		t.Errorf("got the incarnation %d, then %d; want at least incarnationGap, then at least 1000 more", first, second)
	}
	b.Parts[0].Cut.Incarnation = first * 1000 // versions count nanoseconds
	seen := map[uint64]bool{}
	for range 10 {
		next := newIncarnation(b, 0, time.Time{})
		seen[next] = true
		if next < first+incarnationGap {
			t.Errorf("the incarnation %d follows %d, want a gap of at least incarnationGap", next, first)
		}
	}
	if len(seen) < 8 || newIncarnation(b, 2*first, now) < 2*first {
		t.Errorf("got the incarnations %v; want at least 8 different ones, and a given minimum respected", seen)
	}
}

func TestDamagedFiles(t *testing.T) {
	r := newRig(t)
	m := r.create(40)
	chunk, manifest := m.Buckets[1].Chunks()[0].Name, path.Join(m.ID, manifestName)
	flip := func(b []byte) []byte { b[len(b)/2] ^= 1; return b }
	cut := func(b []byte) []byte { return b[:len(b)/2] }
	for _, c := range []struct {
		file   string
		change func([]byte) []byte // nil removes the file
		is     error
		says   string
	}{
		{chunk + dataSuffix, flip, ErrDamaged, chunk + dataSuffix + " fails its checksum"},
		{chunk + dataSuffix, cut, ErrDamaged, "bytes instead of"},
		{chunk + dataSuffix, nil, ErrDamaged, "is missing"},
		{chunk + keysSuffix, flip, ErrDamaged, "fails its checksum"},
		{manifest, func(b []byte) []byte {
			return bytes.Replace(b, []byte(`"n":3`), []byte(`"n":2`), 1)
		}, ErrDamaged, "fails its checksum"},
		{manifest, cut, ErrDamaged, "truncated"},
		{manifest, func([]byte) []byte { return []byte(`{"format":3,"sha256":[]}`) }, ErrNewer, "format 3"},
		{manifest, nil, ErrIncomplete, manifestName},
	} {
		intact, err := r.store.Get(r.ctx, c.file)
		r.must(err)
		if c.change == nil {
			r.must(r.store.Remove(r.ctx, c.file))
		} else {
			r.must(r.store.Put(r.ctx, c.file, c.change(bytes.Clone(intact))))
		}
		found, _, err := Find(r.ctx, r.store, "")
		if err == nil {
			_, err = r.job().Check(r.ctx, &found.Buckets[1])
		}
		if !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: want %q, got %v", c.file, c.says, err)
		}
		r.must(r.store.Put(r.ctx, c.file, intact))
	}
}

// Values that expire during --verify are left out, and no others.
func TestRootLeavesOutWhatExpires(t *testing.T) {
	start := time.Now()
	r := &root{start: start}
	for _, left := range []time.Duration{-time.Hour, time.Second, 29 * time.Second, time.Minute} {
		_ = r.add(snapshot.Record{Key: []byte("k"), Values: []snapshot.Value{{ExpiryMS: start.Add(left).UnixMilli()}, {}}})
	}
	if got := r.from(r.tierOf(start.Add(30*time.Second).UnixMilli()) + 1); got.Values != 5 || r.from(0).Values != 8 {
		t.Errorf("got %+v after 30 s and %+v in all; want 5 and 8 values", got, r.from(0))
	}
}

func FuzzDecodeManifest(f *testing.F) {
	m := &Manifest{
		ID:       "20261225-230000.000",
		Finished: time.Unix(1, 0),
		Buckets:  []Bucket{{snapshot.Bucket{Name: "b"}, []*Part{{Layers: [][]Chunk{{{Name: "20261225-230000.000/b"}}}}}}},
	}
	_, text, _ := bytes.Cut(bytes.TrimSuffix(m.encode(), []byte("}\n")), []byte(`"backup":`))
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := decodeManifest(fmt.Appendf(nil, `{"format":1,"sha256":%q,"backup":%s}`, fileOf(text).SHA256, text))
		if err != nil {
			return
		}
		for _, b := range m.Buckets {
			for _, c := range b.Chunks() {
				if strings.Contains("/"+c.Name, "/../") {
					t.Fatalf("%s is outside the store", c.Name)
				}
			}
		}
	})
}

func TestMain(m *testing.M) {
	// The tests mostly wait for their nodes to start, so all of them run at once unless a flag says otherwise.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	minio.MaxRetry = 1 // its pauses would only slow the tests of failures down
	m.Run()
}
