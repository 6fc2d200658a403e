package peer

import "sync"

// directBytes is the most that Flush writes to a peer itself. Copying and encrypting more would hold up its caller.
const directBytes = 64 << 10

// unflushed lists the links whose outboxes have got their first message since the last Flush.
type unflushed struct {
	mu    sync.Mutex
	links []*link
}

func (u *unflushed) add(l *link) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.links = append(u.links, l)
}

// take empties the list, and appends its links to dst.
func (u *unflushed) take(dst []*link) []*link {
	u.mu.Lock()
	defer u.mu.Unlock()
	dst = append(dst, u.links...)
	clear(u.links)
	u.links = u.links[:0]
	return dst
}

// Flush sends what Queue has queued, with one write for each peer. It never waits for a socket: what cannot be
// written at once is left to that peer's writer.
func (t *Transport) Flush() {
	var few [16]*link
	for _, l := range t.unflushed.take(few[:0]) {
		if !l.flushDirectly() {
			l.wakeUp()
		}
	}
}

// flushDirectly writes the outbox on the caller's goroutine, and reports whether nothing is left for the writer.
func (l *link) flushDirectly() bool {
	if !l.writing.TryLock() {
		return false
	}
	defer l.writing.Unlock()
	l.mu.Lock()
	c, size := l.best(), len(l.buf)
	l.mu.Unlock()
	if c == nil || c.socket == nil || c.socket.Unsent() > 0 || size > directBytes {
		return false
	}
	c.socket.SetWriteBehind(true)
	l.flushSmall(c)
	c.socket.SetWriteBehind(false)
	if c.socket.Unsent() > 0 {
		c.pingDue.Store(true) // any write sends the rest first, and the janitor notices if that gets stuck
		return false
	}
	return true
}
