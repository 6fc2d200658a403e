package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// memDisk is a data directory on a machine that can lose power.
type memDisk struct{ fs *crashfs.FS }

func (m memDisk) root() *crashfs.Dir { return m.fs.Dir("") }
func (m memDisk) db() *crashfs.Dir   { return m.fs.Dir(databaseName) }

func (m memDisk) Path() string { return "mem" }
func (m memDisk) Empty() (bool, string, error) {
	for _, n := range append(m.root().Names(), m.db().Names()...) {
		return false, n, nil
	}
	return true, "", nil
}
func (m memDisk) ReadFile(name string) ([]byte, error)    { return m.root().ReadFile(name) }
func (m memDisk) ReplaceFile(name string, b []byte) error { return m.root().ReplaceFile(name, b) }
func (m memDisk) SyncDir() error                          { return m.root().SyncDir() }
func (m memDisk) Database(bool) (tree, log leveldisk.Base, err error) {
	return m.db(), m.fs.Dir(logdb.SegmentsDir), nil
}

func (m memDisk) History() (leveldisk.Base, error) { return m.fs.Dir(historyName), nil }

func (m memDisk) DropDatabase() error {
	m.fs.Dir(historyName).Clear()
	m.db().Clear()
	m.fs.Dir(logdb.SegmentsDir).Clear()
	return nil
}

func (m memDisk) Spare() *leveldisk.Spare     { return nil }
func (m memDisk) FreeBytes() (uint64, error)  { return 1 << 40, nil }
func (m memDisk) TotalBytes() (uint64, error) { return 1 << 40, nil }
func (m memDisk) Close() error                { return nil }

const crashShards = 2

// shardModel is what one shard has asked for. Batches are numbered from 1; each one
// writes its number into the counters of the shard's first partition.
type shardModel struct {
	id    int
	rng   *rand.Rand
	all   []*step.Batch
	acked int // Commit returned
	sent  int // handed to Commit

	strong map[uint32]*strongModel // by partition
}

func (m *shardModel) partition(i int) uint32 { return uint32(m.id*2 + i) }

func (m *shardModel) next() *step.Batch {
	b := &step.Batch{Seq: uint64(len(m.all) + 1)}
	for range 1 + m.rng.IntN(4) {
		key := fmt.Appendf(nil, "key-%d", m.rng.IntN(12))
		p, bucket := m.partition(m.rng.IntN(2)), hashring.BucketID(1+m.rng.IntN(2))
		w := step.RecordWrite{Partition: p, Bucket: bucket, Key: key, Leaf: step.LeafOf(protocol.Hash("b", key))}
		if m.rng.IntN(6) > 0 {
			w.Object = m.object(b.Seq)
		}
		w.OldSlot = m.slotBefore(b, &w)
		b.Records = append(b.Records, w)
		b.Tallies = append(b.Tallies, someTallyWrite(m.rng, p, bucket))
	}
	if m.rng.IntN(3) == 0 {
		h := step.HintWrite{Partition: m.partition(0), Bucket: 1, Key: fmt.Appendf(nil, "key-%d", m.rng.IntN(5)),
			Target: hashring.SID{byte(1 + m.rng.IntN(3))}, Gen: b.Seq}
		if m.rng.IntN(3) > 0 {
			h.Object = m.object(b.Seq)
		}
		b.Hints = append(b.Hints, h)
	}
	b.Counters = []step.CountersWrite{{Partition: m.partition(0), Counters: step.Counters{ScrubbedMS: int64(b.Seq),
		Hints: []antientropy.HintLine{{Target: hashring.SID{1}, Hints: b.Seq, Bytes: 7}}}}}
	if m.rng.IntN(4) == 0 {
		b.HLCBound = version.HLC(b.Seq << 20)
	}
	if m.rng.IntN(2) == 0 {
		m.nextStrong(b)
	}
	m.all = append(m.all, b)
	return b
}

// slotBefore returns the slot of the record that w, which is about to enter b, replaces.
func (m *shardModel) slotBefore(b *step.Batch, w *step.RecordWrite) step.PurgeSlot {
	for i := len(m.all); i >= 0; i-- {
		if i < len(m.all) {
			b = m.all[i]
		}
		for _, old := range slices.Backward(b.Records) {
			if old.Partition == w.Partition && old.Bucket == w.Bucket && string(old.Key) == string(w.Key) {
				return step.PurgeSlotOf(old.Object)
			}
		}
	}
	return step.PurgeSlot{}
}

func (m *shardModel) object(seq uint64) *version.Object {
	size := m.rng.IntN(300)
	if m.rng.IntN(40) == 0 {
		size = 30_000 + m.rng.IntN(60_000) // a journal record over several blocks
	}
	v := make([]byte, size)
	for i := range v {
		v[i] = byte(m.rng.Uint32())
	}
	return version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: version.Actor(m.id + 1), Counter: seq}, HLC: version.HLC(seq),
		Tombstone: m.rng.IntN(8) == 0, ContentType: "text/plain", Value: v})
}

// rows is what the database must hold of the shard after its first k batches.
func (m *shardModel) rows(k int) map[string]string {
	out := map[string]string{}
	entries := map[string]string{} // the keys in the purge index, by those of their records
	for _, b := range m.all[:k] {
		for _, w := range b.Records {
			rec := string(layout.AppendRecordKey(nil, w.Partition, w.Bucket, w.Key))
			leaf := string(layout.AppendLeafKey(nil, w.Partition, w.Leaf, w.Bucket, w.Key))
			delete(out, entries[rec])
			if slot := step.PurgeSlotOf(w.Object); !slot.IsZero() {
				entries[rec] = string(layout.AppendPurgeKey(nil, w.Partition, slot.Pos(w.Bucket, w.Key)))
				out[entries[rec]] = string(layout.AppendPurgeRow(nil, w.Object.Context))
			}
			if w.Object == nil {
				delete(out, rec)
				delete(out, leaf)
				continue
			}
			out[rec] = string(wire.AppendRecord(nil, w.Object))
			out[leaf] = string(binary.BigEndian.AppendUint64(nil, w.Object.Hash()))
		}
		for _, h := range b.Hints {
			key := string(layout.AppendHintKey(nil, h.Partition, h.Target, h.Bucket, h.Key))
			if h.Object == nil {
				delete(out, key)
				continue
			}
			out[key] = string(layout.AppendHint(nil, h.Gen, h.Object))
		}
		for _, c := range b.Counters {
			out[string(layout.AppendCountersKey(nil, c.Partition))] = string(layout.AppendCounters(nil, &c.Counters))
		}
		if b.HLCBound != 0 {
			out[string(layout.AppendHLCKey(nil, m.id))] = string(layout.AppendBound(nil, b.HLCBound))
		}
		for i := range b.Strong {
			strongRows(out, &b.Strong[i])
		}
	}
	return out
}

// world is one machine over many power cuts.
type world struct {
	fs     *crashfs.FS
	shards [crashShards]*shardModel
	rng    *rand.Rand
	boot   uint64 // last one seen
	ring   struct{ acked, sent uint64 }
	cuts   int
	first  step.HistoryPosition // of the first start that was checked
	skip   crashfs.Sync         // left out; rare windows in which it alone would help are aimed at
}

func newWorld(seed uint64, skip crashfs.Sync) *world {
	w := &world{fs: crashfs.New(seed), rng: rand.New(rand.NewPCG(seed, 1)), skip: skip}
	w.fs.Skip(skip)
	for i := range w.shards {
		w.shards[i] = &shardModel{id: i, rng: rand.New(rand.NewPCG(seed, uint64(10+i)))}
	}
	return w
}

func (w *world) tearsJournal() bool { return w.skip == crashfs.SyncTemp && w.cuts%2 == 0 }

// tearJournal cuts the power in a write to goleveldb's journal, after a checkpoint that has removed its segment.
func (w *world) tearJournal(s *Store) {
	_ = errors.Join(s.putOwner(s.Identity()), s.db.Checkpoint(), s.putOwner(s.Identity()))
	w.fs.CutAfter(crashfs.OpWrite, 2) // the first ends the segment
	_ = s.db.Checkpoint()
	w.fs.PowerCut()
}

// life opens the store, verifies it with check, writes, and loses power.
func (w *world) life() error {
	switch mode := w.rng.IntN(5); {
	case w.skip == crashfs.DirAfterManifest && mode < 3: // between CURRENT and the sync behind it
		w.fs.CutAfter(crashfs.OpRename, 1+w.rng.IntN(2))
		w.fs.CutAt(2000)
	case w.skip == crashfs.DirAfterMeta && mode < 3: // behind the removal of the old manifest
		w.fs.CutAfter(crashfs.OpRemove, 1+w.rng.IntN(3))
		w.fs.CutAt(2000)
	case w.tearsJournal():
	case w.skip == crashfs.SyncTemp: // behind the renaming of the torn journal's intact part
		w.fs.CutAfter(crashfs.OpRename, 1)
		w.fs.CutAt(2000)
	case mode < 2: // during open and recovery
		w.fs.CutAt(1 + w.rng.IntN(40))
	case mode == 2: // right behind an operation of one kind
		w.fs.CutAfter(crashfs.Op(w.rng.IntN(int(crashfs.Ops))), 1+w.rng.IntN(4))
		w.fs.CutAt(2000)
	case mode == 3:
		w.fs.CutAt(1 + w.rng.IntN(2500))
	default:
		w.fs.CutAt(1 + w.rng.IntN(400))
	}
	s, err := OpenOn(memDisk{w.fs}, crashOptions)
	if err == nil {
		s.logs.slack = 2000 // packs are moved all the time
		err = w.check(s)
		if err == nil && w.tearsJournal() {
			w.tearJournal(s)
		} else if err == nil {
			w.work(s)
		}
		_ = s.Close() // without power it cannot end well
	}
	if !w.fs.Cut() {
		return fmt.Errorf("after %d cuts: %w", w.cuts, err)
	}
	var wrong *wrongError
	if errors.As(err, &wrong) {
		return fmt.Errorf("after %d cuts: %w", w.cuts, err)
	}
	w.cuts++
	w.fs = w.fs.Reboot()
	return nil
}

// work commits from all shards at once until the power goes.
func (w *world) work(s *Store) {
	var wg sync.WaitGroup
	for _, m := range w.shards {
		wg.Go(func() {
			for {
				var group []*step.Batch
				for range 1 + m.rng.IntN(4) {
					group = append(group, m.next())
				}
				m.sent = len(m.all)
				if s.Commit(m.id, group) != nil {
					return
				}
				m.acked = m.sent
			}
		})
	}
	wg.Go(func() {
		st, err := s.RingState()
		ring := hashring.NewRing(st)
		for v := max(w.ring.sent, 100) + 1; err == nil; v++ {
			w.ring.sent = v
			next := ring.Next(ringAt(v))
			change, _ := next.Change(ring) // none at first
			if s.SaveRingChange(next.State, ring.Version, change) != nil {
				return
			}
			ring = next
			w.ring.acked = v
			if v%32 == 0 {
				err = s.db.Reclaim()
			}
		}
	})
	wg.Wait()
}

func ringState(v uint64) *hashring.State {
	return &hashring.State{
		Version:  v,
		Cluster:  hashring.ClusterID{1},
		Feature:  hashring.FeatureMin,
		Replicas: 3,
		Buckets:  map[string]hashring.Bucket{},
	}
}

// wrongError is a violated guarantee, as opposed to a failed read.
type wrongError struct{ what string }

func (e *wrongError) Error() string { return e.what }

func wrong(format string, args ...any) error { return &wrongError{fmt.Sprintf(format, args...)} }

// check: nothing acknowledged is lost, no half batch is visible, leaf rows fit the
// records, the boot count has grown.
func (w *world) check(s *Store) error {
	if b := s.Identity().Boot; b <= w.boot {
		return wrong("boot %d after %d", b, w.boot)
	}
	w.boot = s.Identity().Boot
	all, err := allRows(s)
	if err != nil {
		return err
	}
	if err := checkLeaves(all); err != nil {
		return err
	}
	w.first = cmp.Or(w.first, s.HistoryEnd())
	for _, m := range w.shards {
		if err := m.check(s, all); err != nil {
			return err
		}
		if err := m.checkHistory(s, w.first); err != nil {
			return err
		}
	}
	st, err := s.RingState()
	if err != nil {
		return err
	}
	var v uint64
	if st != nil {
		v = st.Version
	}
	if v < w.ring.acked || v > w.ring.sent {
		return wrong("ring version %d, acked %d, sent %d", v, w.ring.acked, w.ring.sent)
	}
	w.ring.acked, w.ring.sent = v, v
	return nil
}

func (m *shardModel) check(s *Store, all map[string]string) error {
	c, err := s.Counters(m.partition(0))
	if err != nil {
		return err
	}
	k := int(c.ScrubbedMS)
	if k < m.acked || k > m.sent {
		return wrong("shard %d: batch %d is the last, acked %d, sent %d", m.id, k, m.acked, m.sent)
	}
	got := map[string]string{}
	for key, v := range all {
		d, err := layout.DecodeKey([]byte(key))
		if err != nil {
			return wrong("key %x: %v", key, err)
		}
		if d.Kind != layout.KindMeta && int(d.Partition/2) == m.id || key == string(layout.AppendHLCKey(nil, m.id)) {
			got[key] = v
		}
	}
	if err := m.checkStrong(s, k); err != nil {
		return err
	}
	if err := checkTallies(s, m.all[:k], m.partition(0), m.partition(1)); err != nil {
		return err
	}
	want := m.rows(k)
	m.dropGarbage(got)
	m.dropGarbage(want)
	if !maps.Equal(got, want) {
		return wrong("shard %d after batch %d: %d rows, want %d", m.id, k, len(got), len(want))
	}
	m.all = m.all[:k]
	m.acked = k
	m.sent = k
	return nil
}

func allRows(s *Store) (map[string]string, error) {
	it := s.db.NewIterator(nil)
	defer it.Release()
	out := map[string]string{}
	for it.Next() {
		row, err := it.Value()
		if err != nil {
			return nil, err
		}
		out[string(it.Key())] = string(row)
	}
	return out, it.Error()
}

// checkLeaves recomputes the leaf rows from the records (D5).
func checkLeaves(all map[string]string) error {
	got, want := map[string]string{}, map[string]string{}
	for key, v := range all {
		k, err := layout.DecodeKey([]byte(key))
		switch {
		case err != nil:
			return wrong("key %x: %v", key, err)
		case k.Kind == layout.KindLeaf:
			got[key] = v
		case k.Kind == layout.KindRecord:
			o, err := wire.DecodeRecord([]byte(v))
			if err != nil {
				return wrong("record %x: %v", key, err)
			}
			leaf := layout.AppendLeafKey(nil, k.Partition, step.LeafOf(protocol.Hash("b", k.Key)), k.Bucket, k.Key)
			want[string(leaf)] = string(binary.BigEndian.AppendUint64(nil, o.Hash()))
		}
	}
	if !maps.Equal(got, want) {
		return wrong("leaf rows: %d, from the records %d", len(got), len(want))
	}
	return nil
}

// run checks the property over several power cuts and a final clean start.
func (w *world) run(cuts int) error {
	for w.cuts < cuts {
		if err := w.life(); err != nil {
			return err
		}
	}
	s, err := OpenOn(memDisk{w.fs}, crashOptions)
	if err != nil {
		return err
	}
	return errors.Join(w.check(s), w.checkSwept(s), s.Close())
}

var powerCuts = flag.Int("power-cuts", powerCutsDefault, "number of simulated power cuts")

// TestPowerCuts is 500 power cuts at random operations: while writing, rotating,
// compacting, opening and recovering.
func TestPowerCuts(t *testing.T) {
	const cuts = 10
	seeds := *powerCuts / cuts
	var total struct {
		sync.Mutex
		acked, boots int
	}
	t.Run("seeds", func(t *testing.T) {
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				w := newWorld(seed, crashfs.NoSync)
				if err := w.run(cuts); err != nil {
					t.Fatalf("the run with power cuts failed for seed %d: %v", seed, err)
				}
				total.Lock()
				defer total.Unlock()
				total.boots += int(w.boot)
				for _, m := range w.shards {
					total.acked += m.acked
				}
			})
		}
	})
	if total.acked < seeds*cuts || total.boots < seeds {
		t.Fatalf("the test did next to nothing: %d batches acknowledged over %d starts", total.acked, total.boots)
	}
	t.Logf("%d power cuts, %d batches acknowledged, %d starts", seeds*cuts, total.acked, total.boots)
}

func TestMemDiskIsADisk(t *testing.T) {
	var _ Disk = memDisk{}
	m := memDisk{crashfs.New(1)}
	if err := m.ReplaceFile("a", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if b, err := m.ReadFile("a"); err != nil || !bytes.Equal(b, []byte("x")) {
		t.Fatalf("read back %q, %v; want x", b, err)
	}
}
