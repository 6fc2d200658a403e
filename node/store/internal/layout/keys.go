// Package layout defines the rows of a store: their keys, the encoding of their values, and which of them stay in the log.
package layout

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Kind is the type of a row. The values are stored on disk.
type Kind byte

const (
	KindRecord       Kind = 1  // bucket, key -> object
	KindLeaf         Kind = 2  // leaf, bucket, key -> version hash (D5)
	KindHint         Kind = 3  // target, bucket, key -> generation, object (E3)
	KindCounters     Kind = 4  // -> counters
	KindPurge        Kind = 5  // bucket, slot, key -> context; the purge index (E5b)
	KindEntry        Kind = 6  // index -> strong log entry outside a pack
	KindHard         Kind = 7  // -> a strong partition's hard state
	_                Kind = 8  // move checkpoint
	_                Kind = 9  // purge clock and quarantine markers (E6)
	KindValue        Kind = 10 // generation, bucket, key -> value of strong mode
	KindDone         Kind = 11 // generation, stamp, nonce -> completion record of strong mode
	KindPack         Kind = 12 // number -> log entries of any partitions
	KindExpiry       Kind = 13 // generation, expiry, bucket, key -> nothing; one for each KindValue with an expiry (Y4)
	KindTally        Kind = 14 // partition, bucket -> step.Tally, as of some KindTallyChanges row
	KindMeta         Kind = 15
	KindTallyChanges Kind = 18 // number -> what one commit has added to any tallies
)

// NoPartition is the partition number of store-wide rows; see Kind.storeWide.
const NoPartition = math.MaxUint32

// storeWide reports whether rows of this kind have the partition NoPartition.
func (k Kind) storeWide() bool {
	return k == KindMeta || k == KindPack || k == KindTally || k == KindTallyChanges
}

// Rows of KindMeta, by the byte after the kind.
const (
	MetaOwner = 'o' // sid and boot count, to compare with the identity file
	MetaHLC   = 'h' // shard, two bytes -> durable bound of its clock (E9)
	MetaLog   = 'l' // partition, four bytes -> the first pack that may hold its live entries
	MetaScrub = 's' // -> how far the scrub has checked the value log, and its suspect segments
	MetaTally = 't' // -> the number of the first KindTallyChanges row
	MetaRing  = 'r' // -> the last full ring state; version, eight bytes -> the change to that version
)

// AppendHead appends the prefix of every key: partition (4 bytes) and kind (1). Numbers are big-endian, so
// each partition, and each bucket within it, is a contiguous range.
func AppendHead(dst []byte, p uint32, k Kind) []byte {
	return append(binary.BigEndian.AppendUint32(dst, p), byte(k))
}

// AppendBucketKey appends the end of every key that names a client's key: the bucket id (8 bytes) and that key.
func AppendBucketKey(dst []byte, b hashring.BucketID, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(b)), key...)
}

// AppendRecordKey appends the key of a KindRecord row.
func AppendRecordKey(dst []byte, p uint32, b hashring.BucketID, key []byte) []byte {
	return AppendBucketKey(AppendHead(dst, p, KindRecord), b, key)
}

// AppendLeafKey appends the key of a KindLeaf row.
func AppendLeafKey(dst []byte, p uint32, leaf uint16, b hashring.BucketID, key []byte) []byte {
	return AppendBucketKey(binary.BigEndian.AppendUint16(AppendHead(dst, p, KindLeaf), leaf), b, key)
}

// AppendHintKey appends the key of a KindHint row. The target comes first, so a returning store scans only its own hints.
func AppendHintKey(dst []byte, p uint32, target hashring.SID, b hashring.BucketID, key []byte) []byte {
	return AppendBucketKey(append(AppendHead(dst, p, KindHint), target[:]...), b, key)
}

// AppendCountersKey appends the key of a partition's KindCounters row.
func AppendCountersKey(dst []byte, p uint32) []byte { return AppendHead(dst, p, KindCounters) }

// AppendEntryKey appends the key of a KindEntry row.
func AppendEntryKey(dst []byte, p uint32, index uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendHead(dst, p, KindEntry), index)
}

// AppendHardKey appends the key of a partition's KindHard row.
func AppendHardKey(dst []byte, p uint32) []byte { return AppendHead(dst, p, KindHard) }

// AppendGeneration appends the key prefix of a generation's values or completion records.
func AppendGeneration(dst []byte, p uint32, k Kind, generation uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendHead(dst, p, k), generation)
}

// AppendValueKey appends the key of a KindValue row.
func AppendValueKey(dst []byte, p uint32, generation uint64, b hashring.BucketID, key []byte) []byte {
	return AppendBucketKey(AppendGeneration(dst, p, KindValue, generation), b, key)
}

// AppendDoneKey puts the timestamp first, so that expired records form a range.
func AppendDoneKey(dst []byte, p uint32, generation uint64, id strong.RequestID) []byte {
	dst = binary.BigEndian.AppendUint64(AppendGeneration(dst, p, KindDone, generation), uint64(id.StampMS))
	return append(dst, id.Nonce[:]...)
}

// AppendExpiryKey appends the key of a KindExpiry row; expiryMS is in Unix milliseconds.
func AppendExpiryKey(dst []byte, p uint32, generation uint64, expiryMS int64, b hashring.BucketID, key []byte) []byte {
	return AppendBucketKey(binary.BigEndian.AppendUint64(AppendGeneration(dst, p, KindExpiry, generation), uint64(expiryMS)), b, key)
}

// AppendMetaKey appends the key of a KindMeta row; what is one of the Meta constants.
func AppendMetaKey(dst []byte, what byte, rest ...byte) []byte {
	return append(append(AppendHead(dst, NoPartition, KindMeta), what), rest...)
}

// AppendMetaLogKey appends the key of a partition's MetaLog row.
func AppendMetaLogKey(dst []byte, p uint32) []byte {
	return binary.BigEndian.AppendUint32(AppendMetaKey(dst, MetaLog), p)
}

// AppendHLCKey appends the key of a shard's MetaHLC row.
func AppendHLCKey(dst []byte, shard int) []byte {
	return AppendMetaKey(dst, MetaHLC, byte(shard>>8), byte(shard))
}

// AppendPackKey orders packs as they were written.
func AppendPackKey(dst []byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendHead(dst, NoPartition, KindPack), number)
}

// AppendTallyKey appends the key of a KindTally row. These rows lie together, since a start reads them all.
func AppendTallyKey(dst []byte, p uint32, b hashring.BucketID) []byte {
	return AppendBucketKey(binary.BigEndian.AppendUint32(AppendHead(dst, NoPartition, KindTally), p), b, nil)
}

// DecodeTallyKey reads what AppendTallyKey wrote. Errors: ErrKey.
func DecodeTallyKey(key []byte) (p uint32, b hashring.BucketID, err error) {
	if len(key) != HeadSize+4+8 {
		return 0, 0, ErrKey
	}
	return binary.BigEndian.Uint32(key[HeadSize:]), hashring.BucketID(binary.BigEndian.Uint64(key[HeadSize+4:])), nil
}

// AppendTallyChangesKey orders KindTallyChanges rows as they were written.
func AppendTallyChangesKey(dst []byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendHead(dst, NoPartition, KindTallyChanges), number)
}

// Key is a decoded key; which fields are set depends on the kind.
type Key struct {
	Partition uint32
	Kind      Kind
	Leaf      uint16       // KindLeaf
	Target    hashring.SID // KindHint
	Bucket    hashring.BucketID
	Slot      step.PurgeSlot // KindPurge
	Key       []byte         // aliases the decoded bytes
	Meta      []byte         // KindMeta, KindTally: all that follows the kind

	Index      uint64           // KindEntry; the number of a KindPack or KindTallyChanges
	Generation uint64           // KindValue, KindDone, KindExpiry
	ExpiryMS   int64            // KindExpiry
	ID         strong.RequestID // KindDone
}

// ErrKey reports a key that this program does not write.
var ErrKey = errors.New("not a key of this store")

// HeadSize is the size of what AppendHead appends.
const HeadSize = 4 + 1

// DecodeKey reads what the append functions wrote.
func DecodeKey(b []byte) (k Key, err error) {
	if len(b) < HeadSize {
		return k, ErrKey
	}
	k.Partition, k.Kind = binary.BigEndian.Uint32(b), Kind(b[4])
	rest := b[HeadSize:]
	if k.Kind.storeWide() != (k.Partition == NoPartition) {
		return Key{}, ErrKey
	}
	switch k.Kind {
	case KindMeta, KindTally:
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
	case KindEntry, KindPack, KindTallyChanges:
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
	case KindPurge:
		if len(rest) < 8+8+8 {
			return Key{}, ErrKey
		}
		k.Bucket = hashring.BucketID(binary.BigEndian.Uint64(rest))
		k.Slot.Actor = version.Actor(binary.BigEndian.Uint64(rest[8:]))
		k.Slot.Rank = binary.BigEndian.Uint64(rest[16:])
		k.Key = rest[24:]
		return k, nil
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

// Upper returns the smallest key above all keys with the prefix, or nil if there is none.
func Upper(prefix []byte) []byte {
	out := append([]byte(nil), prefix...)
	for i := len(out) - 1; i >= 0; i-- {
		out[i]++
		if out[i] != 0 {
			return out[:i+1]
		}
	}
	return nil
}
