package client

import (
	"context"
	"errors"
	"slices"

	"github.com/quoratedb/quorate/protocol"
)

type mergeOption func([]Sibling) ([]byte, error)

func (m mergeOption) applyPut(c *call) { c.merge = m }

// Merge tells Update how to make one value of several siblings, which it gets newest first. Retries can
// leave the same change in two siblings, so merge should work like a union. Other writes ignore the option.
func Merge(merge func(siblings []Sibling) ([]byte, error)) PutOption { return mergeOption(merge) }

// Update reads a key, passes the value to change, and writes the result in place of what it read. A missing
// key is passed as a Value whose Count is 0. If change fails, nothing is written. The new value keeps the
// content type, but not the expiry. Options that suit reads too, such as Strict, apply to both.
//
// In a strong bucket the write is a compare-and-set. After a conflict Update starts over, until the
// deadline, so change may run several times.
//
// In an eventual bucket, concurrent updates become siblings. Update passes them to the function of the
// option Merge, and its result to change. Without that option it fails with a *SiblingsError and writes
// nothing. A last-write-wins bucket has no siblings: it keeps one of the concurrent updates.
//
// Update does not start over after ErrOutcomeUnknown, since that could apply the change twice. It rejects
// With, IfMatch, IfAbsent and IdempotencyKey, which describe one particular write.
func (b *Bucket) Update(ctx context.Context, key string, change func(*Value) ([]byte, error), opts ...PutOption) (*Result, error) {
	var reads []GetOption
	for _, o := range opts {
		if read, ok := o.(GetOption); ok {
			reads = append(reads, read)
		}
	}
	return b.update(ctx, key, change, reads, opts)
}

// Swap is Update for callers that depend on its being atomic: in an eventual bucket it fails with ErrInvalid.
func (b *Bucket) Swap(ctx context.Context, key string, change func(*Value) ([]byte, error), opts ...PutOption) (*Result, error) {
	return b.update(ctx, key, change, []GetOption{Consistency(Leader)}, opts)
}

func (b *Bucket) update(ctx context.Context, key string, change func(*Value) ([]byte, error),
	reads []GetOption, writes []PutOption) (*Result, error) {
	given := b.call(protocol.OpPut, key)
	for _, o := range writes {
		o.applyPut(given)
	}
	if given.hasCondition() || given.req.IdempotencyKey != "" {
		return nil, b.c.invalid(given, "With, IdempotencyKey, IfMatch and IfAbsent cannot be used with Update or Swap")
	}
	ctx, cancel := b.c.within(ctx)
	defer cancel()
	for attempts := 0; ; attempts++ {
		old, err := b.readMerged(ctx, key, given.merge, reads)
		if err != nil {
			return nil, err
		}
		replace := old.replacement() // before change can touch old
		data, err := change(old)
		if err != nil {
			return nil, err
		}
		r, err := b.Put(ctx, key, data, slices.Concat(replace, writes)...)
		if !wasOvertaken(err) {
			return r, err
		}
		if !b.c.pause(ctx, jitter(min(minSwapBackoff<<min(attempts, 10), maxSwapBackoff))) {
			return nil, err
		}
	}
}

// readMerged reads a key as one Value, even if it has none or, given merge, several.
func (b *Bucket) readMerged(ctx context.Context, key string, merge mergeOption, opts []GetOption) (*Value, error) {
	v, err := b.Get(ctx, key, opts...)
	if f, ok := errors.AsType[*Error](err); ok && f.Is(ErrNotFound) {
		return &Value{Context: f.Context}, nil
	}
	conflict, ok := errors.AsType[*SiblingsError](err)
	if !ok || merge == nil {
		return v, err
	}
	v = &Value{
		ContentType: conflict.Siblings[0].ContentType,
		Count:       conflict.Count,
		Context:     conflict.Context,
		ETag:        conflict.ETag,
		Receipt:     conflict.Receipt,
		Node:        conflict.cause.Node,
	}
	v.Data, err = merge(conflict.Siblings)
	if err != nil {
		return nil, err
	}
	v.Size = int64(len(v.Data))
	return v, nil
}

// replacement returns the options with which a Put replaces v and nothing else.
func (v *Value) replacement() []PutOption {
	var condition PutOption
	switch {
	case v.Context != "": // only eventual buckets have contexts, and for missing keys too
		condition = With(v.Context)
	case v.Count == 0:
		condition = IfAbsent()
	default:
		condition = IfMatch(v.ETag)
	}
	return []PutOption{condition, ContentType(v.ContentType)}
}

// wasOvertaken reports whether a write had no effect because others wrote the key since it was read.
func wasOvertaken(err error) bool {
	f, ok := errors.AsType[*Error](err)
	if !ok || f.Outcome != NotApplied {
		return false
	}
	return f.Is(ErrPreconditionFailed) || f.Code == protocol.SiblingLimit.String()
}
