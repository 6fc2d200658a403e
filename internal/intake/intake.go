// Package intake bounds the memory that clients and peers make a node hold. All ways
// in follow the same four rules:
//
//   - Memory is charged as bytes come in, never because they were announced.
//   - A place among the requests being served is held only while the node works, not
//     while a client sends its request or takes its answer.
//   - Every phase of a connection ends after a time that fits its size.
//   - A slow or silent client loses its own connection, and nobody else's.
//
// A Budget is a number of bytes, shared by any number of connections. Each message that
// is being received, or answer that is being taken, has an Account in it. While the budget
// is full, those that move slowest give way to those that move faster: otherwise a
// budget full of half-received bodies would let none of them finish.
//
// What every connection has anyway, such as its read buffer, needs no account: the
// number of connections bounds it. So a small request costs nothing here. HTTP bodies
// use accounts, and so do large messages in chunks, from clients and from peers:
//
//	a := budget.Open(cut)
//	defer a.Close()
//	for len(buf) < total {
//		if len(buf) == cap(buf) {
//			if buf, err = a.Extend(buf, total); err != nil {
//				return err // refuse the message: nothing of it was applied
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

// ErrFull refuses more memory: the budget is full and those that are much slower do not
// hold enough, or this account has given way itself. What the account is for has to
// end, not applied; trying again later may help.
var ErrFull = errors.New("the node holds as many bytes of unfinished requests and answers as it may")

const (
	// halfLife is how fast past movement counts less. Somebody who sent a megabyte at once
	// and then stands still gives way to newcomers after a second.
	halfLife = 250 * time.Millisecond
	// credit is the movement that a new account starts with. It displaces those that
	// stand still, but nobody who moves at 100 KB/s or more.
	credit = 64 << 10
	// slower is how many times slower somebody is who gives way. Accounts that are about
	// as fast do not displace each other: else none of them would finish.
	slower = 2
	// spare is the part of the budget that is made free at once, one in so many, so that
	// accounts need not be compared again for every few bytes.
	spare = 64
	// firstRoom is the smallest capacity that Extend gives, unless less is to come.
	firstRoom = 64 << 10
	// ahead is how many times what has come Extend gives room for.
	ahead = 4
)

// Budget is a bounded number of bytes. Its methods and those of its accounts are safe
// for concurrent use.
type Budget struct {
	limit int64
	now   func() time.Time

	mu       sync.Mutex
	used     int64
	open     []*Account // those that may have to give way
	gaveWay  uint64
	refusals uint64
}

// New makes a budget of limit bytes; now is time.Now where it is nil.
func New(limit int64, now func() time.Time) *Budget {
	if now == nil {
		now = time.Now
	}
	return &Budget{limit: limit, now: now}
}

// Stats of a budget.
type Stats struct {
	Limit, Used int64  // bytes
	GaveWay     uint64 // accounts that had to give way to faster ones
	Refused     uint64 // requests for more memory that were refused
}

// Stats gives the state of this moment.
func (b *Budget) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	return Stats{b.limit, b.used, b.gaveWay, b.refusals}
}

// Account is what one message or answer holds of a budget.
type Account struct {
	b       *Budget
	giveWay func()
	held    int64
	place   int // in b.open, -1: not there
	ended   bool
	moved   float64 // bytes, each counting half after halfLife
	at      time.Time
}

// Open begins an account that holds nothing yet. Its owner calls Close, whatever happens.
//
// giveWay is called at most once, from any goroutine, when the account has to give way:
// it makes the owner stop waiting for its client, usually by a deadline in the past on
// the connection. It must return at once and not use the budget. It is not called any
// more once Complete or Close has returned, unless Await follows.
func (b *Budget) Open(giveWay func()) *Account {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := &Account{b: b, giveWay: giveWay, place: len(b.open), moved: credit, at: b.now()}
	b.open = append(b.open, a)
	return a
}

// Grow charges n bytes, before they are allocated. Errors: ErrFull; the account then
// holds nothing any more.
func (a *Account) Grow(n int) error {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if a.grow(int64(n)) {
		return nil
	}
	a.end()
	return ErrFull
}

// TryGrow is Grow for an account that goes on with what it holds if there is no more.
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

// Extend gives buf more capacity and charges it: several times what has come, at most
// most bytes. It is for when buf is full, or the first bytes are there. Errors are
// those of Grow.
func (a *Account) Extend(buf []byte, most int) ([]byte, error) {
	room := min(most, max(firstRoom, ahead*len(buf)))
	if err := a.Grow(room - cap(buf)); err != nil {
		return nil, err
	}
	return append(make([]byte, 0, room), buf...), nil
}

// Shrink gives n bytes back: a part of an answer has been taken.
func (a *Account) Shrink(n int) {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if !a.ended {
		a.held -= int64(n)
		a.b.used -= int64(n)
	}
}

// Moved tells that the client has sent or taken n bytes. Who is told to move more
// slowly than others gives way first.
func (a *Account) Moved(n int) {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	now := a.b.now()
	a.moved, a.at = a.speed(now)+float64(n), now
}

// speed is what the account moved lately. It stands still while the node works.
func (a *Account) speed(now time.Time) float64 {
	if a.place < 0 {
		return a.moved
	}
	return a.moved * math.Exp2(-float64(now.Sub(a.at))/float64(halfLife))
}

// Complete tells that the node does not wait for the client any more: the account
// keeps its bytes and does not have to give way. It is false where it has already.
func (a *Account) Complete() bool {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	a.moved = a.speed(a.b.now())
	a.leave()
	return !a.ended
}

// Ended tells that the account has given way, or is closed.
func (a *Account) Ended() bool {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	return a.ended
}

// Await is the opposite of Complete: from now on the node waits for the client again,
// and the account may have to give way.
func (a *Account) Await() {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	if a.place < 0 && !a.ended {
		a.at = a.b.now()
		a.place, a.b.open = len(a.b.open), append(a.b.open, a)
	}
}

// Close gives everything back. It may be called again.
func (a *Account) Close() {
	a.b.mu.Lock()
	defer a.b.mu.Unlock()
	a.end()
}

// end takes the account out of the budget, which is locked.
func (a *Account) end() {
	a.leave()
	a.b.used -= a.held
	a.held, a.ended = 0, true
}

// leave takes it off the list of those that may have to give way.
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

// makeRoom has much slower accounts give way until n more bytes fit. Where they would not
// suffice nobody gives way.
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
		b.gaveWay++
		c.giveWay()
	}
	return true
}
