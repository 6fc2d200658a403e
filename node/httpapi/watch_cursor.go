package httpapi

import (
	"encoding/base64"
	"encoding/binary"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/protocol"
)

const watchCursorVersion = 1

// watchCursor is where a watch stands. Its text is base64url of: version, cluster, bucket id, positions, history, and a
// CRC-32C that also covers the bucket's name and the prefix.
type watchCursor struct {
	cluster uint32 // see clusterTag
	bucket  hashring.BucketID
	at      []step.Position
	history uint64 // see step.Changes.History
}

// clusterTag tells a cluster from the one that it was restored from, which may have used the same bucket ids.
func clusterTag(id hashring.ClusterID) uint32 { return protocol.Checksum(id[:]) }

func watchSum(body []byte, bucket string, prefix []byte) uint32 {
	return protocol.Checksum(slices.Concat(body, []byte(bucket+"/"), prefix))
}

func (c watchCursor) text(bucket string, prefix []byte) string {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32([]byte{watchCursorVersion}, c.cluster), uint64(c.bucket))
	b = wire.AppendPositions(b, c.at)
	b = binary.BigEndian.AppendUint64(b, c.history)
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, watchSum(b, bucket, prefix)))
}

func parseWatchCursor(text, bucket string, prefix []byte) (watchCursor, *render.Fault) {
	const head = 1 + 4 + 8
	if b, ok := base64Bytes(text); ok && len(b) > head+8+4 && b[0] == watchCursorVersion {
		body := b[:len(b)-4]
		history := body[len(body)-8:]
		at, err := wire.DecodePositions(body[head : len(body)-8])
		if err == nil && watchSum(body, bucket, prefix) == binary.BigEndian.Uint32(b[len(body):]) {
			return watchCursor{binary.BigEndian.Uint32(b[1:]), hashring.BucketID(binary.BigEndian.Uint64(b[5:])), at, binary.BigEndian.Uint64(history)}, nil
		}
	}
	return watchCursor{}, render.Refuse(protocol.InvalidArgument, "the cursor is invalid, or belongs to a watch of another bucket or prefix")
}
