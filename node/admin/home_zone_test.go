package admin

import (
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// placeInZones gives the cluster's four nodes a zone each.
func (c *fakeCluster) placeInZones(zones string) {
	c.rewrite(func(s *hashring.State) {
		for i, zone := range strings.Fields(zones) {
			s.Stores[i].Zone = zone
		}
	})
}

func TestAHomeZoneThatCannotBeChangesNothing(t *testing.T) {
	c, a := newCluster(t)
	setHome := func(zone *string) error {
		_, err := a.Moves.SetHomeZone(t.Context(), 0, &protocol.HomeZoneRequest{Zone: zone})
		return err
	}
	wantError(t, setHome(new("east")), protocol.InvalidArgument, "--zone")
	c.placeInZones("west west east east")
	wantError(t, setHome(nil), protocol.InvalidArgument, "zone is required")
	wantError(t, setHome(new("north")), protocol.InvalidArgument, "the zones are east, west")
	c.reportDisks(8000, 1000, 0)
	wantError(t, setHome(new("east")), protocol.Conflict, "has room for 1000")
	if c.ring.HomeZone != "" {
		t.Fatalf("the home zone is %q after refusals", c.ring.HomeZone)
	}
	c.reportDisks(8000, 1<<20, 0)
	for _, zone := range []string{"east", "east", ""} {
		if err := setHome(&zone); err != nil || c.ring.HomeZone != zone {
			t.Errorf("got the home zone %q and the error %v, want %q", c.ring.HomeZone, err, zone)
		}
	}
}

func TestWhatTwoZonesCannotSurvive(t *testing.T) {
	for _, c := range []struct {
		zones    string
		replicas int
		want     string
	}{
		{"home far farther farther", 3, ""},
		{"home home far far", 3, "will have 2 of each partition's 3 replicas. Its loss stops"},
		{"home home far far", 4, "stops strong buckets on both sides"},
		{"home home home far", 4, "will have 3 of each partition's 4 replicas. Its loss stops"},
		{"home far far far", 3, "has nodes for only 1 of each partition's 3 replicas"},
	} {
		cluster, _ := newCluster(t)
		cluster.placeInZones(c.zones)
		cluster.rewrite(func(s *hashring.State) { s.Replicas = c.replicas })
		got := strings.Join(homeZoneWarnings(cluster.ring.State, "home"), " ")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s with %d replicas: got %q, want %q", c.zones, c.replicas, got, c.want)
		}
	}
}
