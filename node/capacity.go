package node

import (
	"context"
	"math"
	"strconv"

	"github.com/quoratedb/quorate/hashring"
)

// fullDisks returns the stores that lack space for one more place beyond those they are already receiving,
// assuming places of average size. A store that does not answer is not considered full.
func (n *Node) fullDisks(ctx context.Context, st *hashring.State) map[hashring.SID]bool {
	full, disk, places := map[hashring.SID]bool{}, int64(0), 0
	seen := n.probeAll(ctx, st)
	for sid, s := range seen {
		if s.report != nil {
			disk, places = disk+s.report.Disk-s.report.Dead, places+st.Holding(sid).Places
		}
	}
	place := disk / int64(max(1, places))
	coming := map[hashring.SID]int64{}
	for p := range st.Partitions {
		for _, sid := range st.Partitions[p].Building {
			coming[sid]++
		}
		if m := st.Partitions[p].Moving; m != nil {
			coming[m.To]++
		}
	}
	for sid, s := range seen {
		if s.report != nil && s.report.Room != nil && *s.report.Room <= place*(coming[sid]+1) {
			full[sid] = true
		}
	}
	return full
}

// hundredths converts the already validated --capacity to hundredths. The default capacity becomes 0.
func hundredths(capacity string) uint32 {
	v, err := strconv.ParseFloat(capacity, 64)
	if err != nil || v == 1 {
		return 0
	}
	return uint32(math.Round(v * 100))
}
