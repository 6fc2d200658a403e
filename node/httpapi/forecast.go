package httpapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// forecast estimates the remaining moves and their cost. It assumes that all replicas have the average
// size, because a store's disk usage may include replicas it has already handed over.
type forecast struct {
	hashring.Forecast
	r            *hashring.Ring
	building     int   // replicas that are being built
	busiest      int64 // most bytes that one node has to send or receive, builds included
	replicaBytes int64 // bytes per replica
	records      int64 // records per replica
	rate         int64 // lowest bytes per second that any node reported it may use; 0 if unknown
	nodes        []nodeForecast
	manual       bool     // rebalancing waits for "ring apply"
	silent       []string // nodes that hold data but are not serving

	serves      func(hashring.SID) bool
	away        []NodeStatus // see NodeStatus.isAway
	raftStalled bool         // the ring cannot change
	lost        string       // a node's note on records that cannot be repaired, which hold up their partitions
}

// nodeForecast is one node's share of a forecast.
type nodeForecast struct {
	Name       string `json:"name"`
	Zone       string `json:"zone"`
	Places     int    `json:"places"`
	PlacesThen int    `json:"places_then"`
	Receives   int64  `json:"receives_bytes"`
	Sends      int64  `json:"sends_bytes"`
	// FreeAtWorst is the disk space left for moves before the node drops the replicas it hands
	// over. It is nil if the node did not report its free space.
	FreeAtWorst *int64 `json:"room_worst_bytes"`
}

// forecast computes the forecast for s, which may be a hypothetical ring state.
func (a *apiHandler) forecast(s *hashring.State, nodes []NodeStatus) *forecast {
	f := &forecast{r: hashring.NewRing(s), manual: a.b.Self().Manual, serves: Serving(nodes), raftStalled: raftStalled(nodes)}
	freeBySID, disk, keys, places := map[string]*int64{}, int64(0), int64(0), 0
	for i := range nodes {
		n := &nodes[i]
		freeBySID[n.SID] = n.Room
		if n.isAway() {
			f.away = append(f.away, *n)
		}
		if n.Lost != "" {
			f.lost = n.Name + " has " + n.Lost
		}
		if n.Room != nil {
			disk, keys, places = disk+n.Disk-n.Dead, keys+int64(n.Keys), places+n.Partitions
		}
		if n.Rate > 0 && (f.rate == 0 || n.Rate < f.rate) {
			f.rate = n.Rate
		}
	}
	f.replicaBytes, f.records = disk/int64(max(1, places)), keys/int64(max(1, places))
	f.Forecast = hashring.ForecastBalance(s, hashring.Aims{Alive: f.serves, Gone: f.gone}, hashring.Disks{
		Bytes: func(uint32) int64 { return f.replicaBytes },
		Free: func(sid hashring.SID) (int64, bool) {
			if free := freeBySID[sid.String()]; free != nil {
				return *free, true
			}
			return 0, false
		},
	})
	builds := map[hashring.SID]int64{}
	for p := range s.Partitions {
		for _, sid := range s.Partitions[p].Building {
			f.building++
			builds[sid] += f.replicaBytes
		}
	}
	for _, st := range f.Stores {
		f.busiest = max(f.busiest, st.Out, st.In+builds[st.SID])
		if st.Before+st.After > 0 {
			n, _ := f.r.Store(st.SID)
			if st.Before > 0 && !f.serves(st.SID) {
				f.silent = append(f.silent, n.Node)
			}
			f.nodes = append(f.nodes, nodeForecast{n.Node, n.Zone, st.Before, st.After, st.In, st.Out, st.Free})
		}
	}
	slices.SortFunc(f.nodes, func(a, b nodeForecast) int { return cmp.Compare(a.Name, b.Name) })
	return f
}

// gone reports whether the forecast leaves a store out: it does not serve, and it has no places or the cluster has
// begun to rebuild them elsewhere. While lists are too short, though, they wait for any store.
func (f *forecast) gone(sid hashring.SID) bool {
	if f.serves(sid) {
		return false
	}
	short := slices.ContainsFunc(f.r.Partitions, func(p hashring.Partition) bool { return len(p.Replicas) < f.r.Replicas })
	h := f.r.Holding(sid)
	return h.Absent > 0 || h.Places+h.Coming == 0 && !short
}

// duration returns how long the busiest node needs at the current rate, or false if the rate is unknown.
func (f *forecast) duration() (time.Duration, bool) { return f.timeToMove(f.busiest) }

// noRoom describes the first node whose disk cannot take what it is to receive, or returns "".
func (f *forecast) noRoom() string {
	for _, n := range f.nodes {
		if n.Receives > 0 && n.FreeAtWorst != nil && *n.FreeAtWorst < 0 {
			return fmt.Sprintf("moves wait once a disk is full: node %s would get %d bytes and has room for %d", n.Name, n.Receives, max(0, *n.FreeAtWorst+n.Receives))
		}
	}
	return ""
}

// timeToMove returns how long it takes to move the given bytes. The pacer also charges per record, which
// dominates for small records.
func (f *forecast) timeToMove(bytes int64) (time.Duration, bool) {
	if f.rate == 0 {
		return 0, false
	}
	records := float64(bytes) / float64(max(1, f.replicaBytes)) * float64(f.records)
	return time.Duration((float64(bytes) + records*step.RowCost) / float64(f.rate) * float64(time.Second)), true
}

// objection returns why the moves cannot be carried out, or "" if they can.
func (f *forecast) objection(fewerZones bool) string {
	refusals := f.Refusals
	if fewerZones && len(f.FewerZones) > 0 {
		refusals = refusals[:len(refusals)-1]
	}
	if len(refusals) == 0 {
		return ""
	}
	if f.End.Stuck > 0 && len(f.away) > 0 {
		return refusals[0].Detail + "; no replica moves to a node that is down, and these do not serve: " + strings.Join(namesOf(f.away), ", ")
	}
	if why := refusals[0].Detail; len(refusals) > 1 || len(f.FewerZones) == 0 {
		return why
	}
	return refusals[0].Detail + "; set fewer_zones (--fewer-zones) to accept this"
}
