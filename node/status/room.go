package status

import (
	"context"

	"github.com/quoratedb/quorate/hashring"
)

// headroomPart is the part of a store's possible size, a tenth, that moves leave to clients. A node that
// moves had filled to its reserve would reject writes.
const headroomPart = 10

// RoomForMoves returns the bytes that moves may bring to a store of size bytes, if free bytes are left
// above the reserve. The result may be negative.
func RoomForMoves(free, size int64) int64 { return free - max(0, free+size)/headroomPart }

// RoomForPlaces returns how many places fit on each store beyond those it is already receiving, assuming
// places of average size. It leaves out the stores that do not answer.
func (c *Collector) RoomForPlaces(ctx context.Context, st *hashring.State) map[hashring.SID]int64 {
	probes := c.probeAll(ctx, st)
	var liveBytes, places int64
	for sid, p := range probes {
		if p.report != nil {
			liveBytes += p.report.Disk - p.report.Dead
			places += int64(st.Holding(sid).Places)
		}
	}
	placeBytes := max(1, liveBytes/max(1, places))
	coming := placesComing(st)
	room := map[hashring.SID]int64{}
	for sid, p := range probes {
		if p.report != nil && p.report.Room != nil {
			room[sid] = *p.report.Room/placeBytes - coming[sid]
		}
	}
	return room
}

// placesComing counts the places that each store is building or receiving.
func placesComing(st *hashring.State) map[hashring.SID]int64 {
	coming := map[hashring.SID]int64{}
	for p := range st.Partitions {
		for _, sid := range st.Partitions[p].Building {
			coming[sid]++
		}
		if move := st.Partitions[p].Moving; move != nil {
			coming[move.To]++
		}
	}
	return coming
}
