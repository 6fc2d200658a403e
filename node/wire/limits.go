// Package wire encodes everything that leaves a shard's memory: stored records and messages. It is pure,
// hand-written and canonical: re-encoding any accepted input gives the same bytes.
//
// Numbers that are usually small are uvarints in their shortest form. Ids, hashes and timestamps are
// fixed-width and big-endian. Byte strings are length-prefixed; empty and nil are equivalent. Optional
// fields are announced by a flags byte. Decoders reject unknown flags and flags set for empty fields.
//
// Decoded values alias the input, so the caller must not reuse the buffer.
package wire

import (
	"errors"
	"fmt"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// MessageFormat is the first byte of every message. Peers agree on a feature level when they connect, so this
	// byte is only a second line of defence.
	MessageFormat = 13
	// RecordFormat is the first byte of every stored record.
	RecordFormat = 1
)

// Decoder limits. They exceed the API's limits for a write, because replicas that accepted writes on both
// sides of a network split may merge to something larger, and E15 forbids dropping any of it.
const (
	// MaxSiblings limits an object's siblings: sixteen sides of a split, each at its limit.
	MaxSiblings = 16 * protocol.MaxSiblings
	// MaxActors limits an object's context, which has one actor per process start that wrote the key.
	MaxActors = 1 << 16
	// MaxEncodedObject limits an object's bytes: four sides of a split, each at its limit.
	MaxEncodedObject = 4 * protocol.MaxObject
	// MaxMessage limits a message's bytes: the largest object plus overhead.
	MaxMessage = MaxEncodedObject + 1<<20
	// MaxRows limits the rows in one slice: the largest list page plus a margin.
	MaxRows = protocol.MaxListLimit + 24
	// MaxCursor limits a cursor's bytes. A cursor is a storage key, which contains a client key.
	MaxCursor = protocol.MaxKey + 64
	// MaxBucketName limits a bucket name's bytes, far above the API's limit.
	MaxBucketName = 256
	// MaxDetail limits the bytes of a reply's detail text. The encoder truncates longer ones.
	MaxDetail = 4096
	// MaxStores limits the stores named in one reply: the owners and fallbacks that were asked.
	MaxStores = 1024
)

var (
	// ErrMalformed means that the input is not a valid encoding.
	ErrMalformed = errors.New("malformed encoding")
	// ErrCorrupt means that a record has a wrong checksum or layout.
	ErrCorrupt = step.ErrCorrupt
)

// VersionError reports a message or record version that this binary does not support.
type VersionError struct {
	What      string // "message", "record", or the kind of a strong row
	Got, Want byte
}

func (e *VersionError) Error() string {
	return fmt.Sprintf("%s version %d is not supported (supported: %d)", e.What, e.Got, e.Want)
}

// SizeHint estimates the encoded size of m in bytes; the result is never less than its payload. It lets a
// sender choose a connection before encoding.
func SizeHint(m *step.Message) int {
	n := 64 + len(m.Key) + len(m.Prefix) + len(m.Cursor) + len(m.End) + m.Object.Size() + rowsSize(m.Rows)
	if q := m.Scan; q != nil {
		n += 32 + len(q.After) + 8*len(q.Known)
	}
	if s := m.Slice; s != nil {
		n += 32 + len(s.End) + 2*len(s.Missing) + rowsSize(s.Rows) + rowsSize(s.Log)
	}
	if p := m.Position; p != nil {
		n += 96 + len(p.After)
	}
	if x := m.Exchange; x != nil {
		n += int(x.Size())
	}
	if w := m.Round; w != nil {
		n += roundSize(w)
	}
	for _, s := range m.Strong {
		n += s.Size()
	}
	if q := m.Request; q != nil {
		n += 128 + len(q.Bucket) + len(q.Key) + len(q.Value) + len(q.ContentType) + vectorSize(q.Context.Seen) + vectorSize(q.After.Seen) +
			len(q.List.Prefix) + len(q.List.Start) + len(q.List.After) + 30*len(q.If.Or) + q.Context.Counter.Size() + q.After.Counter.Size()
		n += q.Earlier.Size()
		for i := range q.Steps {
			n += SizeHint(&step.Message{Request: &q.Steps[i]})
		}
		if q.Restore != nil {
			n += 16 + q.Restore.Values.Size()
		}
	}
	if r := m.Reply; r != nil {
		n += 128 + len(r.Detail) + r.Object.Size() + vectorSize(r.Context.Seen) + 17*len(r.Failed) + 16*len(r.Owners) + r.Context.Counter.Size()
		for i := range r.Inspect {
			n += 56 + vectorSize(version.Vector(r.Inspect[i].Dots))
		}
		if r.Strong != nil {
			n += 64 + r.Strong.Value.Size()
			for _, v := range r.Strong.Values {
				n += 1 + v.Size()
			}
		}
		if r.List != nil {
			n += 16 + len(r.List.Next)
			for i := range r.List.Rows {
				n += 16 + len(r.List.Rows[i].Key) + r.List.Rows[i].Object.Size() + r.List.Rows[i].Strong.Size()
			}
		}
	}
	return n
}

func roundSize(w *step.RoundMessage) int {
	if w.Report != nil {
		return 64 + vectorSize(w.Report.Cut)
	}
	return 64 + vectorSize(w.Confirmation.Seen)
}

func vectorSize(v version.Vector) int { return 8 + 18*len(v) }
