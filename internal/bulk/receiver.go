package bulk

import (
	"bytes"
	"time"
)

// Receiver is the end of a stream that stores the rows. Call Poll after Receive and Stored, and Err now and then.
type Receiver[T any] struct {
	cfg     Config[T]
	stream  uint64
	start   []byte
	at      []byte // the position after the batches that were taken
	sum     uint64
	garbled bool

	// Batches are counted from 1, and stored <= taken <= received.
	waiting  [MaxWindow]*Message[T] // those after taken, by Seq modulo MaxWindow
	received uint64
	taken    uint64
	stored   uint64
	allTaken bool

	heardAt time.Duration
	owesAck bool
}

// NewReceiver returns the receiver of the stream that an Open begins. at is the Next of the last batch that this store
// has kept from earlier streams, or empty.
func NewReceiver[T any](cfg Config[T], open *Message[T], at []byte, now time.Duration) *Receiver[T] {
	return &Receiver[T]{cfg: cfg, stream: open.Stream, start: at, at: at, heardAt: now, owesAck: true}
}

// Stream returns the stream's id.
func (r *Receiver[T]) Stream() uint64 { return r.stream }

// Done reports whether the last batch is stored.
func (r *Receiver[T]) Done() bool { return r.allTaken && r.stored == r.taken }

// Err returns why the stream has ended early, or nil: ErrGarbled or ErrSilent.
func (r *Receiver[T]) Err(now time.Duration) error {
	switch {
	case r.garbled:
		return ErrGarbled
	case now >= r.heardAt+r.cfg.Silence && !r.Done():
		return ErrSilent
	}
	return nil
}

// Receive handles a message from the sender. It ignores those of other streams.
func (r *Receiver[T]) Receive(now time.Duration, m *Message[T]) {
	if m.Stream != r.stream || m.Kind.ToSender() {
		return
	}
	r.heardAt = now
	r.owesAck = true
	if m.Kind != Data || m.Seq <= r.received || m.Seq > r.taken+MaxWindow {
		return
	}
	r.waiting[m.Seq%MaxWindow] = m
	for r.received < r.taken+MaxWindow && r.waiting[(r.received+1)%MaxWindow] != nil {
		r.received++
	}
}

// Next returns the next batch, or false if it has not arrived or fails its checks (see Err). The caller stores it, and
// then calls Stored. It may take further batches meanwhile.
func (r *Receiver[T]) Next() (Batch[T], bool) {
	if r.taken == r.received || r.allTaken || r.garbled {
		return Batch[T]{}, false
	}
	slot := &r.waiting[(r.taken+1)%MaxWindow]
	m := *slot
	r.sum = chain(r.sum, r.cfg.Sum(m.Batch.Rows))
	if r.sum != m.Sum || !bytes.Equal(m.At, r.at) {
		r.garbled = true
		return Batch[T]{}, false
	}
	*slot = nil
	r.taken++
	r.at = m.Batch.Next
	r.allTaken = m.Batch.Last
	return m.Batch, true
}

// Stored records that the oldest batch from Next that was not yet durable is so now.
func (r *Receiver[T]) Stored() {
	r.stored++
	r.owesAck = true
}

// Poll returns the ack to send, or nil if there is nothing to say.
func (r *Receiver[T]) Poll() *Message[T] {
	if !r.owesAck {
		return nil
	}
	r.owesAck = false
	return &Message[T]{Kind: Ack, Stream: r.stream, Seq: r.received, Stored: r.stored, At: r.start}
}
