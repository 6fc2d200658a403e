package core

import (
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// leafRow is what the leaf index has of a record.
type leafRow struct {
	leaf    uint16
	version uint64
}

// loadScrubLeaves returns the leaf rows whose records are wrong.
func (d *disk) loadScrubLeaves(l step.Load, q step.ScrubLeavesQuery) step.Loaded {
	l.MaxRows = 100
	l.MaxBytes = 1 << 20
	out := d.loadLeafRows(l, step.LeafRowsQuery{After: q.After, Leaves: q.Leaves})
	out.Scrub.Walked = uint64(len(out.Rows))
	out.Rows = slices.DeleteFunc(out.Rows, func(r step.Row) bool { return !d.wrong(l.Partition, r) })
	return out
}

func (d *disk) loadLeafRows(l step.Load, q step.LeafRowsQuery) (out step.Loaded) {
	out.Token = l.Token
	var places []antientropy.Pos
	for k, r := range d.leaves {
		at := antientropy.Pos{Leaf: r.leaf, Bucket: k.bucket, Key: []byte(k.key)}
		upto := q.Upto.Compare(antientropy.Pos{}) == 0 || at.Compare(q.Upto) <= 0
		selected := k.partition == l.Partition && (q.Bucket == 0 || q.Bucket == k.bucket)
		if selected && at.Compare(q.After) > 0 && upto && (q.Leaves == nil || slices.Contains(q.Leaves, r.leaf)) {
			places = append(places, at)
		}
	}
	slices.SortFunc(places, antientropy.Pos.Compare)
	size := 0
	for _, at := range places {
		if len(out.Rows) >= l.MaxRows || size > 0 && size >= l.MaxBytes {
			out.More = true
			break
		}
		size += 23 + len(at.Key)
		out.Last = at
		out.Rows = append(out.Rows, step.Row{
			Bucket:  at.Bucket,
			Key:     at.Key,
			Leaf:    at.Leaf,
			Version: d.leaves[rowKey{partition: l.Partition, bucket: at.Bucket, key: string(at.Key)}].version,
		})
	}
	return out
}

func (d *disk) loadObjects(l step.Load, q step.ObjectsQuery) (out step.Loaded) {
	out.Token = l.Token
	size := 0
	for _, k := range q.Keys {
		if len(out.Rows) >= l.MaxRows || size > 0 && size >= l.MaxBytes {
			out.More = true
			break
		}
		if d.warm != nil {
			d.warm[rowKey{partition: l.Partition, bucket: k.Bucket, key: string(k.Key)}] = true
		}
		o, err := d.Record(l.Partition, k.Bucket, k.Key)
		size += o.Size()
		out.Rows = append(out.Rows, step.Row{Bucket: k.Bucket, Key: k.Key, Object: o, Damaged: err != nil})
	}
	return out
}

// wrong reports whether a record is corrupt or not what its leaf row says.
func (d *disk) wrong(p uint32, r step.Row) bool {
	k := rowKey{partition: p, bucket: r.Bucket, key: string(r.Key)}
	return d.corrupt[k] || d.records[k].Hash() != d.leaves[k].version
}

// loadScrubRecords returns the records that are wrong, and counts the others.
func (d *disk) loadScrubRecords(l step.Load, q step.ScrubRecordsQuery) (out step.Loaded) {
	out.Token = l.Token
	var rows []step.Row
	for k, o := range d.records {
		r := step.Row{Bucket: k.bucket, Key: []byte(k.key), Object: o}
		if k.partition == l.Partition && (antientropy.Pos{Bucket: r.Bucket, Key: r.Key}).Compare(q.After) > 0 {
			rows = append(rows, r)
		}
	}
	slices.SortFunc(rows, func(a, b step.Row) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), slices.Compare(a.Key, b.Key))
	})
	for _, r := range rows {
		if out.Scrub.Walked == 100 {
			out.More = true
			break
		}
		out.Scrub.Walked++
		out.Last = antientropy.Pos{Bucket: r.Bucket, Key: r.Key}
		out.Scrub.Bytes += uint64(r.Object.Size())
		name, exists := q.Names[r.Bucket]
		hash := protocol.Hash(name, r.Key)
		corrupt := d.corrupt[rowKey{partition: l.Partition, bucket: r.Bucket, key: string(r.Key)}]
		switch {
		case !exists:
		case corrupt && (q.Values || !d.log.hidesDamage), slices.Contains(q.Leaves, step.LeafOf(hash)) && d.wrong(l.Partition, r):
			out.Rows = append(out.Rows, step.Row{Bucket: r.Bucket, Key: r.Key, Damaged: true})
		default:
			record := step.ScrubbedRecord{Bucket: r.Bucket, Hash: hash, Version: r.Object.Hash(), Totals: step.TotalsOf(r.Key, r.Object)}
			out.Scrub.Records = append(out.Scrub.Records, record)
		}
	}
	return out
}

// diskLog stands for the value log.
type diskLog struct {
	size, checked uint64 // bytes
	// hidesDamage means that the corrupt records have intact summaries, until a whole pass over the log has found them.
	hidesDamage bool
	findings    uint64
}

func (d *disk) loadScrubLog(l step.Load) step.Loaded {
	log := &d.log
	read := min(uint64(l.MaxBytes), log.size-log.checked)
	log.checked += read
	more := log.checked < log.size
	if !more {
		log.checked = 0
	}
	if !more && log.hidesDamage {
		log.hidesDamage = false
		log.findings++
	}
	return step.Loaded{Token: l.Token, More: more, Scrub: step.ScrubSlice{Bytes: read, LogBytes: log.size, Findings: log.findings}}
}
