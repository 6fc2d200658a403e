package httpapi

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/api"
	"github.com/quoratedb/quorate/node/core"
)

const cursorVersion = 1

// cursorText encodes a list position as base64url: version, bucket id, last key seen, CRC-32C. The id
// invalidates the cursor if the bucket is deleted and re-created.
func cursorText(id hashring.BucketID, last []byte) string {
	b := binary.AppendUvarint([]byte{cursorVersion}, uint64(id))
	b = append(b, last...)
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, api.Checksum(b)))
}

// parseCursor returns the last key seen.
func parseCursor(text string, id hashring.BucketID) ([]byte, *api.Fault) {
	const most = 1 + binary.MaxVarintLen64 + core.MaxKey + 4
	bad := api.Refuse(api.InvalidArgument, "the cursor is invalid or belongs to another bucket")
	if base64.RawURLEncoding.DecodedLen(len(text)) > most {
		return nil, bad
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 1+1+1+4 || b[0] != cursorVersion {
		return nil, bad
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	of, n := binary.Uvarint(body[1:])
	if api.Checksum(body) != sum || n <= 0 || hashring.BucketID(of) != id {
		return nil, bad
	}
	last := body[1+n:]
	if api.CheckKey(last) != nil {
		return nil, bad
	}
	return last, nil
}
