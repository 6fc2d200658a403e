package peer

import (
	"slices"
	"time"
)

// A link has one slot for the connection that it dialled and one for the connection that it accepted.

// set puts c into its slot and returns the one that was there.
func (l *link) set(c *conn) (prev *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot := &l.accepted
	if c.isDialled {
		slot = &l.dialled
	}
	prev, *slot = *slot, c
	if l.stopDial != nil {
		l.stopDial() // the dial is no longer needed
	}
	return prev
}

// unset removes c from its slot. It returns false if c was not in one.
func (l *link) unset(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch c {
	case l.dialled:
		l.dialled = nil
	case l.accepted:
		l.accepted = nil
	default:
		l.draining = slices.DeleteFunc(slices.Clone(l.draining), func(o *conn) bool { return o == c })
		return false
	}
	l.lived = time.Since(c.born)
	return true
}

func (l *link) connected() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.best() != nil
}

// takeAll empties the slots.
func (l *link) takeAll() []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.open()
	l.dialled = nil
	l.accepted = nil
	l.draining = nil
	return all
}

func (l *link) conns() (all []*conn) {
	for _, c := range [...]*conn{l.dialled, l.accepted} {
		if c != nil {
			all = append(all, c)
		}
	}
	return all
}

// open returns the connections in the slots and those that are draining.
func (l *link) open() []*conn { return append(l.conns(), l.draining...) }

func (l *link) closeDialled() {
	l.mu.Lock()
	c := l.dialled
	l.mu.Unlock()
	if c != nil {
		c.fail(errRemoved)
	}
}

// close stops the writer and returns the connections that the caller must close.
func (l *link) close() []*conn {
	l.mu.Lock()
	l.closed = true
	if l.stopDial != nil {
		l.stopDial()
	}
	all := l.open()
	l.mu.Unlock()
	l.wakeUp()
	return all
}
