package snapshot

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Source describes a cluster to a backup or a restore.
type Source struct {
	Cluster    hashring.ClusterID `json:"cluster"`
	Partitions int                `json:"partitions"`
	Replicas   int                `json:"replicas"` // the highest n of a bucket
	Owners     int                `json:"owners"`   // the highest r or w that can be met: fewer in a small cluster
	Buckets    []Bucket           `json:"buckets"`  // sorted by name
}

// Bucket is a bucket's identity and settings, which have the names of /v1/buckets.
type Bucket struct {
	ID       hashring.BucketID `json:"id,omitempty"`
	Name     string            `json:"name"`
	Mode     hashring.Mode     `json:"mode"`
	Conflict hashring.Conflict `json:"conflict,omitempty"`
	N        int               `json:"n"`
	R        int               `json:"r"`
	W        int               `json:"w"`
	Sloppy   bool              `json:"sloppy"`
	TTLMS    int64             `json:"ttl_ms"`
	CacheMS  int64             `json:"cache_ms"`
	Tags     bool              `json:"tags,omitempty"`
	Restore  hashring.Restore  `json:"restore,omitzero"`
}

// SourceOf describes a cluster that has its first ring.
func SourceOf(ring *hashring.Ring) Source {
	source := Source{
		Cluster:    ring.Cluster,
		Partitions: len(ring.Partitions),
		Replicas:   ring.Replicas,
		Owners:     ring.Replicas,
		Buckets:    []Bucket{},
	}
	for p := range ring.Partitions {
		source.Owners = min(source.Owners, len(ring.Partitions[p].Replicas))
	}
	for _, name := range slices.Sorted(maps.Keys(ring.Buckets)) {
		source.Buckets = append(source.Buckets, BucketOf(new(ring.Buckets[name])))
	}
	return source
}

// BucketOf converts a bucket of the ring.
func BucketOf(b *hashring.Bucket) Bucket {
	return Bucket{
		ID:       b.ID,
		Name:     b.Name,
		Mode:     b.Mode,
		Conflict: b.Conflict,
		N:        b.N,
		R:        b.R,
		W:        b.W,
		Sloppy:   b.Sloppy,
		TTLMS:    b.TTL.Milliseconds(),
		CacheMS:  b.Cache.Milliseconds(),
		Tags:     b.Tags,
		Restore:  b.Restore,
	}
}

// Call names a call on one bucket. It is the last element of its route.
type Call string

const (
	// Scan reads a slice of a partition; see step.ScanRequest and step.Slice. The Records of its request are the Keys.
	Scan Call = "scan"
	// Read reads the one key in Records from a majority, whatever its partition.
	Read Call = "read"
	// Restore writes the first of Records, which must be in key order; see step.RestoreBatch.
	Restore Call = "restore"
)

// Limits of a Message.
const (
	MaxRecords = step.MaxSliceKeys // in each of its lists
	MaxMessage = 32 << 20          // bytes
)

// Message is the request or the response of a Call.
type Message struct {
	Bucket      hashring.BucketID `json:"bucket_id,omitempty"`   // requests: a name may be reused
	Incarnation uint64            `json:"incarnation,omitempty"` // of a Restore
	Restored    int               `json:"restored,omitempty"`    // its response: how many of the first Records; at least one

	// The request of a Scan.
	Partition uint32   `json:"partition,omitempty"`
	MaxBytes  int      `json:"max_bytes,omitempty"`
	After     []byte   `json:"after,omitempty"`
	Limit     int      `json:"limit,omitempty"`
	Changes   bool     `json:"changes,omitempty"`
	Since     step.Cut `json:"since,omitzero"`
	Known     []uint64 `json:"-"`

	// Its response.
	Missing []uint32  `json:"missing,omitempty"`
	End     []byte    `json:"end,omitempty"`
	More    bool      `json:"more,omitempty"`
	Walked  int       `json:"walked,omitempty"`
	Live    step.Live `json:"live,omitzero"`
	Cut     step.Cut  `json:"cut,omitzero"`
	Applied uint64    `json:"applied,omitempty"`
	Log     []Record  `json:"-"`

	Bookmarks []step.Bookmark `json:"bookmarks,omitempty"`
	Records   []Record        `json:"-"`
}

// maxBookmarks is more than a read quorum of any partition.
const maxBookmarks = 64

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode returns m as a line of JSON, then Known, Records and Log, each after its length, and the CRC-32C of
// all that.
func (m *Message) Encode() []byte {
	b, _ := json.Marshal(m) // it has only numbers and bytes
	b = binary.AppendUvarint(append(b, '\n'), uint64(len(m.Known)))
	for _, f := range m.Known {
		b = binary.BigEndian.AppendUint64(b, f)
	}
	for _, list := range [][]Record{m.Records, m.Log} {
		b = binary.AppendUvarint(b, uint64(len(list)))
		for i := range list {
			b = AppendRecord(b, &list[i])
		}
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// Decode is the inverse of Encode. The records alias b. The error is ErrMalformed.
func Decode(b []byte) (*Message, error) {
	n := len(b) - crc32.Size
	if n < 0 || crc32.Checksum(b[:n], castagnoli) != binary.BigEndian.Uint32(b[n:]) {
		return nil, ErrMalformed
	}
	line, rest, _ := bytes.Cut(b[:n], []byte{'\n'})
	m := &Message{}
	if json.Unmarshal(line, m) != nil {
		return nil, ErrMalformed
	}
	badLimit := m.Limit < 0 || m.Limit > MaxRecords || m.MaxBytes < 0 || m.MaxBytes > MaxMessage
	if badLimit || len(m.After) > protocol.MaxKey || len(m.Bookmarks) > maxBookmarks {
		return nil, ErrMalformed
	}
	d := decoder{b: rest}
	for range d.uvarint(MaxRecords) {
		m.Known = append(m.Known, d.fixed64())
	}
	for _, list := range []*[]Record{&m.Records, &m.Log} {
		for range d.uvarint(MaxRecords) {
			*list = append(*list, d.record())
		}
	}
	if d.err != nil || len(d.b) > 0 {
		return nil, ErrMalformed
	}
	return m, nil
}
