package storage

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/internal/workload"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	bucketName = "storage"
	bucketID   = 1
	keySize    = 16
	// commitKeys share one sync, as those of a busy node do.
	commitKeys = 500
	// quietFor is how long the store must write nothing before lookups are measured.
	quietFor = 2 * time.Second
)

// filler inserts keys as a shard does: it looks each up, and then commits its record.
type filler struct {
	store  *store.Store
	o      options
	random *rand.ChaCha8
	keys   int // inserted so far
}

func newFiller(s *store.Store, o options) *filler {
	return &filler{store: s, o: o, random: rand.NewChaCha8([32]byte{})}
}

// place returns the i-th key without its record. The keys come in no order, which is the worst case for compaction.
func (f *filler) place(i int) step.RecordWrite {
	const oddMultiplier = 0x9e3779b97f4a7c15
	key := hex.AppendEncode(nil, binary.BigEndian.AppendUint64(nil, uint64(i)*oddMultiplier))
	hash := protocol.Hash(bucketName, key)
	return step.RecordWrite{
		Partition: protocol.PartitionOf(hash, f.o.partitions),
		Bucket:    bucketID,
		Key:       key,
		Leaf:      step.LeafOf(hash),
	}
}

// lookUp fails unless the i-th key is present exactly if it has been inserted.
func (f *filler) lookUp(i int) (step.RecordWrite, error) {
	w := f.place(i)
	found, err := f.store.Record(w.Partition, w.Bucket, w.Key)
	if err == nil && (found != nil) != (i < f.keys) {
		err = fmt.Errorf("with %d keys inserted, the lookup of key number %d returned %v", f.keys, i, found)
	}
	return w, err
}

func (f *filler) insert(n int) error {
	var batch step.Batch
	for i := f.keys; i < f.keys+n; i++ {
		w, err := f.lookUp(i)
		if err != nil {
			return err
		}
		value := make([]byte, f.o.value)
		_, _ = f.random.Read(value) // never fails
		w.Object = version.Write(nil, nil, version.Sibling{
			Dot:   version.Dot{Actor: 1, Counter: uint64(i + 1)},
			HLC:   version.HLC(i + 1),
			Value: value,
		})
		batch.Records = append(batch.Records, w)
	}
	f.keys += n
	return f.store.Commit(0, []*step.Batch{&batch})
}

// growTo inserts keys, waits for the compactions that they cause, and measures.
func (f *filler) growTo(ctx context.Context, keys int) (s size, err error) {
	added, before, writtenBefore := float64(keys-f.keys), usage(), f.store.Stats().Written
	for f.keys < keys && ctx.Err() == nil {
		if err := f.insert(min(commitKeys, keys-f.keys)); err != nil {
			return s, err
		}
	}
	if err := f.settle(ctx); err != nil {
		return s, err
	}
	s.Keys = keys
	s.InsertMicros = (usage().CPU - before.CPU) * 1e6 / added
	s.Amplification = float64(f.store.Stats().Written-writtenBefore) / added / float64(keySize+f.o.value)
	err = f.measureLookups(&s)
	return s, err
}

func (f *filler) settle(ctx context.Context) error {
	for written := int64(-1); written != f.store.Stats().Written; {
		written = f.store.Stats().Written
		if err := workload.Sleep(ctx, quietFor); err != nil {
			return err
		}
	}
	return nil
}

func (f *filler) measureLookups(s *size) (err error) {
	if _, err := f.lookups(0); err != nil { // loads the indexes of new tables
		return err
	}
	s.Present, err = f.lookups(0)
	if err != nil {
		return err
	}
	s.Absent, err = f.lookups(f.keys)
	if err != nil {
		return err
	}
	stats := f.store.Stats()
	s.Tables = stats.Tables
	s.DiskBytes = stats.LiveBytes + stats.DeadBytes
	s.IndexBytes = stats.LoadedIndexBytes
	s.PeakResident = load.PeakRSS(os.Getpid())
	return nil
}

// lookups looks up random keys among as many as are stored, beginning with first.
func (f *filler) lookups(first int) (lookupCost, error) {
	runtime.GC() // or a collection of the inserts' garbage would count now and then
	before, cpuBefore := usage(), cpuMicros()
	for range f.o.lookups {
		if _, err := f.lookUp(first + rand.IntN(f.keys)); err != nil {
			return lookupCost{}, err
		}
	}
	n := float64(f.o.lookups)
	return lookupCost{Micros: (cpuMicros() - cpuBefore) / n, Bytes: float64(usage().ReadBytes-before.ReadBytes) / n}, nil
}

func usage() load.Procs { return load.SampleProcs([]int{os.Getpid()}) }

// cpuMicros is finer than the CPU time of usage.
func cpuMicros() float64 {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for a bad argument
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e3
}
