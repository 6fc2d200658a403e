package history

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"time"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/node/store/internal/fields"
)

// A file has the blocks of one checkpoint. Each part ends with its CRC-32C, in 4 bytes, big-endian.
//
//	blocks   their bodies, in the order in which they were begun
//	index    uvarints: format, the file's number, the time of sealing in Unix milliseconds; then for each block its
//	         stream, after, last - after, buckets, and the size of its body. One without a body is a cut from after on
//	trailer  the size of the index, in 4 bytes, without a checksum
const (
	fileFormat  = 1
	trailerSize = 4
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("a file of the history is damaged")
)

// file is the blocks of one checkpoint. Until it is saved it has drafts, and afterwards ends.
type file struct {
	number uint64
	sealed time.Time
	drafts []draft
	ends   []uint32 // by slot, the offset after each block
	size   int64
}

// draft is a block in memory. Without a body, it is a cut of its stream from span.after on.
type draft struct {
	stream streamID
	span
	body []byte
}

// indexed is a line of a file's index.
type indexed struct {
	stream streamID
	span
	isCut bool
}

func nameOf(number uint64) storage.FileDesc {
	return storage.FileDesc{Type: storage.TypeJournal, Num: int64(number)}
}

func appendChecksum(dst, of []byte) []byte {
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(of, castagnoli))
}

// readChecked returns the bytes between two offsets, without the checksum that they end with.
func readChecked(r io.ReaderAt, from, to int64) ([]byte, error) {
	if from < 0 || to-from < crc32.Size {
		return nil, errDamaged
	}
	b := make([]byte, to-from)
	if _, err := io.ReadFull(io.NewSectionReader(r, from, to-from), b); err != nil {
		return nil, err
	}
	body, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(sum) {
		return nil, errDamaged
	}
	return body, nil
}

// layOut returns the ends of a sealed file's blocks, and what follows them in the file.
func (f *file) layOut() (ends []uint32, tail []byte) {
	tail = fields.AppendUvarints(nil, fileFormat, f.number, uint64(f.sealed.UnixMilli()))
	end := 0
	for i := range f.drafts {
		d := &f.drafts[i]
		tail = fields.AppendUvarints(tail, uint64(d.stream), d.after, max(d.last, d.after)-d.after, uint64(d.buckets), uint64(len(d.body)))
		end += len(d.body) + crc32.Size
		ends = append(ends, uint32(end))
	}
	tail = appendChecksum(tail, tail)
	return ends, binary.BigEndian.AppendUint32(tail, uint32(len(tail)))
}

// write makes a sealed file durable.
func (h *History) write(f *file, tail []byte) error {
	w, err := h.dir.Create(nameOf(f.number))
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, entryBlockBytes) // it keeps its first error for Flush
	var sum [crc32.Size]byte
	for i := range f.drafts {
		body := f.drafts[i].body
		_, _ = out.Write(body)
		_, _ = out.Write(appendChecksum(sum[:0], body))
	}
	_, _ = out.Write(tail)
	return errors.Join(out.Flush(), w.Sync(), w.Close(), h.dir.SyncDir())
}

// readIndex reads what a start needs of a file.
func (h *History) readIndex(number uint64) (*file, []indexed, error) {
	r, err := h.dir.Open(nameOf(number))
	if err != nil {
		return nil, nil, err
	}
	defer r.Close()
	size, err := r.Seek(0, io.SeekEnd)
	if err != nil || size < trailerSize || size > math.MaxUint32 {
		return nil, nil, errors.Join(errDamaged, err)
	}
	var trailer [trailerSize]byte
	indexEnd := size - trailerSize
	if _, err := io.ReadFull(io.NewSectionReader(r, indexEnd, trailerSize), trailer[:]); err != nil {
		return nil, nil, err
	}
	index, err := readChecked(r, indexEnd-int64(binary.BigEndian.Uint32(trailer[:])), indexEnd)
	if err != nil {
		return nil, nil, err
	}
	return decodeIndex(index, &file{number: number, size: size})
}

func decodeIndex(index []byte, f *file) (*file, []indexed, error) {
	d := fields.Read(index)
	if d.Uvarint() != fileFormat || d.Uvarint() != f.number {
		return nil, nil, errDamaged
	}
	f.sealed = time.UnixMilli(int64(d.Uvarint()))
	var lines []indexed
	end := uint64(0)
	for d.More() {
		line := indexed{stream: streamID(d.Uvarint())}
		line.after = d.Uvarint()
		line.last = line.after + d.Uvarint()
		line.buckets = bucketSet(d.Uvarint())
		size := d.Uvarint()
		line.isCut = size == 0
		lines = append(lines, line)
		end += size + crc32.Size
		f.ends = append(f.ends, uint32(end))
	}
	if d.Bad() || end > uint64(f.size) {
		return nil, nil, errDamaged
	}
	return f, lines, nil
}

// readBody reads the body of a block between two offsets of a file.
func (h *History) readBody(number uint64, from, to uint32) ([]byte, error) {
	r, err := h.dir.Open(nameOf(number))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return readChecked(r, int64(from), int64(to))
}
