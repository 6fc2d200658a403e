package wire

import (
	"encoding/binary"
	"math/bits"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// The positions in a watch's cursor. Numbers are uvarints, except for ids and runs.
//
//	head        the number of partitions, and 1 if the positions are exact
//	histories   their number; of each its store, its run, and the lowest stamps that sources and spares have in it
//	shapes      their number; of each the scan flags, the era, its source's history plus 1 or else 0, the number of
//	            its spares and their histories
//	partitions  the shape of each, in as few bits as the number of shapes needs, lowest bits first
//	rest        for each strong partition its index; for each eventual one, if exact, how far its stamp is above the
//	            lowest, and its purge generation
//
// Stamps grow throughout a store, so the lowest one stands for all its partitions. An eventual watch that resumes from
// there only repeats some keys. A strong one must not, so its cursor does grow with the partitions.

// precision says how much of eventual positions is kept.
type precision int

const (
	exact    precision = iota // all but the stamps of spares
	byStore                   // neither stamps nor purge generations, which only a scan needs
	noSpares                  // nor spares
)

// AppendPositions appends a watch's open positions. If they need more than limit bytes, it moves eventual ones back until
// they fit, as far as that helps. It omits After, so a scan that continues from them begins its partition again.
func AppendPositions(dst []byte, all []step.Position, limit int) []byte {
	for p := exact; ; p++ {
		out := appendPositions(dst, all, p)
		if len(out)-len(dst) <= limit || p == noSpares {
			return out
		}
	}
}

// storeRun is one run of one store's history.
type storeRun struct {
	store hashring.SID
	run   uint64
}

// listedHistory is a storeRun with the lowest stamps that the cursor has in it.
type listedHistory struct {
	storeRun
	source, spare uint64
}

// historyList numbers the histories of a cursor.
type historyList struct {
	all     []listedHistory
	numbers map[storeRun]int
}

// add returns the number of a history, and the history itself until the next call.
func (l *historyList) add(store hashring.SID, run uint64) (int, *listedHistory) {
	id := storeRun{store, run}
	number, known := l.numbers[id]
	if !known {
		number = len(l.all)
		l.numbers[id] = number
		l.all = append(l.all, listedHistory{storeRun: id, source: noStamp, spare: noStamp})
	}
	return number, &l.all[number]
}

// noStamp is above all stamps. Stamps are stored plus 1, which makes it the shortest.
const noStamp = ^uint64(0)

// appendShape appends a position's shape, and adds its histories to the list.
func (l *historyList) appendShape(dst []byte, p *step.Position, how precision) []byte {
	dst = binary.AppendUvarint(append(dst, byte(p.Scan)), p.Era)
	if p.Store.IsZero() {
		return append(dst, 0, 0)
	}
	number, h := l.add(p.Store, p.Run)
	h.source = min(h.source, p.Index)
	dst = binary.AppendUvarint(dst, uint64(number+1))
	if how == noSpares {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(p.Spares)))
	for _, s := range p.Spares {
		number, h = l.add(s.Store, s.At.Run)
		h.spare = min(h.spare, s.At.Stamp)
		dst = binary.AppendUvarint(dst, uint64(number))
	}
	return dst
}

func appendPositions(dst []byte, all []step.Position, how precision) []byte {
	histories := historyList{numbers: map[storeRun]int{}}
	numbers := map[string]int{}
	var shapes, shape []byte
	shapeOf := make([]int, len(all))
	for i := range all {
		shape = histories.appendShape(shape[:0], &all[i], how)
		if _, known := numbers[string(shape)]; !known {
			numbers[string(shape)] = len(numbers)
			shapes = append(shapes, shape...)
		}
		shapeOf[i] = numbers[string(shape)]
	}

	dst = append(binary.AppendUvarint(dst, uint64(len(all))), bitIf(how == exact, 1))
	dst = binary.AppendUvarint(dst, uint64(len(histories.all)))
	for _, h := range histories.all {
		dst = binary.BigEndian.AppendUint64(append(dst, h.store[:]...), h.run)
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, h.source+1), h.spare+1)
	}
	dst = append(binary.AppendUvarint(dst, uint64(len(numbers))), shapes...)
	dst = appendPacked(dst, shapeOf, widthFor(len(numbers)))
	for i := range all {
		switch p := &all[i]; {
		case p.Store.IsZero():
			dst = binary.AppendUvarint(dst, p.Index)
		case how == exact || p.Scan&step.ScanChanged != 0:
			_, h := histories.add(p.Store, p.Run)
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, p.Index-h.source), p.Purged)
		}
	}
	return dst
}

// widthFor returns the bits that a number below count needs.
func widthFor(count int) int { return bits.Len(uint(max(count, 1) - 1)) }

func appendPacked(dst []byte, numbers []int, width int) []byte {
	packed := make([]byte, (len(numbers)*width+7)/8)
	for bit := range len(numbers) * width {
		packed[bit/8] |= byte(numbers[bit/width]>>(bit%width)&1) << (bit % 8)
	}
	return append(dst, packed...)
}

func readPacked(d *decoder, count, width int) []int {
	numbers := make([]int, count)
	var next byte
	for bit := range count * width {
		if bit%8 == 0 {
			next = d.u8()
		}
		numbers[bit/width] |= int(next>>(bit%8)&1) << (bit % width)
	}
	return numbers
}

// DecodePositions returns the positions that AppendPositions has kept. It returns ErrMalformed on failure.
func DecodePositions(b []byte) ([]step.Position, error) {
	const minHistory, minShape = 16 + 8 + 1 + 1, 4
	d := decoder{b: b}
	all := make([]step.Position, d.uvarintTo(hashring.MaxPartitions))
	isExact := d.flags(1) != 0
	histories := make([]listedHistory, d.count(hashring.MaxPartitions*(maxSpares+1), minHistory))
	for i := range histories {
		histories[i] = listedHistory{storeRun: storeRun{readStore(&d), d.u64()}, source: d.uvarint() - 1, spare: d.uvarint() - 1}
	}
	shapes := make([]step.Position, d.count(len(all), minShape))
	for i := range shapes {
		shapes[i] = readShape(&d, histories)
	}
	for i, number := range readPacked(&d, len(all), widthFor(len(shapes))) {
		if number >= len(shapes) {
			return nil, ErrMalformed
		}
		p := &all[i]
		*p = shapes[number]
		switch {
		case p.Store.IsZero():
			p.Index = d.uvarint()
		case isExact || p.Scan&step.ScanChanged != 0:
			p.Index += d.uvarint()
			p.Purged = d.uvarint()
		default:
			p.Purged = step.PurgedUnknown
		}
	}
	if !d.done() {
		return nil, ErrMalformed
	}
	return all, nil
}

// readShape returns a position at the lowest stamps of its histories.
func readShape(d *decoder, histories []listedHistory) step.Position {
	p := step.Position{Open: true, Scan: step.ScanSet(d.flags(positionScan)), Era: d.uvarint()}
	source := d.uvarintTo(uint64(len(histories)))
	if source == 0 {
		d.upTo(0) // a strong position has no spares
		return p
	}
	h := &histories[source-1]
	p.Store = h.store
	p.Run = h.run
	p.Index = h.source
	for range d.count(maxSpares, 1) {
		h = &histories[d.uvarintTo(uint64(len(histories)-1))]
		p.Spares = append(p.Spares, step.Spare{Store: h.store, At: step.HistoryPosition{Run: h.run, Stamp: h.spare}})
	}
	return p
}
