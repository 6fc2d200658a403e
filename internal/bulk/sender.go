package bulk

import "time"

// Sender is the end of a stream that reads the rows. Call Poll after every other call that changes it, and at the time
// that Poll returns.
type Sender[T any] struct {
	cfg    Config[T]
	stream uint64
	err    error

	opened  bool   // the receiver has named its position
	reading bool   // the caller owes a call of Add
	allRead bool   // the last batch has been added
	at      []byte // the position after the newest batch
	sum     uint64

	// Batches are counted from 1, and stored <= received <= sent <= stored + len(window).
	window   []*Message[T] // the batches after stored
	sent     uint64
	received uint64
	stored   uint64

	heardAt     time.Duration
	probeAt     time.Duration
	waitsSince  time.Duration // for the batch after received
	resendAfter time.Duration // it grows on a link that is too slow for Patience
}

// NewSender returns the sender of a new stream.
func NewSender[T any](cfg Config[T], stream uint64, now time.Duration) *Sender[T] {
	return &Sender[T]{cfg: cfg, stream: stream, heardAt: now, probeAt: now, resendAfter: cfg.Patience}
}

// Done reports whether the receiver has stored the last batch.
func (s *Sender[T]) Done() bool { return s.allRead && len(s.window) == 0 }

// Err returns why the stream has ended early, or nil: ErrSilent or ErrRefused.
func (s *Sender[T]) Err() error { return s.err }

// Stored returns how many batches of this stream are durable at the receiver.
func (s *Sender[T]) Stored() uint64 { return s.stored }

// NextRead returns the position after which the next batch begins, or false if none is wanted now. The caller reads that
// batch, for however long it takes, and passes it to Add. An empty position is the start.
func (s *Sender[T]) NextRead() (after []byte, ok bool) {
	if !s.opened || s.reading || s.allRead || s.err != nil || s.windowFull() {
		return nil, false
	}
	s.reading = true
	return s.at, true
}

func (s *Sender[T]) windowFull() bool {
	bytes := 0
	for _, m := range s.window {
		bytes += m.Batch.Bytes
	}
	return len(s.window) >= min(s.cfg.Window, MaxWindow) || bytes >= s.cfg.Window*s.cfg.BatchBytes
}

// Add takes the batch that NextRead has asked for. It may have no rows.
func (s *Sender[T]) Add(now time.Duration, b Batch[T]) {
	if s.received == s.added() {
		s.waitsSince = now
	}
	s.sum = chain(s.sum, s.cfg.Sum(b.Rows))
	s.window = append(s.window, &Message[T]{Kind: Data, Stream: s.stream, Seq: s.added() + 1, Sum: s.sum, At: s.at, Batch: b})
	s.at = b.Next
	s.allRead = b.Last
	s.reading = false
}

// added returns the number of the newest batch.
func (s *Sender[T]) added() uint64 { return s.stored + uint64(len(s.window)) }

// Receive handles a message from the receiver. It ignores those of other streams, and acks of batches that do not exist.
func (s *Sender[T]) Receive(now time.Duration, m *Message[T]) {
	switch {
	case m.Stream != s.stream || s.err != nil || s.Done():
	case m.Kind == Refuse:
		s.err = ErrRefused
	case m.Kind == Ack && m.Stored <= m.Seq && m.Seq <= s.added():
		s.onAck(now, m)
	}
}

func (s *Sender[T]) onAck(now time.Duration, m *Message[T]) {
	if m.Seq < s.received {
		return // it is late, or a late Open has reached a receiver that has forgotten the stream, and will never get further
	}
	s.heardAt = now
	if !s.opened {
		s.opened = true
		s.at = m.At
	}
	if m.Seq > s.received {
		s.received = m.Seq
		s.sent = max(s.sent, m.Seq)
		s.waitsSince = now
		s.resendAfter = max(s.resendAfter*3/4, s.cfg.Patience)
	}
	if m.Stored > s.stored {
		n := m.Stored - s.stored
		clear(s.window[:n])
		s.window = s.window[n:]
		s.stored = m.Stored
	}
}

// Poll returns the messages to send now, and when to call it again. That is 0 once the stream has ended.
func (s *Sender[T]) Poll(now time.Duration) (out []*Message[T], wake time.Duration) {
	if s.err != nil || s.Done() {
		return nil, 0
	}
	if now >= s.heardAt+s.cfg.Silence {
		s.err = ErrSilent
		return nil, 0
	}
	if s.received < s.sent && now >= s.waitsSince+s.resendAfter {
		s.sent = s.received
		s.waitsSince = now
		s.resendAfter = min(2*s.resendAfter, s.cfg.Silence)
	}
	out = append(out, s.window[s.sent-s.stored:]...)
	s.sent = s.added()
	if now >= s.probeAt {
		out = append(out, s.probe())
		s.probeAt = now + s.cfg.Patience
	}
	wake = min(s.probeAt, s.heardAt+s.cfg.Silence)
	if s.received < s.sent {
		wake = min(wake, s.waitsSince+s.resendAfter)
	}
	return out, wake
}

func (s *Sender[T]) probe() *Message[T] {
	if !s.opened {
		return &Message[T]{Kind: Open, Stream: s.stream}
	}
	return &Message[T]{Kind: Probe, Stream: s.stream}
}
