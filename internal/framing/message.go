package framing

import (
	"encoding/binary"
	"fmt"
)

// Account is one message's share of a node's memory budget; internal/intake implements it. A client has no budget.
type Account interface {
	// Extend returns a copy of buf with more capacity, up to most bytes, or fails if the budget is used up.
	Extend(buf []byte, most int) ([]byte, error)
	// Moved records that n bytes have arrived.
	Moved(n int)
	// Complete protects the account from eviction. It returns false if that comes too late.
	Complete() bool
	// Ended reports whether the account was evicted or closed.
	Ended() bool
	Close()
}

// Message reassembles a message from its chunks. The zero value is ready for Start.
type Message struct {
	// Account, if set, is charged for Buf, which then grows only as data arrives. Without an account
	// Buf is allocated at once, so the sender must be trusted.
	Account Account
	Buf     []byte
	Total   int  // announced length; 0 before Start
	Dropped bool // chunks are checked and counted, but discarded
	got     int
}

// Start reads the total length, at most limit, from a first chunk. It returns the rest, for Add.
func (m *Message) Start(chunk []byte, limit uint32) ([]byte, error) {
	if m.Total != 0 || len(chunk) < TotalSize {
		return nil, fmt.Errorf("%w: unexpected or truncated first chunk", ErrBroken)
	}
	total := binary.BigEndian.Uint32(chunk)
	if total == 0 || total > limit {
		return nil, fmt.Errorf("%w: a message of %d bytes", ErrBroken, total)
	}
	m.Total = int(total)
	return chunk[TotalSize:], nil
}

// Add appends a chunk. It returns ErrBroken if the chunk is empty or exceeds the total. If the account
// cannot grow, Add drops the message and returns the account's error.
func (m *Message) Add(chunk []byte) (err error) {
	if len(chunk) == 0 || m.got+len(chunk) > m.Total {
		return fmt.Errorf("%w: chunk of %d bytes after %d of %d", ErrBroken, len(chunk), m.got, m.Total)
	}
	m.got += len(chunk)
	switch {
	case m.Dropped:
		return nil
	case m.Account != nil:
		m.Account.Moved(len(chunk))
	case m.Buf == nil:
		m.Buf = make([]byte, 0, m.Total)
	}
	for len(chunk) > 0 {
		if len(m.Buf) == cap(m.Buf) {
			m.Buf, err = m.Account.Extend(m.Buf, m.Total)
			if err != nil {
				m.Drop()
				return err
			}
		}
		n := min(len(chunk), cap(m.Buf)-len(m.Buf))
		m.Buf, chunk = append(m.Buf, chunk[:n]...), chunk[n:]
	}
	return nil
}

// Done reports whether the last chunk has arrived.
func (m *Message) Done() bool { return m.got == m.Total }

// Drop releases the buffer and closes the account.
func (m *Message) Drop() {
	if m.Account != nil {
		m.Account.Close()
	}
	m.Account = nil
	m.Buf = nil
	m.Dropped = true
}
