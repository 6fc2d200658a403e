package resp

import (
	"container/list"
	"math/rand/v2"
	"sync"

	"github.com/quoratedb/quorate/hashring"
)

const (
	// maxCursors bounds the table of cursors. Each holds one key, and a scan in progress needs two.
	maxCursors = 8192
	// maxCursorID keeps cursors exact in languages whose numbers are floating-point.
	maxCursorID = 1<<53 - 1
)

// cursors maps SCAN's cursors, which clients parse as numbers, to positions in buckets. It belongs to the
// server, since a client may continue on another connection of its pool. Ids are random, so that a cursor of
// another node or process is unknown rather than wrong. It is safe for concurrent use.
type cursors struct {
	mu    sync.Mutex
	byID  map[uint64]*list.Element
	order list.List // of *cursor, oldest first
}

type cursor struct {
	id, previous uint64
	bucket       hashring.BucketID
	after        []byte
}

// find returns the key after which a scan continues. The id 0 is the start. The cursor stays valid, so that a
// page can be asked for again, but the one before it is forgotten: a long scan must not displace all others.
func (t *cursors) find(id uint64, bucket hashring.BucketID) (after []byte, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.byID[id]
	if e == nil {
		return nil, id == 0
	}
	c := e.Value.(*cursor)
	if c.bucket != bucket {
		return nil, false
	}
	t.forget(c.previous)
	return c.after, true
}

// add returns a new cursor that follows previous. If the table is full, the oldest is forgotten.
func (t *cursors) add(previous uint64, bucket hashring.BucketID, after []byte) (id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID == nil {
		t.byID = map[uint64]*list.Element{}
	}
	if len(t.byID) == maxCursors {
		t.forget(t.order.Front().Value.(*cursor).id)
	}
	for id == 0 || t.byID[id] != nil {
		id = rand.Uint64N(maxCursorID)
	}
	t.byID[id] = t.order.PushBack(&cursor{id, previous, bucket, after})
	return id
}

func (t *cursors) forget(id uint64) {
	if e := t.byID[id]; e != nil {
		t.order.Remove(e)
		delete(t.byID, id)
	}
}
