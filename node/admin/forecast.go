package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// forecast estimates the remaining moves and their cost. It assumes that all replicas have the average size, because
// a store's disk usage may include replicas that it has already handed over.
type forecast struct {
	planner.Forecast
	ring   *hashring.Ring
	survey *Survey
	manual bool // rebalancing waits for "quorate ring apply"

	// From the survey.
	serves         func(hashring.SID) bool
	away           []protocol.NodeStatus // see isAway
	raftStalled    bool                  // the ring cannot change
	damage         string                // a note on records that cannot be repaired, which hold up their partitions
	replicaBytes   int64                 // of the average replica
	replicaRecords int64                 // likewise
	rateBytes      int64                 // per second: the lowest that any node may use; 0 if unknown

	// From the moves.
	building     int                    // replicas that are being built
	busiestBytes int64                  // the most that one node has to send or receive, builds included
	nodes        []protocol.PlannedNode // those with replicas, before or after
	notServing   []string               // names of nodes that have replicas and do not serve them
}

// forecast looks ahead from a ring state, which may be one that does not exist yet.
func (s *surveyor) forecast(state *hashring.State, survey *Survey) *forecast {
	f := &forecast{
		ring:        hashring.NewRing(state),
		survey:      survey,
		manual:      s.manual,
		serves:      survey.storesWhere(isServing),
		raftStalled: survey.raftStalls(nil),
	}
	f.readSurvey()
	aims := planner.Aims{Alive: f.serves, Gone: f.gone}
	disks := planner.Disks{Bytes: func(uint32) int64 { return f.replicaBytes }, Free: f.roomOf}
	f.Forecast = planner.Predict(state, aims, disks)
	f.shareOutMoves()
	return f
}

func (f *forecast) readSurvey() {
	var bytes, records, replicas int64
	for i := range f.survey.Nodes {
		node := &f.survey.Nodes[i]
		if isAway(node) {
			f.away = append(f.away, *node)
		}
		if damage := f.survey.Damage[node.SID]; damage != "" {
			f.damage = node.Name + " has " + damage
		}
		if node.RoomBytes != nil { // it has reported on its disk
			bytes += node.DiskBytes - node.DeadBytes
			records += int64(node.Keys)
			replicas += int64(node.Partitions)
		}
		if node.RateBytes > 0 && (f.rateBytes == 0 || node.RateBytes < f.rateBytes) {
			f.rateBytes = node.RateBytes
		}
	}
	f.replicaBytes = bytes / max(1, replicas)
	f.replicaRecords = records / max(1, replicas)
}

// shareOutMoves works out what the moves and builds mean for each node.
func (f *forecast) shareOutMoves() {
	buildBytes := map[hashring.SID]int64{}
	for p := range f.ring.Partitions {
		for _, sid := range f.ring.Partitions[p].Building {
			f.building++
			buildBytes[sid] += f.replicaBytes
		}
	}
	for _, traffic := range f.Stores {
		f.busiestBytes = max(f.busiestBytes, traffic.Out, traffic.In+buildBytes[traffic.SID])
		if traffic.Before == 0 && traffic.After == 0 {
			continue
		}
		store, _ := f.ring.Store(traffic.SID)
		if traffic.Before > 0 && !f.serves(traffic.SID) {
			f.notServing = append(f.notServing, store.Node)
		}
		f.nodes = append(f.nodes, protocol.PlannedNode{
			Name:           store.Node,
			Zone:           store.Zone,
			Places:         traffic.Before,
			PlacesThen:     traffic.After,
			ReceivesBytes:  traffic.In,
			SendsBytes:     traffic.Out,
			RoomWorstBytes: traffic.Free,
		})
	}
	slices.SortFunc(f.nodes, func(a, b protocol.PlannedNode) int { return cmp.Compare(a.Name, b.Name) })
}

// roomOf returns the disk space that moves may use at a store.
func (f *forecast) roomOf(sid hashring.SID) (bytes int64, known bool) {
	node := f.survey.node(sid)
	if node == nil || node.RoomBytes == nil {
		return 0, false
	}
	return *node.RoomBytes, true
}

// gone reports whether the forecast leaves a store out: it does not serve, and it has no places or the cluster has
// begun to rebuild them elsewhere. While replica lists are too short, though, they wait for any store.
func (f *forecast) gone(sid hashring.SID) bool {
	if f.serves(sid) {
		return false
	}
	holding := f.ring.Holding(sid)
	if holding.Absent > 0 {
		return true
	}
	listsAreShort := slices.ContainsFunc(f.ring.Partitions, func(partition hashring.Partition) bool {
		return len(partition.Replicas) < f.ring.Replicas
	})
	return holding.Places == 0 && holding.Coming == 0 && !listsAreShort
}

// millisecondsFor returns how long one node needs to move the given bytes, or nil if the rate is unknown. The pacer
// also charges for each record, which dominates for small records.
func (f *forecast) millisecondsFor(bytes int64) *int64 {
	if f.rateBytes == 0 {
		return nil
	}
	replicas := float64(bytes) / float64(max(1, f.replicaBytes))
	cost := float64(bytes) + replicas*float64(f.replicaRecords)*step.WriteCost
	duration := time.Duration(cost / float64(f.rateBytes) * float64(time.Second))
	return new(duration.Milliseconds())
}

// noRoom describes the first node whose disk cannot take what it is to receive, or returns "".
func (f *forecast) noRoom() string {
	for _, node := range f.nodes {
		overfills := node.RoomWorstBytes != nil && *node.RoomWorstBytes < 0
		if node.ReceivesBytes > 0 && overfills {
			room := max(0, *node.RoomWorstBytes+node.ReceivesBytes)
			return fmt.Sprintf("moves wait once a disk is full: node %s would get %d bytes and has room for %d",
				node.Name, node.ReceivesBytes, room)
		}
	}
	return ""
}

// objection returns why the moves cannot be carried out, or "" if they can.
func (f *forecast) objection(acceptFewerZones bool) string {
	refusals := f.Refusals
	losesZones := len(f.FewerZones) > 0
	if losesZones && acceptFewerZones {
		refusals = refusals[:len(refusals)-1] // the refusal about zones comes last
	}
	if len(refusals) == 0 {
		return ""
	}
	why := refusals[0].Detail
	switch {
	case f.End.Stuck > 0 && len(f.away) > 0:
		return why + "; no replica moves to a node that is down, and these do not serve: " + strings.Join(namesOf(f.away), ", ")
	case losesZones && len(refusals) == 1:
		return why + "; set fewer_zones (--fewer-zones) to accept this"
	}
	return why
}
