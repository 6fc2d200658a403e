package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
)

// A pack is one row that holds the log entries of one synced write, from any partitions. Entries live for
// seconds. As separate rows each would cost a put and a delete, whereas a pack costs one of each and is
// deleted with its last live entry. The price is shared damage: an unreadable pack could have held any
// partition's entries, so it breaks all logs of the store (D4).

const (
	// packBytes is the size at which a pack is closed. About this much is read to fetch or move one entry.
	packBytes = 64 << 10
	// packedMax is the largest entry (strong.Entry.Size) that is packed. A larger one would save less than
	// 1%, and in its own row it never has to be copied.
	packedMax = 8 << 10
	// packSlack is how far dead bytes may exceed live bytes before packs are compacted. It is small enough
	// for Open to read quickly, and large enough that packs of busy partitions empty by themselves.
	packSlack = 8 << 20
	// movesMax bounds the packs that one write compacts. Each move copies and frees at most packBytes plus
	// one entry.
	movesMax = 4
)

// A pack's row is sealed. It holds the pack number (8 bytes) and then, for each entry, a frame of
// partition and size (4 bytes each) followed by the entry in node/wire's encoding.
const (
	packHead  = 1 + 8
	frameSize = 4 + 4
)

// pack is the in-memory state of a pack.
type pack struct {
	number    uint64
	size      int    // bytes of its entries with their frames
	live      int    // number of live entries
	liveBytes int    // bytes of live entries with their frames
	body      []byte // its row, until that is durable
	cut       bool   // holds an entry cut from a log's tail, so it must be rewritten

	older, newer *pack
}

func beginPack(dst []byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(layout.BeginSeal(dst[:0]), number)
}

func appendFrame(dst []byte, p uint32, size int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, p), uint32(size))
}

// openPack verifies a pack's row and returns it without the checksum. Errors: step.ErrCorrupt.
func openPack(row []byte, number uint64) ([]byte, error) {
	body, err := layout.Unseal(row)
	if err != nil {
		return nil, err
	}
	if len(body) < packHead-1 || binary.BigEndian.Uint64(body) != number {
		return nil, fmt.Errorf("%w: found another row instead of pack %d", step.ErrCorrupt, number)
	}
	return row[:len(row)-4], nil
}

// eachFrame calls each with the partition, offset and size of every entry of an opened pack, in order. It
// stops at step.ErrCorrupt or at the first error from each.
func eachFrame(row []byte, each func(p uint32, at, size int) error) error {
	for at := packHead; at < len(row); {
		if len(row)-at < frameSize {
			return fmt.Errorf("%w: a pack ends within a frame", step.ErrCorrupt)
		}
		p, size := binary.BigEndian.Uint32(row[at:]), binary.BigEndian.Uint32(row[at+4:])
		at += frameSize
		if uint64(size) > uint64(len(row)-at) {
			return fmt.Errorf("%w: an entry of %d bytes in a pack with %d left", step.ErrCorrupt, size, len(row)-at)
		}
		if err := each(p, at, int(size)); err != nil {
			return err
		}
		at += int(size)
	}
	return nil
}

// embeddedValues implements logdb.Options.Embedded for the rows that hold log entries.
func embeddedValues(key, row []byte) (parts []logdb.Part) {
	inEntry := func(_ uint32, entryAt, entrySize int) error {
		wire.EmbeddedValues(row[entryAt:][:entrySize], func(at, size int) {
			parts = append(parts, logdb.Part{At: entryAt + at, Size: size})
		})
		return nil
	}
	switch layout.Kind(key[layout.HeadSize-1]) {
	case layout.KindEntry:
		_ = inEntry(0, 0, len(row)) // it never fails
	case layout.KindPack:
		_ = eachFrame(row[:len(row)-crc32.Size], inEntry) // the pack has just been built
	}
	return parts
}

// appendBegin encodes the value of a metaLog row.
func appendBegin(dst []byte, number uint64) []byte {
	from := len(dst)
	return layout.EndSeal(binary.BigEndian.AppendUint64(layout.BeginSeal(dst), number), from)
}

func decodeBegin(b []byte) (uint64, error) {
	body, err := layout.Unseal(b)
	if err == nil && len(body) != 8 {
		err = fmt.Errorf("%w: a log's start row has %d bytes", step.ErrCorrupt, len(body))
	}
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(body), nil
}
