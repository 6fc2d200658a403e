package store

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Kind is the type of a row. The values are stored on disk.
type Kind byte

const (
	KindRecord   Kind = 1  // bucket, key -> object
	KindLeaf     Kind = 2  // leaf, bucket, key -> version hash (D5)
	KindHint     Kind = 3  // target, bucket, key -> generation, object (E3)
	KindCounters Kind = 4  // -> counters
	_            Kind = 5  // tombstone index (E5)
	KindEntry    Kind = 6  // index -> strong log entry outside a pack
	KindHard     Kind = 7  // -> a strong partition's hard state
	_            Kind = 8  // move checkpoint
	_            Kind = 9  // purge clock and quarantine markers (E6)
	KindValue    Kind = 10 // generation, bucket, key -> value of strong mode
	KindDone     Kind = 11 // generation, stamp, nonce -> completion record of strong mode
	KindPack     Kind = 12 // number -> log entries of any partitions
	KindExpiry   Kind = 13 // generation, expiry, bucket, key -> nothing; one for each KindValue with an expiry (Y4)
	KindMeta     Kind = 15
)

// NoPartition is the partition number of store-wide rows: KindPack and KindMeta.
const NoPartition = math.MaxUint32

// Rows of KindMeta, by the byte after the kind.
const (
	metaOwner = 'o' // sid and boot count, to compare with the identity file
	metaHLC   = 'h' // shard, two bytes -> durable bound of its clock (E9)
	metaLog   = 'l' // partition, four bytes -> the first pack that may hold its live entries
	metaRing  = 'r' // -> the last full ring state; version, eight bytes -> the change to that version
)

// appendHead appends the prefix of every key: partition (4 bytes) and kind (1). Numbers are big-endian, so
// each partition, and each bucket within it, is a contiguous range. Hint keys continue with the target, so
// a returning store scans only its own hints.

func appendHead(dst []byte, p uint32, k Kind) []byte {
	return append(binary.BigEndian.AppendUint32(dst, p), byte(k))
}

func appendBucketKey(dst []byte, b hashring.BucketID, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(b)), key...)
}

func appendRecordKey(dst []byte, p uint32, b hashring.BucketID, key []byte) []byte {
	return appendBucketKey(appendHead(dst, p, KindRecord), b, key)
}

func appendLeafKey(dst []byte, p uint32, leaf uint16, b hashring.BucketID, key []byte) []byte {
	return appendBucketKey(binary.BigEndian.AppendUint16(appendHead(dst, p, KindLeaf), leaf), b, key)
}

func appendHintKey(dst []byte, p uint32, target hashring.SID, b hashring.BucketID, key []byte) []byte {
	return appendBucketKey(append(appendHead(dst, p, KindHint), target[:]...), b, key)
}

func appendCountersKey(dst []byte, p uint32) []byte { return appendHead(dst, p, KindCounters) }

func appendEntryKey(dst []byte, p uint32, index uint64) []byte {
	return binary.BigEndian.AppendUint64(appendHead(dst, p, KindEntry), index)
}

func appendHardKey(dst []byte, p uint32) []byte { return appendHead(dst, p, KindHard) }

// appendGeneration appends the key prefix of a generation's values or completion records.
func appendGeneration(dst []byte, p uint32, k Kind, generation uint64) []byte {
	return binary.BigEndian.AppendUint64(appendHead(dst, p, k), generation)
}

func appendValueKey(dst []byte, p uint32, generation uint64, b hashring.BucketID, key []byte) []byte {
	return appendBucketKey(appendGeneration(dst, p, KindValue, generation), b, key)
}

// appendDoneKey puts the timestamp first, so that expired records form a range.
func appendDoneKey(dst []byte, p uint32, generation uint64, id strong.RequestID) []byte {
	dst = binary.BigEndian.AppendUint64(appendGeneration(dst, p, KindDone, generation), uint64(id.StampMS))
	return append(dst, id.Nonce[:]...)
}

func appendExpiryKey(dst []byte, p uint32, generation uint64, expiryMS int64, b hashring.BucketID, key []byte) []byte {
	return appendBucketKey(binary.BigEndian.AppendUint64(appendGeneration(dst, p, KindExpiry, generation), uint64(expiryMS)), b, key)
}

func appendMetaKey(dst []byte, what byte, rest ...byte) []byte {
	return append(append(appendHead(dst, NoPartition, KindMeta), what), rest...)
}

func appendMetaLogKey(dst []byte, p uint32) []byte {
	return binary.BigEndian.AppendUint32(appendMetaKey(dst, metaLog), p)
}

// appendPackKey orders packs as they were written.
func appendPackKey(dst []byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(appendHead(dst, NoPartition, KindPack), number)
}

// Key is a decoded key; which fields are set depends on the kind.
type Key struct {
	Partition uint32
	Kind      Kind
	Leaf      uint16       // KindLeaf
	Target    hashring.SID // KindHint
	Bucket    hashring.BucketID
	Key       []byte // aliases the decoded bytes
	Meta      []byte // KindMeta

	Index      uint64           // KindEntry; the number of a KindPack
	Generation uint64           // KindValue, KindDone, KindExpiry
	ExpiryMS   int64            // KindExpiry
	ID         strong.RequestID // KindDone
}

// ErrKey reports a key that this program does not write.
var ErrKey = errors.New("not a key of this store")

const headSize = 4 + 1

// DecodeKey reads what the append functions wrote.
func DecodeKey(b []byte) (k Key, err error) {
	if len(b) < headSize {
		return k, ErrKey
	}
	k.Partition, k.Kind = binary.BigEndian.Uint32(b), Kind(b[4])
	rest := b[headSize:]
	if (k.Kind == KindMeta || k.Kind == KindPack) != (k.Partition == NoPartition) {
		return Key{}, ErrKey
	}
	switch k.Kind {
	case KindMeta:
		k.Meta = rest
		return k, nil
	case KindCounters, KindHard:
		if len(rest) != 0 {
			return Key{}, ErrKey
		}
		return k, nil
	case KindLeaf:
		if len(rest) < 2 {
			return Key{}, ErrKey
		}
		k.Leaf, rest = binary.BigEndian.Uint16(rest), rest[2:]
	case KindHint:
		rest = rest[copy(k.Target[:], rest):]
	case KindEntry, KindPack:
		if len(rest) != 8 {
			return Key{}, ErrKey
		}
		k.Index = binary.BigEndian.Uint64(rest)
		return k, nil
	case KindDone:
		if len(rest) != 8+8+len(k.ID.Nonce) {
			return Key{}, ErrKey
		}
		k.Generation, k.ID.StampMS = binary.BigEndian.Uint64(rest), int64(binary.BigEndian.Uint64(rest[8:]))
		copy(k.ID.Nonce[:], rest[16:])
		return k, nil
	case KindValue:
		if len(rest) < 8 {
			return Key{}, ErrKey
		}
		k.Generation, rest = binary.BigEndian.Uint64(rest), rest[8:]
	case KindExpiry:
		if len(rest) < 16 {
			return Key{}, ErrKey
		}
		k.Generation = binary.BigEndian.Uint64(rest)
		k.ExpiryMS = int64(binary.BigEndian.Uint64(rest[8:]))
		rest = rest[16:]
	case KindRecord:
	default:
		return Key{}, ErrKey
	}
	if len(rest) < 8 {
		return Key{}, ErrKey
	}
	k.Bucket, k.Key = hashring.BucketID(binary.BigEndian.Uint64(rest)), rest[8:]
	return k, nil
}

// upper returns the smallest key above all keys with the prefix, or nil if there is none.
func upper(prefix []byte) []byte {
	out := append([]byte(nil), prefix...)
	for i := len(out) - 1; i >= 0; i-- {
		out[i]++
		if out[i] != 0 {
			return out[:i+1]
		}
	}
	return nil
}
