package strong

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// An atomic batch is evaluated like a single write, against the newest values, and all its effects go into one
// entry (A2). Replication, applying and snapshots handle whole entries, so no state has only some of them.

// Limits of an atomic batch. The caller checks the request; the replica checks what it reads.
const (
	MaxSteps = 128
	// MaxAtomicBytes limits both the values that it writes and those that it reads. An entry or a reply is thus
	// about as large as with a single value.
	MaxAtomicBytes = 4 << 20
	// maxLoaded limits the values that its keys hold before it. Every step loads one, even a check or a delete,
	// and the shard serves nobody else meanwhile.
	maxLoaded = 2 * MaxAtomicBytes
)

// Writes reports whether an operation of this kind sets a value.
func (k OpKind) Writes() bool {
	return k == OpPut || k == OpDelete || k == OpIncrement || k == OpExpire
}

// writes reports whether any step of a batch sets a value.
func (o *Op) writes() bool {
	return slices.ContainsFunc(o.Steps, func(s Op) bool { return s.Kind.Writes() })
}

// verdict is the result of running the steps of a batch.
type verdict struct {
	code    Code
	step    int      // the step that was refused
	version Version  // of that step's key
	changes []Change // if code is Done
	values  []*Value // likewise; see Reply.Values
	saw     uint64   // the newest index that the result depends on
}

// evaluateAtomic is evaluate for a batch. One that writes nothing waits like a refusal without an id, which
// makes it a linearizable read.
func (r *Replica) evaluateAtomic(op *Op, reply Reply) {
	v, err := r.run(op)
	if err != nil {
		r.damaged(err)
		reply.Code = Corrupt
		r.reply(reply)
		return
	}
	reply.Code = v.code
	reply.Count = int64(v.step)
	reply.Version = v.version
	reply.Values = v.values
	if v.code == Done {
		reply.Outcome = OK
	}
	e := &Entry{Kind: Refusal}
	switch {
	case len(v.changes) > 0:
		e = effectOf(op.Bucket, v.changes[0], v.changes[1:]...)
	case op.ID.IsZero() || !op.writes():
		r.refuse(op, reply, v.saw)
		return
	}
	if !op.ID.IsZero() {
		e.Done = &Completion{ID: op.ID, Digest: op.digest(), Code: v.code, Version: v.version, Count: reply.Count}
	}
	r.sequence(e)
	if v.code == Done {
		reply.Version = e.Value.Version
	}
	r.await(e.Index, reply, op.Deadline)
}

// run evaluates the steps of a batch. Their keys differ, so none of them sees another's effect.
func (r *Replica) run(op *Op) (v verdict, err error) {
	read, loaded := 0, 0
	v.values = make([]*Value, len(op.Steps))
	for i := range op.Steps {
		step := &op.Steps[i]
		old, index, err := r.unexpired(op.Bucket, step.Key)
		if err != nil {
			return v, err
		}
		v.saw = max(v.saw, index)
		value, _, code := step.effect(old, r.expiryOf(step, old))
		if old.Live() {
			loaded += len(old.Data)
			if step.Kind == OpGet {
				v.values[i], read = old, read+len(old.Data)
			}
		}
		if code == Done && (read > MaxAtomicBytes || loaded > maxLoaded) {
			code = TooLarge
		}
		if code != Done && (i == 0 || !plant.Is(plant.AtomicChecksFirst)) {
			refused := verdict{code: code, step: i, saw: v.saw}
			if old.Live() {
				refused.version = old.Version
			}
			return refused, nil
		}
		if value != nil {
			value.Version.Incarnation = op.Incarnation // sequence completes it
			v.changes = append(v.changes, changeOf(op.Bucket, step.Key, old, value))
		}
	}
	return v, nil
}

// reread returns Reply.Values for the retry of a batch that took effect at index. A completion record holds no
// values, but one that is older than the batch is still the one that the batch read (A5).
func (r *Replica) reread(op *Op, index uint64) []*Value {
	values := make([]*Value, len(op.Steps))
	for i, loaded := 0, 0; i < len(op.Steps) && loaded <= maxLoaded; i++ { // the values may have grown since
		if step := &op.Steps[i]; step.Kind == OpGet {
			v, at, err := r.current(op.Bucket, step.Key)
			if err != nil {
				r.damaged(err)
			} else if v.Live() {
				loaded += len(v.Data)
				if at < index {
					values[i] = v
				}
			}
		}
	}
	return values
}
