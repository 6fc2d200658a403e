package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"iter"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/snapshot"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// W17: one cluster is backed up again and again, under load and faults. The last backup is restored into a
// cluster of another size, under faults too. Both use node/snapshot, as the command does.

var backupSeeds = flag.Int("backup-seeds", 8, "seeds of TestBackupAndRestore")

// operator runs blocking code inside a World, as a coroutine that sleeps until events wake it.
type operator struct {
	w      *World
	rand   *rand.Rand
	sleep  func(struct{}) bool
	resume func() (struct{}, bool)
	done   bool
	failed *step.Reply // the last failure of a call

	followed int // the copies of eventual partitions that took changes from a history
}

// operate starts a cluster with clients and faults, and runs it until work has returned.
func operate(t *testing.T, o Options, work func(*operator)) {
	if err := o.fill(); err != nil {
		t.Fatal(err)
	}
	d := draw(&o)
	d.Strong.On, d.Partitions = true, min(d.Partitions, 3)
	w := newWorld(o, d)
	op := &operator{w: w, rand: stream(o.Seed, 100)}
	var stop func()
	op.resume, stop = iter.Pull(func(sleep func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != errAbandoned {
				panic(p)
			}
		}()
		op.sleep = sleep
		work(op)
		op.done = true
	})
	defer stop()
	w.guard("the simulator", func() {
		for _, n := range w.nodes {
			n.start()
		}
		w.load.start(w)
		w.nemesis.plan(w)
		w.do(time.Second, func() { op.resume() })
		w.runUntil(o.Duration, nil)
		w.heal()
		w.load.stopped = true
		w.runUntil(w.now+settleBound, func() bool { return op.done })
	})
	if w.failed() || !op.done {
		t.Fatalf("seed %d with %d nodes: done %v at %v: %v; last failure: %+v", o.Seed, o.Nodes, op.done, w.now, w.violations, op.failed)
	}
}

var errAbandoned = errors.New("the run has ended")

func (op *operator) wait() {
	if !op.sleep(struct{}{}) {
		panic(errAbandoned)
	}
}

func (op *operator) pause(most time.Duration) {
	op.w.do(between(op.rand, 0, most), func() { op.resume() })
	op.wait()
}

func (op *operator) fail(format string, args ...any) {
	op.w.violate(Violation{Check: "backup", Kind: "W17", Detail: fmt.Sprintf(format, args...)})
}

// send hands a request to n. then gets the reply, or nil if that is lost.
func (op *operator) send(n *node, r step.Request, then func(*step.Reply)) {
	w := op.w
	c := &call{client: &client{id: len(w.load.clients) + 1}, node: n, req: &r, op: -1, began: w.now, ring: n.ring}
	c.then = func() { then(c.reply) }
	r.Waiter = c
	w.load.open[c] = true
	n.calls = append(n.calls, c)
	r.Timeout = cmp.Or(r.Timeout, step.DeadlineAt(n.farthest))
	w.after(r.Timeout+replyGrace, event{kind: evGiveUp, p: c})
	n.shards[int(n.ring.Locate(r.Bucket, r.Key))%len(n.shards)].take(&r)
}

// shards is the snapshot.Shards of node n.
func (op *operator) shards(n *node) snapshot.Shards {
	return func(r *step.Request) *step.Reply {
		w := op.w
		if other := w.nodes[op.rand.IntN(len(w.nodes))]; r.Batch != nil && other.up && other.bucketKnown(r.Bucket) != nil {
			op.send(other, *r, func(*step.Reply) {}) // an earlier attempt that is still under way
		}
		var answer *step.Reply
		op.send(n, *r, func(reply *step.Reply) {
			answer = reply
			w.do(0, func() { op.resume() })
		})
		op.wait()
		return cmp.Or(answer, &step.Reply{Code: protocol.Internal})
	}
}

// through waits a little, and returns a random node that is up and knows the bucket.
func (op *operator) through(bucket string) (*node, *hashring.Bucket) {
	for {
		op.pause(100 * time.Millisecond)
		if n := op.w.nodes[op.rand.IntN(len(op.w.nodes))]; n.up && n.bucketKnown(bucket) != nil {
			return n, n.bucketKnown(bucket)
		}
	}
}

func (op *operator) caller(bucket string) func(snapshot.Call, *snapshot.Message) (*snapshot.Message, error) {
	return func(kind snapshot.Call, m *snapshot.Message) (*snapshot.Message, error) {
		for {
			n, b := op.through(bucket)
			m.MaxBytes = op.rand.IntN(2) * op.rand.IntN(500) // so that histories and reads by key take several slices too
			out, failed := snapshot.Serve(kind, b, m, op.shards(n))
			switch {
			case failed == nil:
				return snapshot.Decode(out.Encode())
			case failed.Code == protocol.Conflict && kind == snapshot.Scan:
				return nil, snapshot.ErrRestart
			}
			op.failed = failed
		}
	}
}

// image is the copy of a partition or a bucket, by key.
type image map[string]snapshot.Record

func (im image) apply(r snapshot.Record) error {
	im[string(r.Key)] = r
	if r.Fingerprint == 0 {
		delete(im, string(r.Key))
	}
	return nil
}

func (im image) sorted() []snapshot.Record { return slices.SortedFunc(maps.Values(im), snapshot.ByKey) }

func (op *operator) bucket(name string) snapshot.Bucket {
	b := op.w.auth.state.Buckets[name]
	return snapshot.BucketOf(&b)
}

// partCopy is the copy of a partition.
type partCopy struct {
	image
	at snapshot.Position
}

// copyOf returns a partition's copy, built on base: from the history if it can, as the command does.
func (op *operator) copyOf(bucket string, p int, base partCopy) partCopy {
	for follow := true; ; follow = false {
		im := image{}
		maps.Copy(im, base.image)
		var log []snapshot.Record
		c := snapshot.Copy{
			Bucket:    op.bucket(bucket),
			Partition: uint32(p),
			Call:      op.caller(bucket),
			Limit:     1 + op.rand.IntN(12),
			Row:       im.apply,
			Log:       func(r snapshot.Record) error { log = append(log, r); return nil },
		}
		var at snapshot.Position
		var err error
		if follow {
			at, err = c.Follow(base.at)
		} else {
			at, err = c.Walk(oneByOne(base.sorted()))
		}
		if errors.Is(err, snapshot.ErrRestart) {
			continue
		}
		if err != nil {
			op.fail("%s, p%d: %v", bucket, p, err)
			op.wait()
		}
		if bucket != strongBucket && len(log) > 0 {
			op.followed++
		}
		for _, r := range log {
			_ = im.apply(r)
		}
		return partCopy{im, at}
	}
}

func oneByOne(records []snapshot.Record) func() (*snapshot.Record, error) {
	return func() (*snapshot.Record, error) {
		if len(records) == 0 {
			return nil, nil
		}
		next := &records[0]
		records = records[1:]
		return next, nil
	}
}

// checkCut compares a strong partition's copy with the committed log up to its cut (R2).
func (op *operator) checkCut(p int, im image, cut step.Cut, committedBefore int) {
	log := op.w.strong.part(uint32(p)).log
	if int(cut.Index) < committedBefore || int(cut.Index) > len(log) {
		op.fail("p%d is cut at %d, but %d entries were committed before and %d after", p, cut.Index, committedBefore, len(log))
		return
	}
	want, got := map[string]string{}, map[string]string{}
	for _, e := range log[:cut.Index] {
		for c := range e.Changes {
			if e.Bucket != op.w.strong.bucket {
				continue
			}
			want[string(c.Key)] = string(c.Value.Data)
			if c.Value.Tombstone {
				delete(want, string(c.Key))
			}
		}
	}
	for k, r := range im {
		got[k] = string(r.Values[0].Data)
		if r.Values[0].Counter {
			got[k] = r.Values[0].Sum.String()
		}
	}
	if !maps.Equal(got, want) {
		op.fail("p%d at index %d: the backup has %.20q, the log gives %.20q", p, cut.Index, got, want)
	}
}

// writeOwn puts or deletes one of the operator's own keys, at a majority. own holds their values, with "" for
// a deleted key. A key whose write has failed is dropped from it.
func (op *operator) writeOwn(own map[string]string, key string) {
	n, _ := op.through("strict")
	r := &step.Request{Request: protocol.Request{Op: protocol.OpDelete, Bucket: "strict", Key: []byte(key)}, Backup: true}
	if own[key] == "" {
		r.Op, r.Value = protocol.OpPut, strconv.AppendInt(nil, int64(op.w.now), 10)
		r.Sum = crc32.Checksum(r.Value, castagnoli)
	}
	own[key] = string(r.Value)
	if !op.shards(n)(r).Answered() {
		delete(own, key)
	}
}

// checkOwn checks that a copy has the writes that were acknowledged before it began (R1).
func (op *operator) checkOwn(own map[string]string, all image) {
	for key, value := range own {
		r := all[key]
		if has := slices.ContainsFunc(r.Values, func(v snapshot.Value) bool {
			return string(v.Data) == value
		}); value != "" && !has || value == "" && len(r.Values) > 0 {
			op.fail("%s was last given %q, but the backup has %+v", key, value, r)
		}
	}
}

var backupBuckets = []string{"strict", strongBucket, "sloppy", "lww"}

// backUp makes incremental backups until the faults have ended, and returns the last.
func (op *operator) backUp() map[string]image {
	parts := map[string]partCopy{}
	own := map[string]string{}
	keys := 0
	for {
		for ; len(own) < 6; keys++ {
			own[fmt.Sprint("own", keys)] = ""
		}
		for _, key := range slices.Sorted(maps.Keys(own)) {
			if op.rand.IntN(2) == 0 {
				op.writeOwn(own, key)
			}
		}
		last, backup := op.w.load.stopped, map[string]image{}
		for _, b := range backupBuckets {
			backup[b] = image{}
			for p := range op.w.auth.state.Partitions {
				name, before := fmt.Sprint(b, p), len(op.w.strong.part(uint32(p)).log)
				switch op.rand.IntN(8) {
				case 0:
					parts[name] = partCopy{}
				case 1: // as if the history had been cut
					parts[name] = partCopy{image: parts[name].image}
				}
				parts[name] = op.copyOf(b, p, parts[name])
				if b == strongBucket {
					op.checkCut(p, parts[name].image, parts[name].at.Cut, before)
				}
				maps.Copy(backup[b], parts[name].image)
			}
		}
		op.checkOwn(own, backup["strict"])
		if last {
			return backup
		}
	}
}

// restore writes a backup into new buckets, several times over, and compares them with it (R3, R5).
func (op *operator) restore(backup map[string]image, merge bool) {
	const incarnation = 1000
	for _, name := range backupBuckets {
		b := op.w.auth.state.Buckets[name]
		b.ID = 0
		b.Name = "new" + name
		b.Restore = hashring.Restore{Incarnation: incarnation, Merge: merge, Left: 1}
		op.w.auth.must(hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &b})
	}
	for again := true; again; again = !op.w.load.stopped {
		for _, name := range backupBuckets {
			for rest := backup[name].sorted(); len(rest) > 0; {
				reply, _ := op.caller("new"+name)(snapshot.Restore, &snapshot.Message{
					Bucket:      op.bucket("new" + name).ID,
					Incarnation: incarnation,
					Records:     rest[:min(len(rest), 1+op.rand.IntN(8))],
				})
				rest = rest[reply.Restored:]
			}
		}
	}
	for _, name := range backupBuckets {
		got := image{}
		for p := range op.w.auth.state.Partitions {
			maps.Copy(got, op.copyOf("new"+name, p, partCopy{}).image)
		}
		for key, r := range backup[name] {
			if _, there := got[key]; !there && r.Values[0].ExpiryMS != 0 {
				got[key] = r // it may have expired
			}
			if !reflect.DeepEqual(got[key].Values, r.Values) {
				op.fail("%s/%s was restored as %+v from %+v", name, key, got[key].Values, r.Values)
			}
		}
		if len(got) != len(backup[name]) {
			op.fail("%s has %d keys, its backup %d", name, len(got), len(backup[name]))
		}
	}
	for p := range op.w.auth.state.Partitions {
		for _, e := range op.w.strong.part(uint32(p)).log {
			if e.Kind == strong.Effect && e.Value.Version.Incarnation <= incarnation {
				op.fail("a restored value has version %v", e.Value.Version)
			}
		}
	}
}

func TestBackupAndRestore(t *testing.T) {
	var followed atomic.Int64
	t.Cleanup(func() {
		if followed.Load() == 0 && !t.Failed() {
			t.Error("no copy of an eventual partition took changes from the history")
		}
	})
	for seed := range uint64(*backupSeeds) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			var backup map[string]image
			operate(t, Options{Seed: seed + 1, Nodes: 5, Duration: 40 * time.Second}, func(op *operator) {
				backup = op.backUp()
				followed.Add(int64(op.followed))
			})
			if len(backup[strongBucket])+len(backup["sloppy"])+len(backup["lww"]) == 0 {
				t.Error("the backup has none of the clients' keys")
			}
			o := Options{Seed: seed + 1001, Nodes: []int{1, 3, 7}[seed%3], Duration: 20 * time.Second, Workloads: []string{"register"}}
			operate(t, o, func(op *operator) { op.restore(backup, seed%2 == 1) })
		})
	}
}

// The cut of a partition never divides a batch.
func TestBackupOfBatches(t *testing.T) {
	var backup map[string]image
	operate(t, Options{
		Seed:      3,
		Nodes:     5,
		Duration:  30 * time.Second,
		Workloads: []string{transferWorkload.name},
	}, func(op *operator) { backup = op.backUp() })
	var sum int64
	for _, r := range backup[strongBucket] {
		sum += parseCount(r.Values[0].Data)
	}
	if len(backup[strongBucket]) == 0 || sum != 0 {
		t.Errorf("the backup's %d accounts sum to %d", len(backup[strongBucket]), sum)
	}
}
