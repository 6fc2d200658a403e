package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/node/snapshot"
)

// through returns a job whose requests pass a proxy. before sees each with its body, and returns true if it has answered.
func (r *rig) through(before func(w http.ResponseWriter, path string, body []byte) bool) *Job {
	node, err := url.Parse(r.url)
	r.must(err)
	proxy := httputil.NewSingleHostReverseProxy(node)
	transport := &http.Transport{}
	r.Cleanup(transport.CloseIdleConnections)
	proxy.Transport = transport
	proxy.ErrorLog = log.New(io.Discard, "", 0) // requests that a job cancels
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body) // the node refuses a part of one
		if !before(w, req.URL.Path, body) {
			req.Body = io.NopCloser(bytes.NewReader(body))
			proxy.ServeHTTP(w, req)
		}
	}))
	r.Cleanup(server.Close)
	j := r.job()
	j.Client = r.open(server.URL)
	return j
}

// wantGaps checks that err has gaps in exactly these places, each "BUCKET PART".
func (r *rig) wantGaps(err error, want ...string) {
	r.Helper()
	gaps, _ := errors.AsType[Gaps](err)
	var got []string
	for _, g := range gaps {
		got = append(got, fmt.Sprint(g.Bucket, " ", g.Part))
	}
	if !slices.Equal(got, want) {
		r.Fatalf("the gaps are %q, want %q: %v", got, want, err)
	}
}

// wantEqual checks that the cluster holds what the backup has of one bucket.
func (r *rig) wantEqual(t Target) {
	r.Helper()
	stored, live, err := r.job().Verify(r.ctx, t)
	if err != nil || stored != live || stored.Values == 0 {
		r.Errorf("bucket %s has %v, and the backup %v; %v", t.Name, live, stored, err)
	}
}

// R9
func TestABucketThatIsDeletedMeanwhile(t *testing.T) {
	r := newRig(t)
	deleting := func(bucket string) *Job {
		var once sync.Once
		return r.through(func(_ http.ResponseWriter, path string, _ []byte) bool {
			if strings.HasPrefix(path, "/v1/snapshots/"+bucket+"/") {
				once.Do(func() { r.do("DELETE", "/v1/buckets/"+bucket, "") })
			}
			return false
		})
	}
	r.do("POST", "/v1/buckets", `{"name":"a"}`)
	var said notes
	j := deleting("a")
	j.Note = said.add
	m, err := j.Create(r.ctx, nil, false)
	r.must(err)
	said.want(t, "bucket a was deleted")
	if !m.Complete() || m.bucket("a") != nil || len(m.Buckets) != 3 {
		t.Errorf("the backup has %+v", m.Buckets)
	}

	r.do("POST", "/v1/buckets", `{"name":"a"}`)
	m, err = deleting("a").Create(r.ctx, []string{"a", "e", "s"}, false)
	r.wantGaps(err, "a -1")

	r.wantGaps(deleting("e2").Restore(r.ctx, m, targets(m, "2"), false), "e2 -1")
	r.wantEqual(targets(m, "2")[1])

	for range 2 { // it goes during the first comparison, and is gone before the second
		_, _, err = deleting("s2").Verify(r.ctx, targets(m, "2")[1])
		r.wantGaps(err, "s2 -1")
	}
}

// A node that is behind must not make a backup leave a bucket out.
func TestABucketThatANodeDoesNotKnowYet(t *testing.T) {
	r := newRig(t)
	stale := r.do("GET", "/v1/snapshots", "")
	r.do("POST", "/v1/buckets", `{"name":"new"}`)
	var asked atomic.Int32
	m, err := r.through(func(w http.ResponseWriter, _ string, _ []byte) bool {
		first := asked.Add(1) == 1
		if first {
			fmt.Fprint(w, stale)
		}
		return first
	}).Create(r.ctx, nil, false)
	if err != nil || m.bucket("new") == nil || !m.Complete() {
		t.Errorf("the backup is %+v; %v", m, err)
	}
	future := &snapshot.Message{Bucket: m.bucket("new").ID + 1000}
	if _, err := r.job().call(r.ctx, "future", snapshot.Scan, future); connect.Status(err) != 503 {
		t.Errorf("a node that is behind the bucket's creation answered %v", err)
	}
}

// R9
func TestAPartitionThatCannotBeRead(t *testing.T) {
	r := newRig(t)
	first := r.create(40)
	r.each("PUT", "k1", "changed")
	j := r.through(func(w http.ResponseWriter, path string, body []byte) bool {
		m, err := snapshot.Decode(body)
		down := err == nil && path == callPath("e", snapshot.Scan) && m.Partition == 1
		if down {
			http.NotFound(w, nil) // a proxy's 404 does not mean that the bucket was deleted
		}
		return down
	})
	j.Patience = 50 * time.Millisecond
	m, err := j.Create(r.ctx, buckets, false)
	r.wantGaps(err, "e 1")
	if m.Complete() || !m.Complete("s") {
		t.Fatalf("the backup has %+v", m.Buckets)
	}
	_, err = r.job().Check(r.ctx, &m.Buckets[0])
	r.wantGaps(err, "e 1")
	r.wantGaps(r.job().Restore(r.ctx, m, targets(m, "2"), false), "e2 1")
	r.wantEqual(targets(m, "2")[1])
	if got := r.restoreOf("e2"); !strings.Contains(got, `"left":3`) {
		t.Errorf("the bucket is not marked as partly restored: %s", got)
	}

	if removed, err := r.job().Prune(r.ctx, 1, 0); err != nil || len(removed) > 0 {
		t.Errorf("the partial backup has displaced %v; %v", removed, err)
	}
	current, err := Current(r.ctx, r.store, nil)
	if err != nil || len(current) != 2 || current[1].ID != first.ID {
		t.Errorf("%d backups are current, want both; %v", len(current), err)
	}
	next, err := r.job().Create(r.ctx, buckets, false)
	if err != nil || !r.equal(next, "") {
		t.Errorf("the next backup differs from the cluster; %v", err)
	}
}

// R9
func TestAClusterThatFailsDuringABackup(t *testing.T) {
	r := newRig(t)
	var down atomic.Bool
	j := r.through(func(w http.ResponseWriter, path string, _ []byte) bool {
		if path == callPath("s", snapshot.Scan) {
			down.Store(true)
		}
		if down.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
		return down.Load()
	})
	j.Patience = 50 * time.Millisecond
	m, err := j.Create(r.ctx, buckets, false)
	r.wantGaps(err, "s -1")
	found, _, err := Find(r.ctx, r.store, m.ID)
	r.must(err)
	r.wantEqual(targets(found, "")[0])
}

// R9: a damaged file costs its own keys, and no older value takes their place.
func TestRestoreAroundADamagedFile(t *testing.T) {
	r := newRig(t)
	r.create(40)
	r.each("PUT", "k1", "changed")
	m := r.create(2)
	p := slices.IndexFunc(m.Buckets[0].Parts, func(p *Part) bool { return len(p.Layers) == 2 })
	file := m.Buckets[0].Parts[p].Layers[1][0].Name + dataSuffix
	intact, err := r.store.Get(r.ctx, file)
	r.must(errors.Join(err, r.store.Remove(r.ctx, file)))

	j := r.job()
	err = j.Restore(r.ctx, m, targets(m, "2"), false)
	r.wantGaps(err, fmt.Sprint("e2 ", p))
	if !strings.Contains(err.Error(), file) || j.Keys.Load() != 39 || r.do("GET", "/v1/kv/e2/k1", "") != "absent" {
		t.Errorf("%d keys were restored, want all but k1; %v", j.Keys.Load(), err)
	}

	var said notes
	j = r.job()
	j.Note = said.add
	next, err := j.Create(r.ctx, buckets, false)
	r.must(err)
	said.want(t, "is copied in full", file)
	r.wantEqual(targets(next, "")[0])

	r.must(r.store.Put(r.ctx, file, intact))
	r.must(r.job().Restore(r.ctx, m, targets(m, "2"), false))
	r.wantEqual(targets(m, "2")[0])
}

// forgetful is a store that loses the files whose names have a text, after it has acknowledged them.
type forgetful struct {
	Store
	text string
}

func (s forgetful) Put(ctx context.Context, name string, data []byte) error {
	if strings.Contains(name, s.text) {
		return nil
	}
	return s.Store.Put(ctx, name, data)
}

// With rclone, an upload that fails late removes the object that its repetition has stored.
func TestABackupNoticesItsOwnLostFile(t *testing.T) {
	r := newRig(t)
	j := r.job()
	j.Store = forgetful{r.store, "/e.0002.0001" + dataSuffix}
	_, err := j.Create(r.ctx, buckets, false)
	r.wantGaps(err, "e 2")

	r.must(r.store.Put(r.ctx, path.Join(idOfDay(1), baseName), nil))
	r.must(r.store.Put(r.ctx, path.Join(idOfDay(1), manifestName), []byte("damaged")))
	m, err := r.job().Create(r.ctx, nil, false) // it looks at all earlier backups for the bucket default
	r.must(err)
	r.wantEqual(Target{m.bucket("e"), "e"})
}

func TestTwoBackupsNeverShareAnID(t *testing.T) {
	j := &Job{Store: newMemory()}
	ahead := []string{"29990101-000000.000"} // so both begin with the same id
	first, err1 := j.claimID(t.Context(), ahead)
	second, err2 := j.claimID(t.Context(), ahead)
	if err1 != nil || err2 != nil || first == second {
		t.Errorf("got %s (%v) and %s (%v)", first, err1, second, err2)
	}
}

func TestRestoreAdaptsItsBatches(t *testing.T) {
	r := newRig(t)
	for i := range 20 {
		r.do("PUT", fmt.Sprint("/v1/kv/e/medium", i), strings.Repeat("x", 3000))
	}
	r.do("PUT", "/v1/kv/s/large", strings.Repeat("x", 20_000))
	m := r.create(61)
	const limit = 8000
	err := r.through(func(w http.ResponseWriter, _ string, body []byte) bool {
		if len(body) > limit {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
		return len(body) > limit
	}).Restore(r.ctx, m, targets(m, "2"), false)
	if gaps, _ := errors.AsType[Gaps](err); len(gaps) != 1 || !strings.Contains(err.Error(), `key "large"`) {
		t.Errorf("only the key that cannot pass must be missing: %v", err)
	}
	r.wantEqual(targets(m, "2")[0])
	for i := range 20 {
		r.want("2", fmt.Sprint("k", i), fmt.Sprint("v", i))
	}

	dropping := r.through(func(_ http.ResponseWriter, _ string, body []byte) bool {
		if len(body) > limit {
			panic(http.ErrAbortHandler)
		}
		return false
	})
	r.must(dropping.Restore(r.ctx, m, targets(m, "3")[:1], false))
	r.wantEqual(targets(m, "3")[0])
}

func callPath(bucket string, call snapshot.Call) string {
	return fmt.Sprintf("/v1/snapshots/%s/%s", bucket, call)
}
