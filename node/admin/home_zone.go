package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// SetHomeZone names the zone that is to have the primaries, or none. Primaries, voters and replicas move in the background.
// It refuses an unknown zone, and one whose disks cannot take their share.
func (m *Moves) SetHomeZone(ctx context.Context, timeout time.Duration, req *protocol.HomeZoneRequest) (*protocol.HomeZone, error) {
	if req.Zone == nil {
		return nil, refuse(protocol.InvalidArgument, `zone is required; "" removes the home zone`)
	}
	zone := *req.Zone
	ring, err := m.ring.latest(ctx)
	if err != nil {
		return nil, err
	}
	if err := ring.CheckHomeZone(zone); err != nil {
		return nil, refuse(protocol.InvalidArgument, "%v", err)
	}
	if zone != "" && zone != ring.HomeZone {
		changed := *ring.State
		changed.HomeZone = zone
		const acceptFewerZones = true
		if why := m.surveyor.forecast(&changed, m.surveyor.survey(ctx)).objection(acceptFewerZones); why != "" {
			return nil, refuse(protocol.Conflict, "zone %s cannot be the home zone: %s", zone, why)
		}
	}
	cmd := hashring.Command{Kind: hashring.KindSetHomeZone, SetHomeZone: &hashring.SetHomeZone{Zone: zone}}
	if err := m.ring.edit(timeout).ensure(ctx, cmd); err != nil {
		return nil, err
	}
	return &protocol.HomeZone{Zone: zone, Warnings: homeZoneWarnings(ring.State, zone)}, nil
}

// homeZoneWarnings says what a cluster of two zones cannot survive, once its replicas have moved.
func homeZoneWarnings(s *hashring.State, home string) []string {
	zones := s.Zones()
	if home == "" || len(zones) != 2 {
		return nil
	}
	other := zones[1-slices.Index(zones, home)]
	replicas := min(s.TargetReplicas(), s.CountInZone(home)+s.CountInZone(other))
	majority := hashring.Majority(replicas)
	away := min(replicas/2, s.CountInZone(other))
	atHome := min(replicas-away, s.CountInZone(home))
	away = replicas - atHome
	switch {
	case atHome >= majority:
		return []string{fmt.Sprintf("Zone %s will have %d of each partition's %d replicas. Its loss stops strong buckets until "+
			`you run "quorate ring recover", which may lose acknowledged writes.`, home, atHome, replicas)}
	case away >= majority:
		return []string{fmt.Sprintf("Zone %s has nodes for only %d of each partition's %d replicas. Strong writes wait for the other zone, "+
			"and a cut between the zones stops them at home. Add nodes to %s.", home, atHome, replicas, home)}
	}
	return []string{fmt.Sprintf("Each zone will have %d of each partition's %d replicas. A cut between the zones stops strong buckets "+
		"on both sides. Use an odd number of replicas, with nodes for most of them in %s.", atHome, replicas, home)}
}
