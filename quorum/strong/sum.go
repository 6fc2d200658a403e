package strong

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
)

// SumOf returns a key's contribution to the partition's sum (D5), which is 0 unless the value is live. The
// data is represented by its checksum. Sums are sent and stored, so changing this function requires a new
// feature level.
func SumOf(b hashring.BucketID, key []byte, v *Value) uint64 {
	if !v.Live() {
		return 0
	}
	h := mix(uint64(b), uint64(len(key)))
	for ; len(key) >= 8; key = key[8:] {
		h = mix(h, binary.LittleEndian.Uint64(key))
	}
	var rest [8]byte
	copy(rest[:], key)
	h = mix(h, binary.LittleEndian.Uint64(rest[:]))
	h = mix(h, v.Version.Incarnation)
	h = mix(h, v.Version.Epoch)
	h = mix(h, v.Version.Index)
	if v.ExpiryMS != 0 {
		h = mix(h, uint64(v.ExpiryMS))
	}
	return mix(h, uint64(v.Sum)<<32|uint64(v.DataSize()))
}

// mix folds one word into a hash. Every input bit affects every output bit.
func mix(h, word uint64) uint64 {
	h = (h ^ word) * 0x9e3779b97f4a7c15
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	return h ^ h>>29
}
