package indexed

import "slices"

const (
	// pagesPerRead is how many pages can be loaded in the time of one read. An index is loaded once its lookups have
	// spent that much on reads, so a table that is seldom used, as in the first seconds after a start, never is.
	pagesPerRead = 8
	// keepBytes bounds the buffers that a reader keeps for the next lookup.
	keepBytes = 64 << 10
)

// reader searches one table at a time. It holds the buffers of a lookup.
type reader struct {
	tables *tables
	table  *table
	index  *index

	page   [pageWords]uint32 // of an index that is not in memory
	pageAt int               // its number, or -1
	err    error             // the first failure to read a page

	raw   []byte
	block blockReader
}

func (r *reader) release() {
	r.table, r.index = nil, nil
	if cap(r.raw) <= keepBytes && cap(r.block.expanded) <= keepBytes {
		r.tables.readers.Put(r)
	}
}

// find returns the table's newest row of a key.
func (r *reader) find(t *table, key []byte, kind byte) (row, error) {
	if err := r.open(t); err != nil {
		return row{}, err
	}
	x := r.index
	if x.skipped.has(kind) {
		return row{}, errIndex
	}
	hash := x.hash(key)
	for slot, tried := x.home(hash), 0; tried < x.slots; slot, tried = x.after(slot), tried+1 {
		content := r.word(x.slotWord(slot))
		if content == 0 {
			break
		}
		if (content^uint32(hash))&^blockMask != 0 {
			continue
		}
		found, err := r.findInBlock(int(content&blockMask)-1, key)
		if err != nil || found.sequence > 0 {
			return found, err
		}
	}
	return row{}, r.err
}

// open turns to a table. It reads the header of its index the first time, and the whole index when that pays.
func (r *reader) open(t *table) (err error) {
	r.table = t
	r.pageAt = -1
	r.err = nil
	r.index = t.index.Load()
	if r.index == nil {
		if err := r.readPages(r.page[:], 0); err != nil {
			return err
		}
		r.index, err = decodeHeader(r.page[:], t.size)
		if err != nil {
			return err
		}
		t.index.CompareAndSwap(nil, r.index)
	}
	if r.index.words != nil || !t.fits.Load() {
		return nil
	}
	reads := t.reads.Add(1)
	if reads%int64(r.index.pages()/pagesPerRead+1) == 0 {
		r.load()
	}
	return nil
}

// load reads the index into memory. If that fails, lookups go on with the pages that are intact.
func (r *reader) load() {
	loaded := *r.index
	loaded.words = make([]uint32, loaded.pages()*pageWords)
	if r.readPages(loaded.words, 0) != nil {
		return
	}
	r.index = &loaded
	r.table.index.Store(&loaded)
	r.table.unloadUnlessFits() // it may have lost its share meanwhile
}

// word returns a word of the index, or 0 after a failure.
func (r *reader) word(i int) uint32 {
	if words := r.index.words; words != nil {
		return words[i]
	}
	return r.wordInFile(i)
}

func (r *reader) wordInFile(i int) uint32 {
	if r.err == nil && r.pageAt != i/pageWords {
		r.pageAt = i / pageWords
		r.err = r.readPages(r.page[:], r.pageAt)
	}
	if r.err != nil {
		return 0
	}
	return r.page[i%pageWords]
}

// readPages fills words from the pages that begin with first.
func (r *reader) readPages(words []uint32, first int) error {
	offset := r.table.size + int64(first)*pageSize
	if err := r.read(offset, len(words)/pageWords*pageSize); err != nil {
		return err
	}
	return decodePages(words, r.raw, offset)
}

func (r *reader) read(offset int64, size int) error {
	r.raw = slices.Grow(r.raw[:0], size)[:size]
	return r.tables.readAt(r.table, r.raw, offset)
}

func (r *reader) findInBlock(block int, key []byte) (row, error) {
	if block < 0 || block >= r.index.blocks {
		return row{}, errIndex
	}
	if content := r.table.residentBlock(block); content != nil {
		r.block.openContent(content)
		return r.block.find(key)
	}
	if err := r.openBlock(block); err != nil {
		return row{}, err
	}
	found, err := r.block.find(key)
	if worth := r.tables.worthKeeping; worth != nil && err == nil && worth(found.value) {
		r.tables.keepResident(r.table, block, r.index.blocks, r.block.content)
	}
	return found, err
}

// openBlock reads a block into r.block.
func (r *reader) openBlock(block int) error {
	id := blockIDOf(r.table, block)
	if raw := r.tables.runs.get(id); raw != nil {
		r.block.open(raw)
		return r.block.err
	}
	start := int64(r.word(r.index.offsetWord(block)))
	end := int64(r.word(r.index.offsetWord(block + 1)))
	if r.err != nil || start >= end || end > r.table.size {
		return errIndex
	}
	if err := r.read(start, int(end-start)); err != nil {
		return err
	}
	r.block.open(r.raw)
	if r.block.err == nil {
		r.tables.runs.noteRead(id, r.raw)
	}
	return r.block.err
}
