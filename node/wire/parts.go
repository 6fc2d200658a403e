package wire

import (
	"encoding/binary"
	"github.com/quoratedb/quorate/node/step"
)

// minShared is the smallest value that is worth a part of its own.
const minShared = 16 << 10

// MessageParts returns the bytes of AppendMessage in parts, none of them empty. Large values
// are not copied: each is a part, so all peers are sent the same memory. The parts keep no
// other reference to m, and values never change.
func MessageParts(m step.Message) [][]byte {
	var sp splitter
	return sp.finish(sp.appendMessage(nil, m))
}

// PartsSize returns the number of bytes in parts.
func PartsSize(parts [][]byte) (n int) {
	for _, p := range parts {
		n += len(p)
	}
	return n
}

// splitter collects the finished parts of an encoding; dst in its methods is the open part.
type splitter struct{ parts [][]byte }

// unsplit is the nil splitter, which copies every value into dst.
var unsplit *splitter

// appendValue is appendBytes for a client's value.
func (sp *splitter) appendValue(dst, value []byte) []byte {
	return sp.appendRaw(binary.AppendUvarint(dst, uint64(len(value))), value)
}

func (sp *splitter) appendRaw(dst, value []byte) []byte {
	if sp == nil || len(value) < minShared {
		return append(dst, value...)
	}
	sp.parts = append(sp.finish(dst), value)
	return dst[len(dst):]
}

func (sp *splitter) finish(dst []byte) [][]byte {
	if len(dst) == 0 {
		return sp.parts
	}
	return append(sp.parts, dst)
}
