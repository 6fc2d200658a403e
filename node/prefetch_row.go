package node

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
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
func (p *prefetcher) rowOf(e *core.Event) (rowRef, bool) {
	switch m := e.Message; {
	case e.Request != nil:
		return p.rowOfRequest(e.Request)
	case m == nil:
	case m.Kind == core.MsgForward:
		return p.rowOfRequest(m.Request)
	case m.Kind == core.MsgWrite, m.Kind == core.MsgRead && !m.Fallback:
		return rowRef{partition: m.Partition, bucket: m.Bucket, key: m.Key, summary: m.Kind == core.MsgWrite || m.Unless != 0, local: true}, true
	}
	return rowRef{}, false
}

func (p *prefetcher) rowOfRequest(r *core.Request) (rowRef, bool) {
	if p.ring == nil || r.Op == core.OpList || r.Op == core.OpScan || r.Op == core.OpWatch {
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
		row.summary = r.Op == core.OpPut && r.Restore == nil || r.Op == core.OpDelete && r.HasContext
		row.local = p.ring.Owns(part, p.ring.N(b, part), p.self)
	case r.Level == core.LevelQuorum, r.Level == core.LevelReplica, r.Level == core.LevelStale:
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
