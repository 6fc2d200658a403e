package httpapi

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// The first byte of a cursor.
const (
	cursorWhole   = 1
	cursorPartial = 2 // since hashring.FeatureExpiry
)

// listCursor is the position of a listing between two pages.
type listCursor struct {
	last    []byte // the last key seen
	partial bool   // a page so far has lacked a partition
}

// text encodes the cursor as base64url: its first byte, the bucket id, the last key and a checksum. The id
// invalidates the cursor if the bucket is deleted and re-created.
func (c listCursor) text(id hashring.BucketID, of *step.ListRequest) string {
	b := []byte{cursorWhole}
	if c.partial {
		b[0] = cursorPartial
	}
	b = append(binary.AppendUvarint(b, uint64(id)), c.last...)
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, cursorSum(b, of)))
}

// cursorSum is the CRC-32C of a cursor. For a list with an end or in reverse it also covers the direction and
// the range, so that a client that forgets one of them gets an error instead of other keys. The cursor of any
// other list has always worked without its prefix and start.
func cursorSum(body []byte, of *step.ListRequest) uint32 {
	if of.Ranged() {
		body = fmt.Appendf(slices.Clip(body), "%t %x %x %x", of.Reverse, of.Prefix, of.Start, of.End)
	}
	return protocol.Checksum(body)
}

// parseCursor undoes text.
func parseCursor(text string, id hashring.BucketID, of *step.ListRequest) (listCursor, *render.Fault) {
	const most = 1 + binary.MaxVarintLen64 + protocol.MaxKey + 4
	bad := render.Refuse(protocol.InvalidArgument, "the cursor is invalid or belongs to another list; repeat the bucket, prefix, start, end and reverse of the first page")
	if base64.RawURLEncoding.DecodedLen(len(text)) > most {
		return listCursor{}, bad
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 1+1+1+4 || b[0] != cursorWhole && b[0] != cursorPartial {
		return listCursor{}, bad
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	bucket, n := binary.Uvarint(body[1:])
	if cursorSum(body, of) != sum || n <= 0 || hashring.BucketID(bucket) != id || render.CheckKey(body[1+n:]) != nil {
		return listCursor{}, bad
	}
	return listCursor{last: body[1+n:], partial: b[0] == cursorPartial}, nil
}
