package httpapi

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
)

// forecast is what is left to do until the replica lists are as they should be, with what it
// costs. Every replica counts as large as all are on average: what a store has on its disk may
// be of replicas that it has given away.
type forecast struct {
	hashring.Forecast
	r        *hashring.Ring
	building int   // replicas that are being built
	place    int64 // bytes of one replica
	records  int64 // of one replica
	rate     int64 // bytes a second that a node may use, the least of those that answered; 0: not known
	nodes    []nodeForecast
	manual   bool // an even load waits for "ring apply"
	silent   int  // nodes with data that do not serve
}

// nodeForecast is one node's part in it.
type nodeForecast struct {
	Name       string `json:"name"`
	Zone       string `json:"zone"`
	Places     int    `json:"places"`
	PlacesThen int    `json:"places_then"`
	Receives   int64  `json:"receives_bytes"`
	Sends      int64  `json:"sends_bytes"`
	// RoomAtWorst is the disk space beyond the reserve before the node has dropped anything
	// that it gives away; nil: it did not say what it has.
	RoomAtWorst *int64 `json:"room_worst_bytes"`
}

// forecast looks ahead from the ring s, which may be another one than what is.
func (a *api) forecast(s *hashring.State, nodes []NodeStatus) *forecast {
	f := &forecast{r: hashring.NewRing(s), manual: a.b.Self().Manual}
	rooms, disk, keys, places := map[string]*int64{}, int64(0), int64(0), 0
	for i := range nodes {
		n := &nodes[i]
		rooms[n.SID] = n.Room
		if n.Room != nil {
			disk, keys, places = disk+n.Disk-n.Dead, keys+int64(n.Keys), places+n.Partitions
		}
		if n.Rate > 0 && (f.rate == 0 || n.Rate < f.rate) {
			f.rate = n.Rate
		}
	}
	f.place, f.records = disk/int64(max(1, places)), keys/int64(max(1, places))
	alive := Serving(nodes)
	f.Forecast = hashring.ForecastBalance(s, hashring.Aims{Alive: alive}, hashring.Disks{
		Bytes: func(uint32) int64 { return f.place },
		Free: func(sid hashring.SID) (int64, bool) {
			if room := rooms[sid.String()]; room != nil {
				return *room, true
			}
			return 0, false
		},
	})
	for p := range s.Partitions {
		f.building += len(s.Partitions[p].Building)
	}
	for _, st := range f.Stores {
		if st.Before+st.After > 0 {
			n, _ := f.r.Store(st.SID)
			if st.Before > 0 && !alive(st.SID) {
				f.silent++
			}
			f.nodes = append(f.nodes, nodeForecast{n.Node, n.Zone, st.Before, st.After, st.In, st.Out, st.Free})
		}
	}
	slices.SortFunc(f.nodes, func(a, b nodeForecast) int { return cmp.Compare(a.Name, b.Name) })
	return f
}

// takes is how long it lasts at the present pace: as long as the busiest node needs. False
// where that is not known.
func (f *forecast) takes() (time.Duration, bool) {
	busiest := int64(0)
	for i := range f.nodes {
		busiest = max(busiest, f.nodes[i].Sends, f.nodes[i].Receives)
	}
	return f.lasts(busiest)
}

// lasts is how long so many bytes of replicas take. The pacer also charges for each record,
// which is most of the cost of small ones.
func (f *forecast) lasts(bytes int64) (time.Duration, bool) {
	if f.rate == 0 {
		return 0, false
	}
	records := float64(bytes) / float64(max(1, f.place)) * float64(f.records)
	return time.Duration((float64(bytes) + records*core.RowCost) / float64(f.rate) * float64(time.Second)), true
}

// objection is why it cannot be carried out, with the numbers; "": nothing speaks against it.
func (f *forecast) objection(fewerZones bool) string {
	refusals := f.Refusals
	if fewerZones && len(f.FewerZones) > 0 {
		refusals = refusals[:len(refusals)-1]
	}
	if len(refusals) == 0 {
		return ""
	}
	if why := refusals[0].Detail; len(refusals) > 1 || len(f.FewerZones) == 0 {
		return why
	}
	return refusals[0].Detail + "; fewer_zones accepts that (--fewer-zones)"
}
