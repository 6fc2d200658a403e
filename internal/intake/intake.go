// Package intake limits the memory that clients and peers can make a node hold. All listeners follow four
// rules:
//
//   - Memory is charged as bytes arrive, never for an announced size.
//   - A request occupies a concurrency slot only while the node works on it, not while the client sends it
//     or reads the response.
//   - Every phase of a connection has a timeout that depends on its size.
//   - A slow or silent client loses only its own connection.
//
// A Budget is a number of bytes shared by many connections. Each message being received or sent has an
// Account in it. When the budget is full, faster accounts evict the slowest; otherwise half-received
// bodies could fill it and none would finish.
//
// Fixed per-connection memory, such as the read buffer, needs no account, because the connection limit
// bounds it. So small requests cost nothing here. HTTP bodies and chunked messages from clients and peers
// use accounts like this:
//
//	a := budget.Open(cut)
//	defer a.Close()
//	for len(buf) < total {
//		if len(buf) == cap(buf) {
//			if buf, err = a.Extend(buf, total); err != nil {
//				return err // refuse the message; it was not applied
//			}
//		}
//		n, err := conn.Read(buf[len(buf):cap(buf)])
//		buf = buf[:len(buf)+n]
//		a.Moved(n)
//		...
//	}
//	a.Complete()
package intake

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync"
	"time"
)

// ErrFull means that evicting slower accounts cannot free enough memory, or that this account was evicted.
// The caller must abandon the message without applying it. A later retry may succeed.
var ErrFull = errors.New("the node's memory budget for unfinished requests and responses is full")

const (
	// halfLife is the decay of an account's speed. A client that sends a megabyte and then stalls can be
	// evicted by new accounts after a second.
	halfLife = 250 * time.Millisecond
	// credit is the initial speed of an account. It is enough to evict stalled accounts, but not those
	// that transfer 100 KB/s or more.
	credit = 64 << 10
	// slower is how many times slower an account must be to be evicted. If accounts of similar speed
	// evicted each other, none would finish.
	slower = 2
	// An eviction frees an extra 1/spare of the budget, so that it is not repeated every few bytes.
	spare = 64
	// minCapacity is the smallest capacity that Extend allocates, unless the message is smaller.
	minCapacity = 64 << 10
	// growth is the growth factor of Extend.
	growth = 4
)

// Budget is a bounded number of bytes. Its methods and those of its accounts are safe
// for concurrent use.
type Budget struct {
	limit int64
	now   func() time.Time

	mu        sync.Mutex
	used      int64
	open      []*Account // the evictable accounts
	evictions uint64
	refusals  uint64
}

// New returns a budget of limit bytes. A nil now means time.Now.
func New(limit int64, now func() time.Time) *Budget {
	if now == nil {
		now = time.Now
	}
	return &Budget{limit: limit, now: now}
}

// Stats holds a budget's counters.
type Stats struct {
	Limit, Used int64  // bytes
	GaveWay     uint64 // accounts evicted by faster ones
	Refused     uint64 // requests for more memory that were refused
}

// Stats returns the current counters.
func (b *Budget) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	return Stats{b.limit, b.used, b.evictions, b.refusals}
}

// Account tracks the memory of one message.
type Account struct {
	b     *Budget
	evict func()
	held  int64
	place int // index in b.open, or -1
	ended bool
	moved float64 // bytes transferred, decaying with halfLife
	at    time.Time
}

// Open returns an empty account, which the caller must close.
//
// evict is called at most once, from any goroutine, if the account is evicted. It must interrupt the
// owner's I/O, usually by setting a past deadline on the connection, and must not block or use the budget.
// It is not called after Close, or between Complete and Await.
func (b *Budget) Open(evict func()) *Account {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := &Account{b: b, evict: evict, place: len(b.open), moved: credit, at: b.now()}
	b.open = append(b.open, a)
	return a
}

// Grow charges n bytes that the caller is about to allocate. If it returns ErrFull, the account is closed.
func (a *Account) Grow(n int) error {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if a.grow(int64(n)) {
		return nil
	}
	a.end()
	return ErrFull
}

// TryGrow is like Grow, but on failure it returns false and leaves the account unchanged.
func (a *Account) TryGrow(n int) bool {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	return a.grow(int64(n))
}

func (a *Account) grow(n int64) bool {
	b := a.b
	if a.ended || b.used+n > b.limit && !b.makeRoom(a, n) {
		b.refusals++
		return false
	}
	a.held += n
	b.used += n
	return true
}

// Extend returns a copy of buf with several times the capacity, up to most bytes, and charges the
// difference. Call it when the first bytes arrive and whenever buf is full. It fails like Grow.
func (a *Account) Extend(buf []byte, most int) ([]byte, error) {
	capacity := min(most, max(minCapacity, growth*len(buf)))
	if err := a.Grow(capacity - cap(buf)); err != nil {
		return nil, err
	}
	return append(make([]byte, 0, capacity), buf...), nil
}

// Shrink releases n bytes after part of a response has been sent.
func (a *Account) Shrink(n int) {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if !a.ended {
		a.held -= int64(n)
		a.b.used -= int64(n)
	}
}

// Moved records that the client has sent or received n bytes. The slowest accounts are evicted first.
func (a *Account) Moved(n int) {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	now := a.b.now()
	a.moved, a.at = a.speed(now)+float64(n), now
}

// speed returns the account's recent transfer volume. It does not decay while the node works on the
// request.
func (a *Account) speed(now time.Time) float64 {
	if a.place < 0 {
		return a.moved
	}
	return a.moved * math.Exp2(-float64(now.Sub(a.at))/float64(halfLife))
}

// Complete records that the node no longer waits for the client. The account keeps its bytes and cannot be
// evicted. Complete returns false if it already was.
func (a *Account) Complete() bool {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	a.moved = a.speed(a.b.now())
	a.leave()
	return !a.ended
}

// Ended reports whether the account was evicted or closed.
func (a *Account) Ended() bool {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	return a.ended
}

// Await undoes Complete: the node waits for the client again, and the account can be evicted.
func (a *Account) Await() {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if a.place < 0 && !a.ended {
		a.at = a.b.now()
		a.place, a.b.open = len(a.b.open), append(a.b.open, a)
	}
}

// Close releases the account's memory. It is idempotent.
func (a *Account) Close() {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	a.end()
}

// end closes the account. The caller holds the budget's lock.
func (a *Account) end() {
	a.leave()
	a.b.used -= a.held
	a.held, a.ended = 0, true
}

// leave removes the account from the evictable ones.
func (a *Account) leave() {
	if a.place < 0 {
		return
	}
	open := a.b.open
	last := len(open) - 1
	open[a.place] = open[last]
	open[a.place].place = a.place
	open[last] = nil
	a.b.open, a.place = open[:last], -1
}

// makeRoom evicts much slower accounts until n more bytes fit. If they hold too little, it evicts none.
func (b *Budget) makeRoom(a *Account, n int64) bool {
	now := b.now()
	type candidate struct {
		*Account
		speed float64
	}
	mine := a.speed(now)
	var slow []candidate
	held := int64(0)
	for _, other := range b.open {
		if s := other.speed(now); other.held > 0 && slower*s < mine {
			slow = append(slow, candidate{other, s})
			held += other.held
		}
	}
	if b.used-held+n > b.limit {
		return false
	}
	slices.SortFunc(slow, func(x, y candidate) int { return cmp.Compare(x.speed, y.speed) })
	for _, c := range slow {
		if b.used+n <= b.limit-b.limit/spare {
			break
		}
		c.end()
		b.evictions++
		c.evict()
	}
	return true
}
