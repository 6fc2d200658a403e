package hashring

import (
	"fmt"
	"slices"
	"strings"
)

// HasZones reports whether any unretired store names a zone.
func (r *Ring) HasZones() bool { return r.zoned }

// ZoneOf returns a store's zone. It is "" for an unknown store, and for all that name none.
func (r *Ring) ZoneOf(sid SID) string {
	if store, known := r.stores[sid]; known {
		return store.Zone
	}
	return ""
}

// CountZones returns in how many zones the stores lie. Those that name none count as one zone, since they may fail together.
func (r *Ring) CountZones(sids []SID) int {
	zones := make([]string, 0, MaxReplicas)
	for _, sid := range sids {
		if zone := r.ZoneOf(sid); !slices.Contains(zones, zone) {
			zones = append(zones, zone)
		}
	}
	return len(zones)
}

// Zones returns the zones of the stores that take data, sorted. It includes "" if one of them names none.
func (s *State) Zones() []string {
	var zones []string
	for i := range s.Stores {
		if s.Stores[i].TakesData() {
			zones = append(zones, s.Stores[i].Zone)
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// CountInZone returns how many stores of a zone take data.
func (s *State) CountInZone(zone string) (n int) {
	for i := range s.Stores {
		if s.Stores[i].TakesData() && s.Stores[i].Zone == zone {
			n++
		}
	}
	return n
}

// SetHomeZone sets State.HomeZone. The zone must be that of a store which takes data, or "".
type SetHomeZone struct {
	Zone string `json:"zone"`
}

func (s *State) setHomeZone(zone string) error {
	if zone == s.HomeZone {
		return refuse(ErrSame, "the home zone is %q", zone)
	}
	if err := s.CheckHomeZone(zone); err != nil {
		return refuse(ErrInvalid, "%v", err)
	}
	s.HomeZone = zone
	return nil
}

// CheckHomeZone returns an error that lists the valid zones, unless SetHomeZone accepts this one.
func (s *State) CheckHomeZone(zone string) error {
	named := slices.DeleteFunc(s.Zones(), func(z string) bool { return z == "" })
	switch {
	case zone == "" || slices.Contains(named, zone):
		return nil
	case len(named) == 0:
		return fmt.Errorf("no node is in zone %q, or in any other: nodes name theirs with --zone", clip(zone))
	}
	return fmt.Errorf("no node is in zone %q; the zones are %s", clip(zone), strings.Join(named, ", "))
}

// AwayFromHome reports whether there is a home zone, and a store lies outside it.
func (s *State) AwayFromHome(sid SID) bool {
	if s.HomeZone == "" {
		return false
	}
	i, known := s.StoreIndex(sid)
	return !known || s.Stores[i].Zone != s.HomeZone
}

// Homeward says how moving a primary relates to the home zone.
type Homeward int

// The directions of a move, the best first.
const (
	ComesHome  Homeward = -1
	StaysLevel Homeward = 0 // both stores are at home, or neither is
	LeavesHome Homeward = 1
)

// Homeward returns the direction of a primary's move between two stores. A move that comes home is made whatever the loads,
// and none that leaves is made for their sake.
func (s *State) Homeward(from, to SID) Homeward {
	switch wasAway, isAway := s.AwayFromHome(from), s.AwayFromHome(to); {
	case wasAway == isAway:
		return StaysLevel
	case wasAway:
		return ComesHome
	}
	return LeavesHome
}
