package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
)

// countingReads is a store that counts the chunks and manifests that are read.
type countingReads struct {
	Store
	chunks, manifests atomic.Int64
}

func (s *countingReads) Get(ctx context.Context, name string) ([]byte, error) {
	if strings.HasSuffix(name, ".zst") {
		s.chunks.Add(1)
	}
	if path.Base(name) == manifestName {
		s.manifests.Add(1)
	}
	return s.Store.Get(ctx, name)
}

// forgetHistory makes the positions of a backup those of another history.
func (r *rig) forgetHistory(m *Manifest) {
	for _, b := range m.Buckets {
		for _, p := range b.Parts {
			if p.Cut != (step.Cut{}) {
				p.Cut.Era += 100
			}
			for i := range p.Bookmarks {
				p.Bookmarks[i].Run++
			}
		}
	}
	r.must(r.store.Put(r.ctx, path.Join(m.ID, manifestName), m.encode()))
}

func TestOnlyAChangedPartWithoutHistoryIsCompared(t *testing.T) {
	r := newRig(t)
	m := r.create(40)
	for _, c := range []struct {
		name           string
		forget         bool
		write          string // a method, for one key of each bucket
		keys, compared int64
	}{
		{"no history and no change", true, "", 0, 0}, // before any delete, because purging its tombstone is a change
		{"a delete in the history", false, "DELETE", 2, 0},
		{"no history and a write", true, "PUT", 2, 2},
		{"a write after that comparison", false, "PUT", 2, 0},
		{"no history and a delete", true, "DELETE", 2, 2},
	} {
		if c.forget {
			r.forgetHistory(m)
		}
		if c.write != "" {
			r.each(c.write, "k1", "")
		}
		store := &countingReads{Store: r.store}
		j := r.job()
		j.Store = store
		var err error
		m, err = j.Create(r.ctx, buckets, false)
		r.must(err)
		if j.Keys.Load() != c.keys || j.Compared.Load() != c.compared || !r.equal(m, "") {
			t.Errorf("%s: %d keys were copied and %d parts compared; want %d and %d, and a backup equal to the cluster",
				c.name, j.Keys.Load(), j.Compared.Load(), c.keys, c.compared)
		}
		if c.compared == 0 && store.chunks.Load() > 0 {
			t.Errorf("%s: %d earlier files were read, want none", c.name, store.chunks.Load())
		}
	}
}

func TestDeletedValuesLeaveTheBackup(t *testing.T) {
	r := newRig(t)
	noise := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it cannot fail
	r.each("PUT", "large", string(noise))
	r.create(42)
	r.each("DELETE", "large", "")
	m := r.create(2)
	for _, b := range m.Buckets {
		if all, _ := b.Sizes(m.ID); all > int64(len(noise)/10) {
			t.Errorf("bucket %s still needs %d bytes of files", b.Name, all)
		}
	}
	if !r.equal(m, "") {
		t.Error("the backup differs from the cluster")
	}
}

// Each round changes a tenth of the keys. Merges must change nothing that a reader sees, and leave few layers.
func TestMergedLayersAgreeWithAMap(t *testing.T) {
	ctx := t.Context()
	random := rand.New(rand.NewPCG(1, 2))
	files := 0
	m := merger{newMemory(), func() string {
		files++
		return fmt.Sprint("backup/", files)
	}}
	want := map[string]uint64{}
	var layers [][]Chunk
	for round := range uint64(60) {
		w := &layerWriter{store: m.store, name: m.name}
		for k := range 100 {
			r := snapshot.Record{Key: fmt.Appendf(nil, "k%03d", k)}
			switch n := random.IntN(20); {
			case n == 0:
				delete(want, string(r.Key))
			case n == 1 || round == 0:
				r.Fingerprint = round + 1
				r.Values = []snapshot.Value{{}}
				want[string(r.Key)] = r.Fingerprint
			default:
				continue
			}
			_ = w.add(ctx, r) // it is far from a chunk's size
		}
		flushErr := w.flush(ctx)
		var err error
		layers, err = m.tidy(ctx, withLayer(layers, w.chunks), step.Live{Keys: uint64(len(want)) * (1 + round/30*100)})
		got := map[string]uint64{}
		readErr := readPart(m.store, &Part{Layers: layers}, dataSuffix).each(ctx, func(r snapshot.Record) error {
			got[string(r.Key)] = r.Fingerprint
			return nil
		})
		if err := errors.Join(flushErr, err, readErr); err != nil || fmt.Sprint(got) != fmt.Sprint(want) || len(layers) > fewLayers {
			t.Fatalf("round %d: got %d layers with %v and the error %v; want at most %d with %v",
				round, len(layers), got, err, fewLayers, want)
		}
	}
}

func TestSmallLayersLeaveALargeOneAlone(t *testing.T) {
	layersOf := func(sizes ...int) (layers [][]Chunk) {
		for _, size := range sizes {
			layers = append(layers, []Chunk{{Data: File{Bytes: size}}})
		}
		return layers
	}
	for _, c := range []struct {
		sizes []int
		want  int
	}{
		{[]int{1000, 1, 1}, 3},
		{[]int{1000, 100, 1, 1, 1, 1, 1, 1, 1}, 2},
		{[]int{256, 128, 64, 32, 16, 8, 4, 2, 1}, 9},
		{[]int{8, 1, 1, 1, 1, 1, 1, 1, 1}, 0},
	} {
		if got := smallLayers(layersOf(c.sizes...)); got != c.want {
			t.Errorf("layers of %v bytes are merged from number %d on, want %d", c.sizes, got, c.want)
		}
	}
}

func TestARestoreGoesOnWithinAPart(t *testing.T) {
	r := newRig(t)
	const large = 12 // of which each makes a call of its own, in four parts
	for i := range large {
		r.do("PUT", fmt.Sprint("/v1/kv/e/large", i), strings.Repeat("x", batchBytes))
	}
	m := r.create(40 + large)
	target := targets(m, "2")[:1]

	// The last key of each part never gets through, so no part is finished.
	last := map[string]bool{}
	for _, p := range target[0].From.Parts {
		var key string
		r.must(readPart(r.store, p, keysSuffix).each(r.ctx, func(record snapshot.Record) error {
			key = string(record.Key)
			return nil
		}))
		last[key] = true
	}
	j := r.through(func(w http.ResponseWriter, path string, body []byte) bool {
		message, err := snapshot.Decode(body)
		refuse := err == nil && path == callPath("e2", snapshot.Restore) && last[string(message.Records[len(message.Records)-1].Key)]
		if refuse {
			w.WriteHeader(http.StatusBadGateway)
		}
		return refuse
	})
	j.Patience = 50 * time.Millisecond
	r.wantGaps(j.Restore(r.ctx, m, target, false), "e2 0", "e2 1", "e2 2", "e2 3")

	again := r.job()
	r.must(again.Restore(r.ctx, m, target, false))
	if j.Keys.Load() < large/2 || again.Keys.Load() > 20+large-large/2 {
		t.Errorf("the two attempts restored %d and %d of %d keys; want the second to go on after the first",
			j.Keys.Load(), again.Keys.Load(), 20+large)
	}
	r.wantEqual(target[0])
}

// A manifest grows with the data, so the search for a new bucket's parts must not read all of them.
func TestANewBucketReadsNoOlderManifests(t *testing.T) {
	r := newRig(t)
	r.create(40)
	r.create(0)
	r.create(0)
	r.do("POST", "/v1/buckets", `{"name":"new"}`)
	store := &countingReads{Store: r.store}
	j := r.job()
	j.Store = store
	_, err := j.Create(r.ctx, []string{"e", "s", "new"}, false)
	r.must(err)
	if store.manifests.Load() != 1 || j.Keys.Load() != 0 {
		t.Errorf("%d manifests were read and %d keys copied, want 1 and 0", store.manifests.Load(), j.Keys.Load())
	}
}
