package tally

import (
	"encoding/binary"
	"fmt"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/fields"
	"github.com/quoratedb/quorate/node/store/internal/layout"
)

// All rows are sealed, and numbers are varints unless a size is given.
//
//	tally        through, totals, and for each leaf that is not zero: the leaves skipped before it, digest
//	journal row  for each change: partition, bucket, change
//	change       the leaf, or clearTally; digest, totals
//	digest       sum (8 bytes), keys
//	totals       one byte with a bit for each of the five numbers that is not zero, and those numbers

// clearTally stands in place of the leaf in a change that empties its tally.
const clearTally = step.Leaves

// sheet is a tally with room for all leaves, which is ten times quicker to decode and encode than a map.
type sheet struct {
	through uint64 // see account
	totals  step.Totals
	leaves  [step.Leaves]antientropy.Digest
}

// apply is step.Tally.Apply.
func (s *sheet) apply(w *step.TallyWrite) {
	if w.Clear {
		*s = sheet{through: s.through}
		return
	}
	s.totals = s.totals.Plus(w.Totals)
	s.leaves[w.Leaf] = s.leaves[w.Leaf].Plus(w.Digest)
}

func (s *sheet) appendTo(dst []byte) []byte {
	from := len(dst)
	dst = appendTotals(binary.AppendUvarint(layout.BeginSeal(dst), s.through), &s.totals)
	next := 0
	for leaf, digest := range &s.leaves {
		if digest != (antientropy.Digest{}) {
			dst = appendDigest(binary.AppendUvarint(dst, uint64(leaf-next)), digest)
			next = leaf + 1
		}
	}
	return layout.EndSeal(dst, from)
}

// decode replaces the sheet by a tally's row. A nil row is an empty tally. Errors: step.ErrCorrupt.
func (s *sheet) decode(row []byte) error {
	*s = sheet{}
	if row == nil {
		return nil
	}
	d := unseal(row)
	s.through = d.Uvarint()
	d.totals(&s.totals)
	for next := uint64(0); d.More(); {
		skipped := d.Uvarint()
		if skipped >= step.Leaves-next {
			d.Fail()
			break
		}
		s.leaves[next+skipped] = d.digest()
		next += skipped + 1
	}
	return d.err("a tally")
}

func appendJournalRow(dst []byte, batches []*step.Batch) []byte {
	from := len(dst)
	dst = layout.BeginSeal(dst)
	for _, batch := range batches {
		for i := range batch.Tallies {
			w := &batch.Tallies[i]
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(w.Partition)), uint64(w.Bucket))
			dst = appendChange(dst, w)
		}
	}
	return layout.EndSeal(dst, from)
}

// eachChange visits the changes of a journal row. Errors: step.ErrCorrupt.
func eachChange(row []byte, visit func(*step.TallyWrite)) error {
	d := unseal(row)
	var w step.TallyWrite
	for d.More() {
		w = step.TallyWrite{Partition: uint32(d.Uvarint()), Bucket: hashring.BucketID(d.Uvarint())}
		d.change(&w)
		if !d.Bad() {
			visit(&w)
		}
	}
	return d.err("a row of the tallies' journal")
}

func appendChange(dst []byte, w *step.TallyWrite) []byte {
	if w.Clear {
		return binary.AppendUvarint(dst, clearTally)
	}
	return appendTotals(appendDigest(binary.AppendUvarint(dst, uint64(w.Leaf)), w.Digest), &w.Totals)
}

func appendDigest(dst []byte, d antientropy.Digest) []byte {
	return binary.AppendVarint(binary.BigEndian.AppendUint64(dst, d.Sum), int64(int32(d.Keys)))
}

func numbersOf(t *step.Totals) [5]*uint64 {
	return [...]*uint64{&t.Keys, &t.Tombstones, &t.Expiring, &t.Bytes, &t.LiveBytes}
}

func appendTotals(dst []byte, t *step.Totals) []byte {
	bits := len(dst)
	dst = append(dst, 0)
	for i, n := range numbersOf(t) {
		if *n != 0 {
			dst[bits] |= 1 << i
			dst = binary.AppendVarint(dst, int64(*n))
		}
	}
	return dst
}

// appendFirst encodes the layout.MetaTally row.
func appendFirst(dst []byte, number uint64) []byte {
	return layout.EndSeal(binary.AppendUvarint(layout.BeginSeal(dst), number), len(dst))
}

func decodeFirst(row []byte) (uint64, error) {
	d := unseal(row)
	number := d.Uvarint()
	return number, d.err("the start of the tallies' journal")
}

// decoder reads fields and remembers whether one was missing.
type decoder struct{ fields.Reader }

func unseal(row []byte) decoder {
	body, err := layout.Unseal(row)
	d := decoder{fields.Read(body)}
	if err != nil {
		d.Fail()
	}
	return d
}

// err returns step.ErrCorrupt unless the whole row has been read.
func (d *decoder) err(what string) error {
	if !d.Done() {
		return fmt.Errorf("%w: %s", step.ErrCorrupt, what)
	}
	return nil
}

func (d *decoder) digest() antientropy.Digest {
	return antientropy.Digest{Sum: binary.BigEndian.Uint64(d.Fixed(8)), Keys: uint32(d.Varint())}
}

func (d *decoder) totals(t *step.Totals) {
	bits := d.Fixed(1)[0]
	for i, n := range numbersOf(t) {
		if bits&(1<<i) != 0 {
			*n = uint64(d.Varint())
		}
	}
}

// change reads what appendChange wrote into w, whose other fields must be zero.
func (d *decoder) change(w *step.TallyWrite) {
	switch leaf := d.Uvarint(); {
	case leaf > clearTally:
		d.Fail()
	case leaf == clearTally:
		w.Clear = true
	default:
		w.Leaf = uint16(leaf)
		w.Digest = d.digest()
		d.totals(&w.Totals)
	}
}
