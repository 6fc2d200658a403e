package protocol

import (
	"bytes"
	"math/bits"
	"unsafe"

	"github.com/spaolacci/murmur3"
)

// Sizes of the stack buffers in Hash. hashSmall fits nearly every bucket name and key and is cheap to
// zero. hashLarge fits the longest pair that the API allows (63 + 1 + 1,024 bytes), so no request
// allocates.
const (
	hashSmall = 128
	hashLarge = 1152
)

// Hash returns a key's position on the ring: murmur3.Sum64 of bucket, a zero byte, and key. Bucket names
// cannot contain a zero byte, so different pairs have different inputs.
//
// The result is part of the storage format, and golden vectors pin it. Do not use the library's Sum32,
// which crashes under the race detector.
func Hash(bucket string, key []byte) uint64 {
	switch size := len(bucket) + 1 + len(key); {
	case size <= hashSmall:
		var buf [hashSmall]byte
		return murmur3.Sum64(noescape(join(buf[:0], bucket, key)))
	case size <= hashLarge:
		var buf [hashLarge]byte
		return murmur3.Sum64(noescape(join(buf[:0], bucket, key)))
	default:
		return murmur3.Sum64(join(make([]byte, 0, size), bucket, key))
	}
}

func join(b []byte, bucket string, key []byte) []byte {
	b = append(b, bucket...)
	b = append(b, 0)
	return append(b, key...)
}

// noescape hides a slice from escape analysis; the result must not outlive b. Sum64 does not retain its
// argument, but stores it in a struct while it runs, which would cost one heap allocation per request. The
// alternative would be our own murmur3 implementation.
func noescape(b []byte) []byte {
	type header struct {
		data     uintptr
		len, cap int
	}
	h := *(*header)(unsafe.Pointer(&b))
	return *(*[]byte)(unsafe.Pointer(&h))
}

// PartitionOf returns the partition of a hash: the high word of hash * partitions. The arcs are equal to
// within one hash value for any partition count. It returns 0 if there are no partitions.
func PartitionOf(hash uint64, partitions int) uint32 {
	high, _ := bits.Mul64(hash, uint64(partitions))
	return uint32(high)
}

// StripePrefix begins the hidden keys over which a counter is spread (E14c).
const StripePrefix = "\xff\xffstripe"

// Tag returns the bytes between a key's first '{' and the next '}', or nil if there are none (A1). The
// stripes of a counter have no tag, since their purpose is to lie in different partitions.
//
// Like Hash, it is part of the storage format.
func Tag(key []byte) []byte {
	open := bytes.IndexByte(key, '{')
	if open < 0 || bytes.HasPrefix(key, []byte(StripePrefix)) {
		return nil
	}
	rest := key[open+1:]
	if end := bytes.IndexByte(rest, '}'); end > 0 {
		return rest[:end]
	}
	return nil
}

// Placement returns the hash that selects a key's partition: that of its tag if the bucket has tags and the key
// has one, and otherwise that of the key. Keys may share it; what identifies a key is Hash.
func Placement(bucket string, hasTags bool, key []byte) uint64 {
	if !hasTags {
		return Hash(bucket, key)
	}
	if tag := Tag(key); tag != nil {
		return Hash(bucket, tag)
	}
	return Hash(bucket, key)
}
