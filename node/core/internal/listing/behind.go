package listing

import (
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// A listing uses the slice of an owner that is behind only if no other is to be had, as after a restart of all
// nodes. It then combines the slices of all such owners. If they are a majority, one of them has each write that
// a majority acknowledged, and the page is complete (E18).

// combineBehind returns one slice in place of those that the partition's owners have sent while behind.
func (o *listOp) combineBehind(replies []*step.ScanReply) *step.ScanReply {
	if o.bucket.Mode == hashring.Strong {
		// Members drop tombstones with their log entries, so slices cannot be joined. But logs are ordered.
		return slices.MaxFunc(replies, func(a, b *step.ScanReply) int { return cmp.Compare(a.Applied, b.Applied) })
	}
	order := func(a, b []byte) int { return step.CompareKeys(a, b, o.req.List.Reverse) }
	out := &step.ScanReply{}
	var rows []step.Row
	for _, m := range replies {
		rows = append(rows, m.Rows...)
		if m.More && (!out.More || order(m.Last, out.Last) < 0) {
			out.Last = m.Last
			out.More = true
		}
	}
	slices.SortStableFunc(rows, func(a, b step.Row) int { return order(a.Key, b.Key) })
	for len(rows) > 0 {
		row := rows[0]
		if out.More && order(row.Key, out.Last) > 0 {
			break // not all slices reach this far
		}
		rows = rows[1:]
		for len(rows) > 0 && order(rows[0].Key, row.Key) == 0 {
			row.Object = version.Join(row.Object, rows[0].Object)
			rows = rows[1:]
		}
		if o.bucket.Conflict == hashring.LWW {
			row.Object, _ = version.ReduceLWW(row.Object)
		}
		if row.Object.IsLive(o.c.Now().Cluster.EarliestMS) {
			out.Rows = append(out.Rows, row)
		}
	}
	return out
}
