package node

import (
	"context"
	"math"
	"strconv"

	"github.com/quoratedb/quorate/hashring"
)

// headroomPart is the part of a store's possible size, a tenth, that moves leave to clients. A node that
// moves had filled to its reserve would reject writes.
const headroomPart = 10

// roomForMoves returns the bytes that moves may bring to a store of the given size, if free bytes are left
// above the reserve.
func roomForMoves(free, size int64) int64 { return free - max(0, free+size)/headroomPart }

// roomForPlaces returns how many places fit on each store beyond those it is already receiving, assuming
// places of average size. It leaves out the stores that do not answer.
func (n *Node) roomForPlaces(ctx context.Context, st *hashring.State) map[hashring.SID]int64 {
	room, disk, places := map[hashring.SID]int64{}, int64(0), 0
	seen := n.probeAll(ctx, st)
	for sid, s := range seen {
		if s.report != nil {
			disk, places = disk+s.report.Disk-s.report.Dead, places+st.Holding(sid).Places
		}
	}
	place := max(1, disk/int64(max(1, places)))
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
		if s.report != nil && s.report.Room != nil {
			room[sid] = *s.report.Room/place - coming[sid]
		}
	}
	return room
}

// hundredths converts the already validated --capacity to hundredths. The default capacity becomes 0.
func hundredths(capacity string) uint32 {
	v, err := strconv.ParseFloat(capacity, 64)
	if err != nil || v == 1 {
		return 0
	}
	return uint32(math.Round(v * 100))
}
