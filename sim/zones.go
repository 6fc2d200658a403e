package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// zoneTrips are the round trips between zones to choose from: in one town, one country, and one continent.
var zoneTrips = []time.Duration{2 * time.Millisecond, 30 * time.Millisecond, 80 * time.Millisecond}

// zoneFaults happen only in runs with zones.
var zoneFaults = []class{
	{
		name:  "zone_loss",
		about: "all machines of a zone lose power",
		least: 2,
		draw:  drawZoneFault,
		begin: func(w *World, f *Fault) {
			for _, i := range f.nodes {
				w.nodes[i].kill(true)
				f.undone(w.nodes[i].start)
			}
		},
	},
	{
		name:  "zone_cut",
		about: "a zone is cut off from the others",
		least: 2,
		draw:  drawZoneFault,
		begin: func(w *World, f *Fault) {
			w.probe.hit(pPartition)
			w.cutWhere(f, func(a, b *node) bool { return (a.zone() == f.Zone) != (b.zone() == f.Zone) })
		},
	},
	{
		name:  "home_zone",
		about: "an operator names a home zone, or removes it",
		least: 2,
		draw:  func(f *Fault, r *rand.Rand, d *Draw) { f.Zone = r.IntN(d.Zones + 1) },
		begin: func(w *World, f *Fault) { w.auth.setHomeZone(f.Zone) },
	},
}

func isZoneFault(name string) bool {
	return slices.ContainsFunc(zoneFaults, func(c class) bool { return c.name == name })
}

// drawZones gives zones to one seed in four. A run that names its faults has them if it names one of zoneFaults.
func (d *Draw) drawZones(o *Options) {
	r := stream(o.Seed, forZones)
	zoned := r.IntN(4) == 0 && d.RoundTrip == 0
	if o.Faults != nil {
		zoned = slices.ContainsFunc(o.Faults, isZoneFault)
	}
	if zoned && d.Nodes > 1 {
		d.Zones = min(2+r.IntN(2), d.Nodes)
		d.ZoneTrip = zoneTrips[r.IntN(len(zoneTrips))]
	}
}

func drawZoneFault(f *Fault, r *rand.Rand, d *Draw) {
	f.Zone = 1 + r.IntN(d.Zones)
	f.For = lasting(r, 8*time.Second, time.Minute)
	for i := range d.Nodes {
		if d.zoneOf(i) == f.Zone {
			f.nodes = append(f.nodes, i)
		}
	}
}

// zoneOf returns the zone of the node with an index: from 1, or 0 if there are none.
func (d *Draw) zoneOf(index int) int {
	if d.Zones == 0 {
		return 0
	}
	return 1 + index%d.Zones
}

func (n *node) zone() int { return n.w.draw.zoneOf(n.idx) }

func zoneName(zone int) string {
	if zone == 0 {
		return ""
	}
	return fmt.Sprintf("z%d", zone)
}

// setHomeZone does nothing if the zone is the home already, or has only draining stores.
func (a *authority) setHomeZone(zone int) {
	if a.outage == 0 {
		_ = a.apply(hashring.Command{Kind: hashring.KindSetHomeZone, SetHomeZone: &hashring.SetHomeZone{Zone: zoneName(zone)}})
	}
}

// checkZones checks that a write's receipt claims no more zones than have it on disk (Z3). holders has a bit for each store.
func (w *World) checkZones(r *step.Reply, holders uint64) (wrong string) {
	zones := map[int]bool{}
	for i, sid := range w.sids {
		if holders&(1<<i) != 0 && w.draw.Zones > 0 {
			zones[w.bySID[sid].zone()] = true
		}
	}
	switch claimed := r.Receipt.Zones; {
	case claimed > len(zones):
		return fmt.Sprintf("the receipt (%v) counts more zones than the %d that have the write on disk", r.Receipt, len(zones))
	case claimed == 0 && w.draw.Zones > 0 && r.Receipt.Synced > 0:
		return fmt.Sprintf("the receipt (%v) counts no zones", r.Receipt)
	}
	return ""
}
