package step

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
)

// Fingerprint returns a hash of the row's key, version and content, which is never 0. The checksums of the values
// stand for their bytes, so a brief row has the same fingerprint.
//
// A version names one write (S16, E1), but a backup that wrongly trusted one would lose data without a sign, so it
// does not rely on that alone. Backups store fingerprints: a change here makes the next one copy every key.
func (r *Row) Fingerprint() uint64 {
	var space [256]byte
	b := binary.AppendUvarint(space[:0], hashring.Hash("", r.Key))
	if v := r.Strong; v != nil {
		b = binary.AppendUvarint(b, v.Version.Incarnation)
		b = binary.AppendUvarint(b, v.Version.Epoch)
		b = binary.AppendUvarint(b, v.Version.Index)
		b = appendContent(b, v.Sum, v.ContentType, v.ExpiryMS)
	}
	if o := r.Object; o != nil {
		b = binary.AppendUvarint(b, o.Hash())
		for i := range o.Siblings {
			s := &o.Siblings[i]
			b = appendContent(b, s.Sum, s.ContentType, s.ExpiryMS)
			b = binary.AppendVarint(b, s.Counter.Sum().Low)
		}
	}
	return max(1, hashring.Hash("", b))
}

func appendContent(b []byte, checksum uint32, contentType string, expiryMS int64) []byte {
	b = binary.BigEndian.AppendUint32(b, checksum)
	b = binary.AppendVarint(b, expiryMS)
	b = binary.AppendUvarint(b, uint64(len(contentType)))
	return append(b, contentType...)
}
