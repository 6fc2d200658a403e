package hashring

import "github.com/quoratedb/quorate/protocol"

// Placement returns the hash that selects a key's partition in b.
func (b *Bucket) Placement(key []byte) uint64 { return protocol.Placement(b.Name, b.Tags, key) }

// Locate returns the partition of a key. It takes a bucket that it does not know for one without tags.
func (r *Ring) Locate(bucket string, key []byte) uint32 {
	if protocol.Tag(key) != nil { // most keys need no lookup
		if b, ok := r.Bucket(bucket); ok {
			return r.PartitionOf(b.Placement(key))
		}
	}
	return r.PartitionOf(protocol.Hash(bucket, key))
}
