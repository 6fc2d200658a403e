package layout

import (
	"encoding/binary"
	"fmt"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/fields"
	"github.com/quoratedb/quorate/quorum/version"
)

// AppendPurgeKey appends the key of an entry of the purge index. Keys sort as step.PurgePos.Compare does.
func AppendPurgeKey(dst []byte, p uint32, at step.PurgePos) []byte {
	dst = AppendHead(dst, p, KindPurge)
	dst = binary.BigEndian.AppendUint64(dst, uint64(at.Bucket))
	dst = binary.BigEndian.AppendUint64(dst, uint64(at.Actor))
	dst = binary.BigEndian.AppendUint64(dst, at.Rank)
	return append(dst, at.Key...)
}

// AppendPurgeRow encodes the value of an entry, which is the context of its record.
func AppendPurgeRow(dst []byte, context version.Vector) []byte {
	from := len(dst)
	dst = BeginSeal(dst)
	for _, dot := range context {
		dst = binary.AppendUvarint(dst, uint64(dot.Actor))
		dst = binary.AppendUvarint(dst, dot.Counter)
	}
	return EndSeal(dst, from)
}

// DecodePurgeRow undoes AppendPurgeRow. Errors: step.ErrCorrupt.
func DecodePurgeRow(b []byte) (context version.Vector, err error) {
	body, err := Unseal(b)
	if err != nil {
		return nil, err
	}
	d := fields.Read(body)
	for d.More() {
		actor := version.Actor(d.Uvarint())
		context = append(context, version.Dot{Actor: actor, Counter: d.Uvarint()})
	}
	if d.Bad() || !context.Valid() {
		return nil, fmt.Errorf("%w: an entry of the purge index has no valid context", step.ErrCorrupt)
	}
	return context, nil
}
