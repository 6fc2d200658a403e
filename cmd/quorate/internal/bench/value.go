package bench

import (
	"bytes"
	"fmt"
	"strconv"
)

// makeValue returns a value that names its run, key and sequence number. The padding is derived from the
// number, so a reader can detect a corrupt, misplaced or invented value:
//
//	<run> <key> <number> abcdef...

func makeValue(run, key string, seq uint64, size int) []byte {
	b := make([]byte, 0, max(size, len(run)+len(key)+24))
	b = append(b, run...)
	b = append(b, ' ')
	b = append(b, key...)
	b = append(b, ' ')
	b = strconv.AppendUint(b, seq, 10)
	b = append(b, ' ')
	for i := len(b); i < size; i++ {
		b = append(b, 'a'+byte((uint64(i)+seq)%26))
	}
	return b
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
