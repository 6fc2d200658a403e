package protocol

import "encoding/json"

// The files admin_*.go declare the JSON documents of the administration API. The server, the client and the
// command line all use these types. The server refuses null in a request, so optional members are omitted.

// Consistency modes of a bucket.
const (
	ModeEventual = "eventual"
	ModeStrong   = "strong"
)

// The ways in which an eventual bucket merges concurrent writes.
const (
	ConflictSiblings = "siblings" // keep all values, and let the client decide
	ConflictLWW      = "lww"      // keep the value with the greatest timestamp
)

// Bucket describes a bucket. It is the response of GET, POST and PATCH below /v1/buckets.
type Bucket struct {
	Name     string `json:"name"`
	Mode     string `json:"mode"`               // ModeEventual or ModeStrong
	Conflict string `json:"conflict"`           // ConflictSiblings or ConflictLWW
	N        int    `json:"n"`                  // owners of each key
	R        int    `json:"r"`                  // replicas that a read needs; 0 means a majority of the current owners
	W        int    `json:"w"`                  // replicas that a write needs; 0 likewise
	Sloppy   bool   `json:"sloppy"`             // fallbacks count towards a quorum
	TTLMS    int64  `json:"ttl_ms"`             // default lifetime of a value; 0 means no expiry
	CacheMS  int64  `json:"cache_ms,omitempty"` // how old a cached read of a hot key may be; 0 means no cache
	Tags     bool   `json:"tags,omitempty"`     // the part of a key in braces places it
	// Resizing counts the partitions in which the bucket does not have N owners yet.
	Resizing int `json:"resizing,omitempty"`
	// Restore is set if a backup was, or is being, restored into the bucket.
	Restore BucketRestore `json:"restore,omitzero"`
}

// BucketRestore describes the newest restore into a bucket.
type BucketRestore struct {
	Source      string `json:"source"`          // the backup and its bucket
	Incarnation uint64 `json:"incarnation"`     // identifies the restore; in microseconds, and never decreases
	Merge       bool   `json:"merge,omitempty"` // deleted keys are restored too
	Left        uint32 `json:"left"`            // partitions of the backup that are not restored yet
	// Reached has, for the first few of those, how many of their records are restored already.
	Reached [4]uint64 `json:"reached,omitzero"`
}

// BucketList is the response of GET /v1/buckets.
type BucketList struct {
	Buckets []Bucket `json:"buckets"` // sorted by name
}

// BucketSettings is the body of POST /v1/buckets and PATCH /v1/buckets/{name}. A nil member keeps its default
// or its current value. The members mean what they mean in Bucket. Name, Mode, Conflict and Tags are fixed
// at creation.
type BucketSettings struct {
	Name     *string         `json:"name,omitempty"`
	Mode     *string         `json:"mode,omitempty"`
	Conflict *string         `json:"conflict,omitempty"`
	N        *int            `json:"n,omitempty"`
	R        *int            `json:"r,omitempty"`
	W        *int            `json:"w,omitempty"`
	Sloppy   *bool           `json:"sloppy,omitempty"`
	TTLMS    *int64          `json:"ttl_ms,omitempty"`
	CacheMS  *int64          `json:"cache_ms,omitempty"`
	Tags     *bool           `json:"tags,omitempty"`
	Restore  *BucketRestore  `json:"restore,omitempty"`
	Limits   json.RawMessage `json:"limits,omitempty"` // reserved; the server refuses it
}
