package history

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// The state that a checkpoint records is uvarints: the number of the next file, the last stamp, the number of runs, id
// and after of each, and then each eventual stream with its last number. It is kept in the database, so it outlasts the
// files. That is how a start tells a partition without changes from one whose changes are gone.

// Seal begins a checkpoint of the notes so far. The function that it returns makes them durable, and returns the state
// that Resume needs to continue after them. It must have returned before the next one is called.
func (h *History) Seal() (save func() (state []byte)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.distribute()
	f := h.open
	if len(f.drafts) == 0 {
		state := h.state()
		return func() []byte { return state }
	}
	f.sealed = h.o.Now()
	h.open = &file{number: f.number + 1}
	state := h.state()
	return func() []byte {
		h.save(f)
		return state
	}
}

func (h *History) state() []byte {
	out := fields.AppendUvarints(nil, h.open.number, h.stamp, uint64(len(h.runs)))
	for _, r := range h.runs {
		out = fields.AppendUvarints(out, r.id, r.after)
	}
	for id, s := range h.streams {
		if !id.strong() {
			out = fields.AppendUvarints(out, uint64(id), s.last)
		}
	}
	return out
}

// save writes a sealed file, and makes room for it first. If it cannot be written, the history begins after it.
func (h *History) save(f *file) {
	ends, tail := f.layOut()
	size := int64(ends[len(ends)-1]) + int64(len(tail))
	if !h.cut(size) {
		h.drop(f.number)
		return
	}
	if err := h.write(f, tail); err != nil {
		h.failures.Add(1)
		h.drop(f.number)
		h.remove(f.number)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	f.drafts = nil
	f.ends = ends
	f.size = size
	h.saved = append(h.saved, f)
	h.bytes += size
}

// Resume continues from the state of the last checkpoint, which is nil in a new store. It reads the index of each file,
// and deletes the files that it cannot use. It fails only if the state cannot be decoded.
func (h *History) Resume(state []byte) error {
	if len(state) > 0 {
		d := fields.Read(state)
		h.open.number = d.Uvarint()
		h.stamp = d.Uvarint()
		for range min(d.Uvarint(), maxRuns) {
			h.runs = append(h.runs, run{id: d.Uvarint(), after: d.Uvarint()})
		}
		h.loadFiles()
		for d.More() {
			id := streamID(d.Uvarint())
			h.stream(id).last = d.Uvarint()
		}
		if d.Bad() || h.open.number == 0 {
			return errors.New("cannot decode the state of the history")
		}
	}
	h.removeStrays()
	return nil
}

// loadFiles takes over the newest files, back to the first that is missing or damaged. Those before it cannot be used,
// because it may have cut the tails of their streams.
func (h *History) loadFiles() {
	var indexes [][]indexed
	for number := h.open.number - 1; number > 0; number-- {
		f, index, err := h.readIndex(number)
		if err != nil {
			if !errors.Is(err, fs.ErrNotExist) {
				h.failures.Add(1)
			}
			break
		}
		h.saved = append(h.saved, f)
		indexes = append(indexes, index)
	}
	slices.Reverse(h.saved)
	slices.Reverse(indexes)
	for i, f := range h.saved {
		h.adopt(f, indexes[i])
	}
}

// adopt adds the blocks of a saved file to their streams.
func (h *History) adopt(f *file, index []indexed) {
	if now := h.o.Now(); f.sealed.After(now) { // the clock was ahead
		f.sealed = now
	}
	h.bytes += f.size
	for slot, line := range index {
		s := h.stream(line.stream)
		if line.isCut {
			h.blocks -= s.cutFrom(line.after)
			continue
		}
		s.blocks = append(s.blocks, block{span: line.span, file: f, slot: slot})
		s.last = line.last
		h.blocks++
	}
}

// removeStrays deletes the files of unfinished checkpoints, and those before a gap.
func (h *History) removeStrays() {
	names, _ := h.dir.List(storage.TypeJournal) // after an error, the next start deletes them
	for _, name := range names {
		number := uint64(name.Num)
		if len(h.saved) == 0 || number < h.saved[0].number || number >= h.open.number {
			h.remove(number)
		}
	}
	if err := h.dir.SyncDir(); err != nil { // what this start has not found must not come back
		h.failures.Add(1)
	}
}
