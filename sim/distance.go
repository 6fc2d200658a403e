package sim

import (
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
)

// A message takes the random time of a local network (Draw.NetDelay) plus the delay of its link. That delay
// has a steady part, half of Draw.RoundTrip or Draw.ZoneTrip, and a part that faults and scenarios add to one direction.
// Messages stay in order, so after a delay has fallen the next ones still wait for those in flight.

// longestSpell is the most that the fault "late_packets" adds to one direction of a link.
const longestSpell = 600 * time.Millisecond

// longTrips are the round trips to choose from: between zones, across a continent, and the limit.
var longTrips = []time.Duration{40 * time.Millisecond, 160 * time.Millisecond, distance.Limit, distance.Limit}

// delayFaults change how long messages take, and lose none.
var delayFaults = []class{
	{
		name:  "distance",
		about: "the nodes lie in two or three sites, with up to 300 ms of round trip between them",
		least: 2,
		draw:  drawDistance,
		begin: beginDistance,
	},
	{
		name:  "late_packets",
		about: "all messages from or to some nodes are up to 600 ms late, in that direction only",
		least: 2,
		draw:  drawLatePackets,
		begin: beginLatePackets,
	},
}

// drawRoundTrip gives one seed in eight a steady round trip between all nodes, unless the run names its faults.
func drawRoundTrip(o *Options) time.Duration {
	r := stream(o.Seed, forRoundTrip)
	if o.Faults != nil || r.IntN(8) > 0 {
		return 0
	}
	return longTrips[r.IntN(len(longTrips))]
}

// oneWay returns the delay that a message from one node to another has now, besides the random time of the
// local network. It is 0 from a node to itself.
func (w *World) oneWay(from, to *node) time.Duration {
	if from == to {
		return 0
	}
	p := w.link(from, to)
	steady := w.draw.RoundTrip
	if from.zone() != to.zone() {
		steady = w.draw.ZoneTrip
	}
	return steady/2 + p.delay[p.dir(from)]
}

// roundTrip returns the sum of both directions of a link.
func (w *World) roundTrip(a, b *node) time.Duration {
	return w.oneWay(a, b) + w.oneWay(b, a)
}

// slowStart returns the extra time for a message of so many bytes, as if its connection had been idle: TCP sends
// ten packets, and twice as many with each further round trip.
func (w *World) slowStart(from, to *node, bytes int) time.Duration {
	const tenPackets = 14_600
	trips := bits.Len(uint(bytes/tenPackets)+1) - 1
	if trips == 0 {
		return 0
	}
	return time.Duration(trips) * w.roundTrip(from, to)
}

// delayLink adds to the delay of one direction of a link. A negative amount takes that back.
func (w *World) delayLink(from, to *node, by time.Duration) {
	if from == to {
		return
	}
	p := w.link(from, to)
	p.delay[p.dir(from)] += by
}

// endDelays leaves every link with its steady delay.
func (w *World) endDelays() {
	for i := range w.pairs {
		w.pairs[i].delay = [2]time.Duration{}
	}
}

// toMajority returns the round trip within which n hears from a majority of the nodes, itself included.
// It stands for the time that the Raft group needs to commit, and to tell n.
func (w *World) toMajority(n *node) time.Duration {
	trips := make([]time.Duration, 0, MaxNodes)
	for _, other := range w.nodes {
		trips = append(trips, w.roundTrip(n, other))
	}
	slices.Sort(trips)
	return trips[hashring.Majority(len(trips))-1]
}

// measureDistance updates the round trips to n's peers. As on a real node, that happens once a second, so
// timeouts lag behind a change of delay.
func (n *node) measureDistance() {
	measured := map[hashring.SID]time.Duration{}
	for _, other := range n.w.nodes {
		if trip := n.w.roundTrip(n, other); trip > 0 && n.w.talks(n, other) {
			measured[other.sid] = trip
		}
	}
	distances, longest := step.DistancesOf(measured)
	if longest != n.farthest {
		n.farthest = longest
		n.farthestSince = n.w.now
	}
	if !maps.Equal(distances, n.view.distances) {
		n.view.distances = distances
		n.tell(distances)
	}
}

func (n *node) roundTrip() distance.RoundTrip { return n.farthest }

// delayWhere adds a delay to the directed links that selects chooses, for the duration of f.
func (w *World) delayWhere(f *Fault, by time.Duration, selects func(from, to *node) bool) {
	for _, from := range w.nodes {
		for _, to := range w.nodes {
			if selects(from, to) {
				w.delayLink(from, to, by)
				f.undone(func() { w.delayLink(from, to, -by) })
			}
		}
	}
}

// drawDistance sets f.DelaySeconds to the round trip in seconds.
func drawDistance(f *Fault, r *rand.Rand, _ *Draw) {
	f.DelaySeconds = longTrips[r.IntN(len(longTrips))].Seconds()
	f.For = between(r, 10*time.Second, 2*time.Minute)
}

func beginDistance(w *World, f *Fault) {
	r := f.rand()
	sites := 2 + r.IntN(2)
	site := r.Perm(len(w.nodes))
	for i := range site {
		site[i] %= sites
	}
	trip := f.delay()
	outward := trip / 2
	if r.IntN(3) == 0 { // the two directions take different routes
		outward = between(r, 0, trip)
	}
	w.delayWhere(f, outward, func(from, to *node) bool { return site[from.idx] < site[to.idx] })
	w.delayWhere(f, trip-outward, func(from, to *node) bool { return site[from.idx] > site[to.idx] })
}

// drawLatePackets sets f.DelaySeconds to the added delay in seconds.
func drawLatePackets(f *Fault, r *rand.Rand, d *Draw) {
	f.nodes = some(r, d, 1+r.IntN(d.Nodes-1))
	f.DelaySeconds = between(r, 50*time.Millisecond, longestSpell).Seconds()
	f.For = lasting(r, 10*time.Second, time.Minute)
}

func beginLatePackets(w *World, f *Fault) {
	chosen := f.members(w)
	inbound := f.rand().IntN(2) == 0
	w.delayWhere(f, f.delay(), func(from, to *node) bool {
		if inbound {
			return chosen[to.idx]
		}
		return chosen[from.idx]
	})
}
