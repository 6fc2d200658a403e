package hashring

import "slices"

// Disks supplies the data sizes that a forecast needs.
type Disks struct {
	Bytes func(partition uint32) int64        // size of one replica
	Free  func(SID) (bytes int64, known bool) // free space on the store's disk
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
	Refusals []*Refusal `json:"refusals,omitempty"`
}

// Shift is one place that changes stores. A zero From means that To is appended to the list.
type Shift struct {
	Partition uint32 `json:"partition"`
	From      SID    `json:"from,omitzero"`
	To        SID    `json:"to"`
}

// StoreForecast is the forecast for one store.
type StoreForecast struct {
	SID    SID   `json:"sid"`
	Before int   `json:"places_before"`
	After  int   `json:"places_after"`
	In     int64 `json:"bytes_in"`
	Out    int64 `json:"bytes_out"`
	// Free is the worst-case free disk space: after all incoming data has arrived and before any outgoing
	// data is deleted. It is nil if unknown.
	Free *int64 `json:"bytes_free_least,omitempty"`
}

// ForecastBalance simulates PlanBalance until no changes remain.
func ForecastBalance(s *State, aims Aims, disks Disks) Forecast {
	f := Forecast{Version: s.Version}
	traffic := make(map[SID]*StoreForecast, len(s.Stores))
	for i := range s.Stores {
		traffic[s.Stores[i].SID] = &StoreForecast{SID: s.Stores[i].SID}
	}
	moved := func(p uint32, from, to SID) {
		size := disks.Bytes(p)
		f.Moves = append(f.Moves, Shift{p, from, to})
		f.Bytes += size
		traffic[to].In += size
		if !from.IsZero() {
			traffic[from].Out += size
		}
	}
	end := s.dropped()
	for range 4 * MaxReplicas { // a partition moves one place at a time, and each place once or rarely twice
		f.End = PlanBalance(end, aims)
		if f.End.Empty() && f.End.Moving == 0 && !slices.ContainsFunc(end.Partitions, func(p Partition) bool { return p.Leaving }) {
			break
		}
		end = end.after(&f.End, moved)
	}
	f.compare(s, end, aims)
	before, after := s.loads(), end.loads()
	for i := range s.Stores {
		st := traffic[s.Stores[i].SID]
		st.Before, st.After = before[st.SID], after[st.SID]
		if free, known := disks.Free(st.SID); known {
			free -= st.In
			st.Free = &free
		}
		if st.Before+st.After > 0 || s.Stores[i].State != StoreRetired {
			f.Stores = append(f.Stores, *st)
		}
	}
	f.refuse(end)
	return f
}

// dropped returns the state after stores have dropped the partitions they left, which makes them eligible
// for those partitions again. It treats a bucket resize as finished.
func (s *State) dropped() *State {
	next := *s
	next.Resizing = 0
	next.editPartitions()
	for p := range next.Partitions {
		next.Partitions[p].Left, next.Partitions[p].Resize = nil, Resize{}
	}
	return &next
}

// after returns the state once the plan and all current moves and fills have finished. It calls moved for
// each place that gets a new store.
func (s *State) after(plan *Plan, moved func(p uint32, from, to SID)) *State {
	next := *s
	next.editPartitions()
	give := func(p uint32, from, to SID) {
		next.Partitions[p].Moving = nil
		next.Partitions[p].give(from, to)
		moved(p, from, to)
	}
	for _, c := range plan.Changes {
		switch part := &next.Partitions[c.Partition]; c.Kind {
		case PlaceAbort:
			part.Moving = nil
		case PlaceStay:
			part.Leaving = false
		case PlaceLeave:
			part.Replicas = withoutSID(part.Replicas, c.From)
		default:
			give(c.Partition, c.From, c.To)
		}
	}
	for _, pl := range plan.Grow {
		part := &next.Partitions[pl.Partition]
		part.Replicas = append(slices.Clone(part.Replicas), pl.SID)
		moved(pl.Partition, SID{}, pl.SID)
	}
	for p := range next.Partitions {
		part := &next.Partitions[p]
		if m := part.Moving; m != nil {
			give(uint32(p), m.From, m.To)
		}
		if part.Leaving {
			part.Replicas, part.Leaving = part.Replicas[:len(part.Replicas)-1], false
		}
		part.Building, part.Session = nil, 0
	}
	next.shorten()
	return &next
}

// loads counts the places of each store.
func (s *State) loads() map[SID]int {
	loads := make(map[SID]int, len(s.Stores))
	for p := range s.Partitions {
		for _, sid := range s.Partitions[p].Replicas {
			loads[sid]++
		}
	}
	return loads
}

// compare finds the partitions that lose zones or fault tolerance.
func (f *Forecast) compare(s, end *State, aims Aims) {
	for p := range end.Partitions {
		if end.zonesOf(p) < s.zonesOf(p) {
			f.FewerZones = append(f.FewerZones, uint32(p))
		}
		part, left := &end.Partitions[p], -1 // assume that one more store fails
		for i, sid := range part.Replicas {
			if end.full(part, i) && (aims.Alive == nil || aims.Alive(sid)) {
				left++
			}
		}
		if left < Majority(len(part.Replicas)) {
			f.Exposed = append(f.Exposed, uint32(p))
		}
	}
}

func (s *State) zonesOf(p int) int {
	var zones []string
	for _, sid := range s.Partitions[p].Replicas {
		if i, ok := s.find(sid); ok && !slices.Contains(zones, s.Stores[i].Zone) {
			zones = append(zones, s.Stores[i].Zone)
		}
	}
	return len(zones)
}

func (f *Forecast) refuse(end *State) {
	no := func(format string, args ...any) { f.Refusals = append(f.Refusals, refuse(ErrNoRoom, format, args...)) }
	if f.End.Stuck > 0 {
		stay := 0
		for i := range end.Stores {
			if end.Stores[i].takesData() {
				stay++
			}
		}
		no("%d places have no store to move to: %d stores remain, and partitions have %d replicas", f.End.Stuck, stay, end.Replicas)
	}
	for i := range f.Stores {
		if st := &f.Stores[i]; st.Free != nil && *st.Free < 0 && st.In > 0 {
			no("node %s would get %d bytes and has room for %d", end.nodeName(st.SID), st.In, max(0, *st.Free+st.In))
		}
	}
	if n := len(f.FewerZones); n > 0 {
		no("%d partitions would be in fewer zones than now, such as partition %d", n, f.FewerZones[0])
	}
}
