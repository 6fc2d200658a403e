package antientropy

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/version"
)

// Leaves is the number of leaves of a tree, and of the leaf index on disk.
const Leaves = 4096

// LeafOf returns the leaf for a placement hash. It uses the low bits, since placement uses the high ones.
func LeafOf(hash uint64) uint16 { return uint16(hash % Leaves) }

// EntryHash returns a key's contribution to its leaf's sum, from its bucket, placement hash and version
// hash (Object.Hash). An absent key has version 0 and contributes 0.
//
// Sums are modulo 2^64. Each mixing step is a bijection, so leaves that differ in a single key always have
// different sums. Leaves that differ in several keys collide with probability 2^-64, and key counts are
// compared too. Unlike xor, a sum exposes a row that is counted twice. 128 bits would double the memory
// and help only against an attacker who can choose actors, which are random.
func EntryHash(b hashring.BucketID, hash, versionHash uint64) uint64 {
	if versionHash == 0 {
		return 0
	}
	return mix(mix(mix(uint64(b)+0x9e3779b97f4a7c15)+hash) ^ versionHash)
}

// mix is the finaliser of murmur3.
func mix(x uint64) uint64 {
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}

// Row is one key of a partition: a leaf row, an object to ship, or both.
type Row struct {
	Bucket hashring.BucketID
	Key    []byte
	Hash   uint64 // placement hash of bucket name and key; not sent, the receiver computes it
	// Version is Object.Hash(); 0: the key is absent.
	Version uint64
	Object  *version.Object
	// Damaged means that the record exists but cannot be trusted (D4). An exchange does not ship it,
	// repair it or treat it as absent. Version is 0 and Object is nil.
	Damaged bool
}

// Pos is a position in the leaf index, which is ordered by leaf, bucket and key. The zero Pos precedes all
// rows.
type Pos struct {
	Leaf   uint16
	Bucket hashring.BucketID
	Key    []byte
}

// End follows all rows.
var End = Pos{Leaf: Leaves}

// Pos returns the row's position.
func (r *Row) Pos() Pos { return Pos{LeafOf(r.Hash), r.Bucket, r.Key} }

// Compare orders positions as the leaf index does.
func (p Pos) Compare(o Pos) int {
	return cmp.Or(cmp.Compare(p.Leaf, o.Leaf), cmp.Compare(p.Bucket, o.Bucket), bytes.Compare(p.Key, o.Key))
}

func (p Pos) String() string {
	if p.Leaf >= Leaves {
		return "end"
	}
	return fmt.Sprintf("%d/%d/%q", p.Leaf, p.Bucket, p.Key)
}

// Fixed bytes per row, as docs/BENCHMARKS.md counts them: encoded key and value, ignoring block overhead
// and compression.
const (
	leafRowBytes = 4 + 1 + 2 + 8 + 8 // partition, kind, leaf, bucket; version hash
	recordBytes  = 4 + 1 + 8         // partition, kind, bucket
)

// LeafRowSize returns the approximate size of the row's entry in the leaf index.
func (r *Row) LeafRowSize() uint64 { return leafRowBytes + uint64(len(r.Key)) }

// RecordSize returns the approximate size of the row's record.
func (r *Row) RecordSize() uint64 {
	if r.Object == nil {
		return 0
	}
	return recordBytes + uint64(len(r.Key)) + uint64(r.Object.Size())
}
