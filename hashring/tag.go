package hashring

import "bytes"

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

// Placement returns the hash that selects a key's partition in b: that of its tag if b has tags and the key
// has one, and otherwise that of the key. Keys may share it; what identifies a key is Hash.
func (b *Bucket) Placement(key []byte) uint64 {
	if b.Tags {
		if tag := Tag(key); tag != nil {
			key = tag
		}
	}
	return Hash(b.Name, key)
}

// Locate returns the partition of a key. It takes a bucket that it does not know for one without tags.
func (r *Ring) Locate(bucket string, key []byte) uint32 {
	if Tag(key) != nil { // most keys need no lookup
		if b, ok := r.Bucket(bucket); ok {
			return r.PartitionOf(b.Placement(key))
		}
	}
	return r.PartitionOf(Hash(bucket, key))
}
