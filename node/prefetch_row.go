package node

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// rowRef is the row that an event names: a record, or a value of a strong bucket.
type rowRef struct {
	partition  uint32
	bucket     hashring.BucketID
	key        []byte
	summary    bool // the record's summary will probably suffice
	strong     bool
	generation uint64
	// local predicts that the core will read the row from this store. A wrong guess only costs time.
	local bool
}

// rowOf returns the row that e names, if any. Messages between strong replicas name
// none here: they must keep their order.
func (p *prefetcher) rowOf(e step.Event) (rowRef, bool) {
	switch e := e.(type) {
	case *step.Request:
		return p.rowOfRequest(e)
	case *step.Forward:
		return p.rowOfRequest(e.Request)
	case *step.Write:
		return rowRef{partition: e.Partition, bucket: e.Bucket, key: e.Key, summary: true, local: true}, true
	case *step.Read:
		if !e.Fallback {
			return rowRef{partition: e.Partition, bucket: e.Bucket, key: e.Key, summary: e.KnownVersion != 0, local: true}, true
		}
	}
	return rowRef{}, false
}

func (p *prefetcher) rowOfRequest(r *step.Request) (rowRef, bool) {
	manyKeys := r.Op == protocol.OpList || r.Op == protocol.OpScan || r.Op == protocol.OpWatch || r.Op == protocol.OpRestore
	if p.ring == nil || manyKeys {
		return rowRef{}, false
	}
	b, ok := p.ring.Bucket(r.Bucket)
	if !ok {
		return rowRef{}, false
	}
	part := p.ring.PartitionOf(b.Placement(r.Key))
	row := rowRef{partition: part, bucket: b.ID, key: r.Key, strong: b.Mode == hashring.Strong, generation: p.engine.generations[part]}
	switch {
	case !row.strong:
		plainPut := r.Op == protocol.OpPut && r.Restore == nil
		deleteWithContext := r.Op == protocol.OpDelete && r.HasContext
		row.summary = plainPut || deleteWithContext
		row.local = p.ring.Owns(part, p.ring.N(b, part), p.self)
	case r.Level == protocol.LevelQuorum, r.Level == protocol.LevelReplica, r.Level == protocol.LevelStale:
		row.local = slices.Contains(p.ring.StrongMembers(part), p.self)
	default:
		row.local = p.ring.StrongPrimary(part) == p.self
	}
	return row, true
}

func (r *rowRef) cached(s backing) bool {
	if r.strong {
		return s.StrongValueCached(r.partition, r.generation, r.bucket, r.key)
	}
	return s.RecordCached(r.partition, r.bucket, r.key, r.summary)
}

// read brings the row into memory and returns its size.
func (r *rowRef) read(s backing) int {
	if r.strong {
		v, _ := s.StrongValue(r.partition, r.generation, r.bucket, r.key)
		return v.Size()
	}
	if r.summary {
		o, _ := s.Summary(r.partition, r.bucket, r.key)
		return bytesRead(o)
	}
	o, _ := s.Record(r.partition, r.bucket, r.key)
	return o.Size()
}
