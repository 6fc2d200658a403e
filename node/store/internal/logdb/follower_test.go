package logdb

import (
	"testing"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// holder counts the bytes of notes that a follower would hold between two checkpoints.
type holder struct {
	noFollower
	held, most int
}

func (h *holder) Note(note []byte, _ func([]byte) []byte) int {
	h.held += len(note)
	h.most = max(h.most, h.held)
	return len(note)
}

func (h *holder) Seal() func() []byte {
	h.held = 0
	return h.noFollower.Seal()
}

// Notes take no room in the buffer. Those of a strong log have whole values, and would fill memory until the segment is full.
func TestAFollowerHoldsNoMoreThanABuffer(t *testing.T) {
	follower := &holder{}
	o := small()
	o.SegmentSize = 16 * o.BufferSize
	o.Follower = follower
	db := started(t, crashfs.New(1), o)
	note := value(1, o.BufferSize/4)
	for range 20 {
		must(t, model{}.write(db, model{NoteKey: note}))
	}
	must(t, db.Close())
	if limit := o.BufferSize + len(note); follower.most > limit {
		t.Errorf("the follower held %d bytes, want at most %d", follower.most, limit)
	}
}
