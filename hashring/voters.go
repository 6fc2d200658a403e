package hashring

import (
	"cmp"
	"slices"
)

// Voters chooses an odd number of Raft voters and returns them sorted by id. It prefers, in order: live
// stores, stores that are not suspect, zones with few voters, the home zone, current voters, and low ids.
// With two zones the home zone therefore has the majority. The result
// is deterministic, and a healthy voter is replaced only for the sake of the zones.
//
// Draining and retired stores never vote. A suspect store may if candidates are scarce, because its Raft
// log has its own checksums.
func Voters(s *State, alive func(SID) bool, current []SID) []SID {
	type candidate struct {
		sid                           SID
		zone                          string
		down, suspect, away, newcomer int // 0 or 1, for sorting
	}
	var left []candidate
	for i := range s.Stores {
		st := &s.Stores[i]
		if !st.TakesData() {
			continue
		}
		c := candidate{sid: st.SID, zone: st.Zone}
		if !alive(st.SID) {
			c.down = 1
		}
		if st.State == StoreSuspect {
			c.suspect = 1
		}
		if s.AwayFromHome(st.SID) {
			c.away = 1
		}
		if !slices.Contains(current, st.SID) {
			c.newcomer = 1
		}
		left = append(left, c)
	}
	var voters []SID
	inZone := make(map[string]int)
	count := voterCount(len(left))
	if len(s.Zones()) == 2 && s.HomeZone != "" && s.CountInZone(s.HomeZone) == 2 {
		count = min(count, 3) // two stores are no majority of five
	}
	for range count {
		best := slices.MinFunc(left, func(a, b candidate) int {
			return cmp.Or(cmp.Compare(a.down, b.down), cmp.Compare(a.suspect, b.suspect), cmp.Compare(inZone[a.zone], inZone[b.zone]),
				cmp.Compare(a.away, b.away), cmp.Compare(a.newcomer, b.newcomer), a.sid.Compare(b.sid))
		})
		voters = append(voters, best.sid)
		inZone[best.zone]++
		left = slices.DeleteFunc(left, func(c candidate) bool { return c.sid == best.sid })
	}
	slices.SortFunc(voters, SID.Compare)
	return voters
}

// voterCount returns the number of voters. An even number tolerates no more failures than the odd number
// below it, and more than five would only slow down commits.
func voterCount(stores int) int {
	switch {
	case stores == 0:
		return 0
	case stores < 3:
		return 1
	case stores < 7:
		return 3
	default:
		return 5
	}
}
