package planner

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// Disks supplies the data sizes that a forecast needs.
type Disks struct {
	Bytes func(partition uint32) int64                 // size of one replica
	Free  func(hashring.SID) (bytes int64, known bool) // free space on the store's disk
}

// Forecast describes the ring after all planned changes, assuming that nothing else happens. To preview a
// command such as a drain, apply it to the state and forecast the result.
type Forecast struct {
	Version uint64  `json:"ring_version"`
	Moves   []Shift `json:"moves"` // places that move or are added
	Bytes   int64   `json:"bytes"` // total bytes to copy
	Stores  []StoreForecast
	// FewerZones lists the partitions that will span fewer zones than now.
	FewerZones []uint32 `json:"fewer_zones,omitempty"`
	// Exposed lists the partitions that would then lose their majority with one more store failure. The
	// moves themselves expose no others, because both stores hold a moving place.
	Exposed []uint32 `json:"exposed,omitempty"`
	// End is the plan for the final ring: the places that wait for silent stores or have nowhere to go.
	End Plan `json:"end"`
	// Refusals lists reasons not to proceed. All are ErrNoRoom; the one about zones comes last.
	Refusals []*hashring.Refusal `json:"refusals,omitempty"`
}

// Shift is one place that changes stores. A zero From means that To is appended to the list.
type Shift struct {
	Partition uint32       `json:"partition"`
	From      hashring.SID `json:"from,omitzero"`
	To        hashring.SID `json:"to"`
}

// StoreForecast is the forecast for one store.
type StoreForecast struct {
	SID    hashring.SID `json:"sid"`
	Before int          `json:"places_before"`
	After  int          `json:"places_after"`
	In     int64        `json:"bytes_in"`
	Out    int64        `json:"bytes_out"`
	// Free is the worst-case free disk space: after all incoming data has arrived and before any outgoing
	// data is deleted. It is nil if unknown.
	Free *int64 `json:"bytes_free_least,omitempty"`
}

// Predict repeats Balance, and pretends that its changes finish, until none remain. It does not change s.
func Predict(s *hashring.State, aims Aims, disks Disks) Forecast {
	f := Forecast{Version: s.Version}
	traffic := make(map[hashring.SID]*StoreForecast, len(s.Stores))
	for i := range s.Stores {
		traffic[s.Stores[i].SID] = &StoreForecast{SID: s.Stores[i].SID}
	}
	moved := func(p uint32, from, to hashring.SID) {
		size := disks.Bytes(p)
		f.Moves = append(f.Moves, Shift{p, from, to})
		f.Bytes += size
		traffic[to].In += size
		if !from.IsZero() {
			traffic[from].Out += size
		}
	}
	end := s.AfterDrops()
	for range 4 * hashring.MaxReplicas { // a partition moves one place at a time, and each place once or rarely twice
		f.End = Balance(end, aims)
		shrinking := slices.ContainsFunc(end.Partitions, func(p hashring.Partition) bool { return p.Leaving })
		if f.End.Empty() && f.End.Moving == 0 && !shrinking {
			break
		}
		end = end.AfterMoves(f.End.Changes, f.End.Grow, moved)
	}
	f.compare(s, end, aims)
	before, after := loadsOf(s), loadsOf(end)
	for i := range s.Stores {
		st := traffic[s.Stores[i].SID]
		st.Before, st.After = before[st.SID], after[st.SID]
		if free, known := disks.Free(st.SID); known {
			free -= st.In
			st.Free = &free
		}
		if st.Before+st.After > 0 || s.Stores[i].State != hashring.StoreRetired {
			f.Stores = append(f.Stores, *st)
		}
	}
	f.addRefusals(end)
	return f
}

// loadsOf counts the places of each store.
func loadsOf(s *hashring.State) map[hashring.SID]int {
	loads := make(map[hashring.SID]int, len(s.Stores))
	for p := range s.Partitions {
		for _, sid := range s.Partitions[p].Replicas {
			loads[sid]++
		}
	}
	return loads
}

// compare finds the partitions that lose zones or fault tolerance.
func (f *Forecast) compare(s, end *hashring.State, aims Aims) {
	for p := range end.Partitions {
		if zonesOf(end, p) < zonesOf(s, p) {
			f.FewerZones = append(f.FewerZones, uint32(p))
		}
		part, left := &end.Partitions[p], -1 // assume that one more store fails
		for i, sid := range part.Replicas {
			if end.FullAt(part, i) && (aims.Alive == nil || aims.Alive(sid)) {
				left++
			}
		}
		if left < hashring.Majority(len(part.Replicas)) {
			f.Exposed = append(f.Exposed, uint32(p))
		}
	}
}

// zonesOf counts the zones of a replica list.
func zonesOf(s *hashring.State, p int) int {
	var zones []string
	for _, sid := range s.Partitions[p].Replicas {
		if i, ok := s.StoreIndex(sid); ok && !slices.Contains(zones, s.Stores[i].Zone) {
			zones = append(zones, s.Stores[i].Zone)
		}
	}
	return len(zones)
}

// addRefusals lists the reasons against reaching end.
func (f *Forecast) addRefusals(end *hashring.State) {
	refuse := func(format string, args ...any) {
		f.Refusals = append(f.Refusals, hashring.NoRoom(format, args...))
	}
	if f.End.Stuck > 0 {
		stay := 0
		for i := range end.Stores {
			if end.Stores[i].TakesData() {
				stay++
			}
		}
		refuse("%d places have no store to move to: %d stores remain, and partitions have %d replicas", f.End.Stuck, stay, end.Replicas)
	}
	for i := range f.Stores {
		if st := &f.Stores[i]; st.Free != nil && *st.Free < 0 && st.In > 0 {
			refuse("node %s would get %d bytes and has room for %d", end.NodeName(st.SID), st.In, max(0, *st.Free+st.In))
		}
	}
	if n := len(f.FewerZones); n > 0 {
		refuse("%d partitions would be in fewer zones than now, such as partition %d", n, f.FewerZones[0])
	}
}
