package watcher

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/protocol"
)

const cursorVersion = 2

// The sizes of an encoded cursor's parts, in bytes.
const (
	headBytes    = 1 + 4 + 8 // version, cluster, bucket
	historyBytes = 8
	// positionBytes keeps the text under 4,000 characters, where the positions can be made to fit.
	positionBytes = 2970
)

// Cursor is where a watch stands.
type Cursor struct {
	Cluster   uint32 // see ClusterTag
	Bucket    hashring.BucketID
	Positions []step.Position // by partition
	History   uint64          // see step.Changes.History
}

// ClusterTag tells a cluster from the one that it was restored from, which may have used the same bucket ids.
func ClusterTag(id hashring.ClusterID) uint32 { return protocol.Checksum(id[:]) }

// Text encodes the cursor as base64url: a version, its fields, and a CRC-32C that also covers the watch's bucket name and
// prefix.
func (c Cursor) Text(bucket string, prefix []byte) string {
	b := []byte{cursorVersion}
	b = binary.BigEndian.AppendUint32(b, c.Cluster)
	b = binary.BigEndian.AppendUint64(b, uint64(c.Bucket))
	b = wire.AppendPositions(b, c.Positions, positionBytes)
	b = binary.BigEndian.AppendUint64(b, c.History)
	b = binary.BigEndian.AppendUint32(b, checksum(b, bucket, prefix))
	return base64.RawURLEncoding.EncodeToString(b)
}

func checksum(body []byte, bucket string, prefix []byte) uint32 {
	return protocol.Checksum(slices.Concat(body, []byte(bucket+"/"), prefix))
}

// ParseCursor undoes Text. It refuses the cursor of another bucket name or prefix.
func ParseCursor(text, bucket string, prefix []byte) (Cursor, *render.Fault) {
	invalid := render.Refuse(protocol.InvalidArgument, "the cursor is invalid, or belongs to a watch of another bucket or prefix")
	b, err := base64.RawURLEncoding.Strict().DecodeString(strings.TrimRight(text, "="))
	if err != nil || len(b) <= headBytes+historyBytes+crc32.Size || b[0] != cursorVersion {
		return Cursor{}, invalid
	}
	body, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	if checksum(body, bucket, prefix) != binary.BigEndian.Uint32(sum) {
		return Cursor{}, invalid
	}
	historyAt := len(body) - historyBytes
	positions, err := wire.DecodePositions(body[headBytes:historyAt])
	if err != nil {
		return Cursor{}, invalid
	}
	return Cursor{
		Cluster:   binary.BigEndian.Uint32(body[1:]),
		Bucket:    hashring.BucketID(binary.BigEndian.Uint64(body[5:])),
		Positions: positions,
		History:   binary.BigEndian.Uint64(body[historyAt:]),
	}, nil
}
