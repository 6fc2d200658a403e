package hashring

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// inZones returns a state with one store for each of the zones.
func inZones(zones ...string) *State {
	s := &State{Version: 1}
	for i, zone := range zones {
		s.Stores = append(s.Stores, storeOf(fmt.Sprintf("%c", 'a'+i), zone))
	}
	return s
}

func TestWhichZoneCanBeTheHome(t *testing.T) {
	s := inZones("east", "west", "", "north")
	s.Stores[3].State = StoreDraining
	for zone, want := range map[string]string{
		"east":  "",
		"north": "the zones are east, west",
		"East":  "the zones are east, west",
	} {
		next := *s
		err := next.setHomeZone(zone)
		if want == "" && (err != nil || next.HomeZone != zone) {
			t.Errorf("%s: got the home zone %q and the error %v", zone, next.HomeZone, err)
		}
		if want != "" && (!errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) || next.HomeZone != "") {
			t.Errorf("%s: got the home zone %q and the error %v, want a refusal with %q", zone, next.HomeZone, err, want)
		}
	}
}

func TestOfTwoZonesTheHomeHasMostVoters(t *testing.T) {
	always := func(SID) bool { return true }
	for _, stores := range [][2]int{{1, 1}, {2, 2}, {4, 4}, {2, 5}} {
		s := inZones(strings.Fields(strings.Repeat("east ", stores[0]) + strings.Repeat("west ", stores[1]))...)
		var voters []SID
		for _, s.HomeZone = range []string{"east", "west"} {
			voters = Voters(s, always, voters)
			atHome := 0
			for _, sid := range voters {
				if !s.AwayFromHome(sid) {
					atHome++
				}
			}
			if atHome != Majority(len(voters)) {
				t.Errorf("%v stores: %s has %d of %d voters, want a bare majority", stores, s.HomeZone, atHome, len(voters))
			}
		}
	}
}

func TestTheFirstPrimariesAreAtHome(t *testing.T) {
	s := inZones("east", "west", "west")
	s.HomeZone = "west"
	all := []SID{sidOf("a"), sidOf("b"), sidOf("c")}
	if got := s.leastBusy(all, map[SID]int{sidOf("b"): 9, sidOf("c"): 8}); got != sidOf("c") {
		t.Errorf("got %s, want c, which leads less than the other store at home", got.Short())
	}
}
