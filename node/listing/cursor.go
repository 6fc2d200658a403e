package listing

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The first byte of an encoded cursor.
const (
	cursorWhole   = 1
	cursorPartial = 2
)

// The sizes of an encoded cursor, in bytes.
const (
	minCursor = 1 + 1 + 1 + crc32.Size
	maxCursor = 1 + binary.MaxVarintLen64 + protocol.MaxKey + crc32.Size
)

// Cursor is the position of a listing between two pages.
type Cursor struct {
	Last    []byte // the last key seen
	Partial bool   // a page so far has lacked a partition
}

// Text encodes the cursor of a list as base64url: its first byte, the bucket's id, the last key and a checksum. The id
// invalidates the cursor if the bucket is deleted and created again.
func (c Cursor) Text(bucket hashring.BucketID, list *step.ListRequest) string {
	b := []byte{cursorWhole}
	if c.Partial {
		b[0] = cursorPartial
	}
	b = binary.AppendUvarint(b, uint64(bucket))
	b = append(b, c.Last...)
	b = binary.BigEndian.AppendUint32(b, checksum(b, list))
	return base64.RawURLEncoding.EncodeToString(b)
}

// checksum is the CRC-32C of a cursor. For a list with an end or in reverse it also covers the direction and the range,
// so that a client that forgets one of them gets an error instead of other keys. The cursor of any other list works
// without its prefix and start.
func checksum(body []byte, list *step.ListRequest) uint32 {
	if list.Ranged() {
		body = fmt.Appendf(slices.Clip(body), "%t %x %x %x", list.Reverse, list.Prefix, list.Start, list.End)
	}
	return protocol.Checksum(body)
}

// ParseCursor undoes Text. It refuses the cursor of another bucket or list.
func ParseCursor(text string, bucket hashring.BucketID, list *step.ListRequest) (Cursor, *render.Fault) {
	invalid := render.Refuse(protocol.InvalidArgument,
		"the cursor is invalid or belongs to another list; repeat the bucket, prefix, start, end and reverse of the first page")
	if base64.RawURLEncoding.DecodedLen(len(text)) > maxCursor {
		return Cursor{}, invalid
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < minCursor {
		return Cursor{}, invalid
	}
	body, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	knownKind := body[0] == cursorWhole || body[0] == cursorPartial
	if !knownKind || checksum(body, list) != binary.BigEndian.Uint32(sum) {
		return Cursor{}, invalid
	}
	id, idBytes := binary.Uvarint(body[1:])
	if idBytes <= 0 || hashring.BucketID(id) != bucket {
		return Cursor{}, invalid
	}
	last := body[1+idBytes:]
	if validate.Key(last) != nil {
		return Cursor{}, invalid
	}
	return Cursor{Last: last, Partial: body[0] == cursorPartial}, nil
}
