package bench

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strconv"
)

// makeValue returns a value that names its run, key and sequence number. The padding is derived from
// those, so a reader can detect a corrupt, misplaced or invented value. It is pseudo-random, or a node would
// compress it and store a fraction of the size that was asked for.
//
//	<run> <key> <number> <padding>
func makeValue(run, key string, seq uint64, size int) []byte {
	b := make([]byte, 0, max(size, len(run)+len(key)+24)+8)
	b = append(b, run...)
	b = append(b, ' ')
	b = append(b, key...)
	b = append(b, ' ')
	b = strconv.AppendUint(b, seq, 10)
	b = append(b, ' ')
	size = max(size, len(b))
	padding := rand.NewPCG(seq, uint64(crc32.ChecksumIEEE(b)))
	for len(b) < size {
		b = binary.LittleEndian.AppendUint64(b, padding.Uint64())
	}
	return b[:size]
}

// readValue returns the sequence number in a value, or an error if this run did not write the value to
// this key.
func readValue(run, key string, size int, value []byte) (uint64, error) {
	rest, ok := bytes.CutPrefix(value, []byte(run+" "+key+" "))
	if !ok {
		return 0, fmt.Errorf("not written by this run to this key: %q", clip(value))
	}
	digits, _, ok := bytes.Cut(rest, []byte{' '})
	if !ok {
		return 0, fmt.Errorf("truncated: %q", clip(value))
	}
	seq, err := strconv.ParseUint(string(digits), 10, 64)
	if err != nil || !bytes.Equal(value, makeValue(run, key, seq, size)) {
		return 0, fmt.Errorf("damaged: %q", clip(value))
	}
	return seq, nil
}

func clip(b []byte) []byte {
	const shown = 60
	return b[:min(len(b), shown)]
}
