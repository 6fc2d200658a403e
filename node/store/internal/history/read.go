package history

import (
	"bytes"
	"errors"
	"io/fs"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/fields"
	"github.com/quoratedb/quorate/node/wire"
)

// item is one change of a stream. Its bytes are never overwritten.
type item struct {
	number uint64
	bucket hashring.BucketID
	bytes  []byte
}

// Changes executes a step.ChangesQuery. It reads about l.MaxBytes at most.
func (h *History) Changes(l *step.Load, q step.ChangesQuery) step.Loaded {
	gone := step.Loaded{Token: l.Token, Err: step.ErrHistoryGone}
	end := h.End()
	if !h.reached(q.After) {
		return gone
	}
	buckets := allBuckets
	if q.Bucket != 0 {
		buckets = bitOf(q.Bucket)
	}
	out := step.Loaded{Token: l.Token, Next: end}
	stream := eventualStream(uint64(l.Partition))
	stopped, whole := h.walk(stream, q.After.Stamp, end.Stamp, buckets, l.MaxBytes, func(it item) bool {
		if (q.Bucket == 0 || it.bucket == q.Bucket) && bytes.HasPrefix(it.bytes, q.Prefix) {
			out.Rows = append(out.Rows, step.Row{Bucket: it.bucket, Key: it.bytes, Gen: it.number})
		}
		return len(out.Rows) < l.MaxRows
	})
	if !whole {
		return gone
	}
	out.More = stopped < end.Stamp
	out.Next.Stamp = stopped
	return out
}

// Entries executes a step.EntriesQuery.
func (h *History) Entries(l *step.Load, q step.EntriesQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	size, intact := 0, true
	_, whole := h.walk(strongStream(uint64(l.Partition)), q.After, q.Upto, allBuckets, l.MaxBytes, func(it item) bool {
		e, err := wire.DecodeStrongEntry(bytes.Clone(it.bytes)) // a value that is kept must not keep its block
		intact = err == nil && e.Index == q.After+uint64(len(out.Entries))+1
		if !intact {
			return false
		}
		out.Entries = append(out.Entries, e)
		size += len(it.bytes)
		return len(out.Entries) < l.MaxRows && size < l.MaxBytes
	})
	if !whole || !intact || len(out.Entries) == 0 && q.After < q.Upto {
		return step.Loaded{Token: l.Token, Err: step.ErrHistoryGone}
	}
	out.More = q.After+uint64(len(out.Entries)) < q.Upto
	return out
}

// walk visits a stream's items after a number and up to another, in the blocks that may have some of the buckets. It stops
// early when visit returns false, or after the block with which it has read maxBytes. It returns the number up to which it
// has got. whole is false if it has met a gap.
func (h *History) walk(
	id streamID, after, upto uint64, buckets bucketSet, maxBytes int, visit func(item) bool,
) (stopped uint64, whole bool) {
	for read := 0; after < upto; {
		b, whole := h.find(id, after, buckets)
		if b == nil {
			return upto, whole
		}
		if read >= maxBytes {
			return after, true
		}
		body, err := h.bodyOf(b)
		if err != nil {
			return 0, false
		}
		read += len(body)
		d := fields.Read(body)
		for number := b.after; number < b.last; {
			number += d.Uvarint()
			it := item{number: number, bucket: hashring.BucketID(d.Uvarint()), bytes: d.Bytes()}
			switch {
			case d.Bad():
				return 0, false
			case number > upto:
				return upto, true
			case number > after && !visit(it):
				return number, true
			}
		}
		after = b.last
	}
	return upto, true
}

// located is a block as it was at one moment: either its body, or where that is in a file.
type located struct {
	span
	body     []byte
	file     uint64
	from, to uint32
}

// find is stream.next, with a result that can be used without the lock.
func (h *History) find(id streamID, after uint64, buckets bucketSet) (found *located, whole bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.distribute()
	s := h.streams[id]
	if s == nil {
		return nil, true
	}
	b, whole := s.next(after, buckets)
	if b == nil {
		return nil, whole
	}
	found = &located{span: b.span, file: b.file.number}
	if b.file.drafts != nil {
		found.body = b.file.drafts[b.slot].body
		return found, true
	}
	if b.slot > 0 {
		found.from = b.file.ends[b.slot-1]
	}
	found.to = b.file.ends[b.slot]
	return found, true
}

func (h *History) bodyOf(b *located) ([]byte, error) {
	if b.body != nil {
		return b.body, nil
	}
	body, err := h.readBody(b.file, b.from, b.to)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a file that does not exist has just been cut
		h.failures.Add(1)
	}
	return body, err
}
