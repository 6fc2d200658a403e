package history

// leastBytes is the size that the history may have even on a full disk. Watches that are up to date need it.
const leastBytes = 1 << 20

// Cut deletes the oldest files while they are too old or take too much. Call it about once a second.
func (h *History) Cut() { h.cut(0) }

// cut is Cut, and makes room for a further file of size bytes. It reports whether that fits.
func (h *History) cut(size int64) (fits bool) {
	room, now := h.o.Room(), h.o.Now()
	h.mu.Lock()
	h.distribute()
	// Taking half of what it could have leaves the other half to the data, until there is nothing left to share.
	allowed := min(h.o.MaxBytes, max((h.bytes+room)/2, leastBytes))
	bytes, blocks := h.bytes+size, h.blocks
	upto := uint64(0)
	for _, f := range h.saved {
		tooOld := now.Sub(f.sealed) > h.o.Keep
		if !tooOld && bytes <= allowed && blocks <= h.o.MaxBlocks {
			break
		}
		upto = f.number
		bytes -= f.size
		blocks -= len(f.ends)
	}
	h.mu.Unlock()
	if upto != 0 {
		h.drop(upto)
	}
	return size <= allowed
}

// drop forgets the files up to a number, and deletes those that were saved.
func (h *History) drop(upto uint64) {
	h.mu.Lock()
	for _, s := range h.streams {
		h.blocks -= s.dropFile(upto)
	}
	var numbers []uint64
	for len(h.saved) > 0 && h.saved[0].number <= upto {
		numbers = append(numbers, h.saved[0].number)
		h.bytes -= h.saved[0].size
		h.saved[0] = nil
		h.saved = h.saved[1:]
	}
	h.mu.Unlock()
	for _, number := range numbers {
		h.remove(number)
	}
}

func (h *History) remove(number uint64) {
	_ = h.dir.Remove(nameOf(number)) // otherwise the next start deletes it
}
