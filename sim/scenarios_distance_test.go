package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// apart draws a cluster with the default settings whose nodes all have the given round trip between them.
func apart(trip time.Duration) func(*Draw) {
	return func(d *Draw) {
		d.RoundTrip = trip
		d.Strong = StrongDraw{On: true, Window: 10 * time.Minute}
	}
}

// busyApart is apart with clients that run every workload. Watches have scenarios of their own.
func busyApart(trip time.Duration) func(*Draw) {
	return func(d *Draw) {
		apart(trip)(d)
		d.Strong.Lease = time.Second
		d.Partitions = 4
		d.Rate = 40
		d.Clients = 6
		d.Keys = 4
		d.HotRate, d.Bursts = 0.5, 0.015
		for _, w := range workloads {
			if w.name != watchWorkload.name && w.name != "late" { // "late" names buckets that do not exist
				d.Workloads[w.name] = 1
			}
		}
	}
}

// strongEpochs returns the epoch of each strong partition.
func (s *script) strongEpochs() string {
	var epochs []uint64
	for _, p := range s.w.auth.state.Partitions {
		epochs = append(epochs, p.Strong.Epoch)
	}
	return fmt.Sprint(epochs)
}

func everyRequestSucceeds(s *script) {
	s.run(10 * time.Second) // until every partition has an active primary
	before, served := s.strongEpochs(), s.w.load.made
	s.w.load.mustSucceed = true
	s.run(25 * time.Second)
	s.w.load.mustSucceed = false
	if s.w.load.made-served < 500 && !s.w.failed() {
		s.fail("only %d requests were made", s.w.load.made-served)
	}
	if after := s.strongEpochs(); after != before {
		s.fail("a healthy primary was replaced: the epochs went from %s to %s", before, after)
	}
}

// putMany writes n keys and waits for all of them.
func (s *script) putMany(bucket string, n int, key func(i int) string) {
	var calls []*call
	for i := range n {
		calls = append(calls, s.ask(s.a, protocol.OpPut, bucket, "v"+key(i), onKey(key(i))))
	}
	for _, c := range calls {
		s.expect(s.wait(c), "applied")
	}
}

var distanceScenarios = []scenario{
	{name: "160 ms of round trip", about: "every request of every workload succeeds, and no primary is replaced",
		bugs: []plant.Bug{plant.StrongIndexInOneRoom}, draw: busyApart(160 * time.Millisecond), steps: everyRequestSucceeds},
	{name: "300 ms of round trip", about: "every request of every workload succeeds, and no primary is replaced",
		bugs: []plant.Bug{plant.ForwardsInOneRoom}, draw: busyApart(distance.Limit), steps: everyRequestSucceeds},
	{name: "a large value at 300 ms", about: "a node that owns nothing can write a value that travels for longer than a forward may be old",
		bugs: []plant.Bug{plant.LateValueSentAgain}, draw: apart(distance.Limit), steps: func(s *script) {
			s.run(10 * time.Second)
			for _, bucket := range []string{"strict", strongBucket} {
				s.expect(s.put(s.x, bucket, bucket+" "+strings.Repeat("x", 200_000), within(10*time.Second)), "applied")
			}
		}},
	{name: "the shortest lease at 300 ms", about: "the primary holds its lease all the time, so lease reads take no round trip",
		draw: func(d *Draw) {
			apart(distance.Limit)(d)
			d.Strong.Lease = 500 * time.Millisecond
		}, steps: func(s *script) {
			s.run(10 * time.Second)
			primary := s.w.bySID[s.w.auth.state.Partitions[0].Primary]
			for range 50 {
				began := s.w.now
				s.expect(s.get(primary, strongBucket, func(r *step.Request) {
					r.Level = protocol.LevelLease
				}), protocol.KeyNotFound.String())
				if took := s.w.now - began; took > 10*time.Millisecond {
					s.fail("a lease read took %v", took)
				}
				s.run(37 * time.Millisecond)
			}
		}},
	{name: "a listing of one crowded partition at 300 ms", about: "a page that lies in one of many partitions takes a few round trips",
		bugs: []plant.Bug{plant.ListSlicesStaySmall}, draw: func(d *Draw) {
			apart(distance.Limit)(d)
			d.Partitions = 64
		}, steps: func(s *script) {
			const keys = 400
			s.run(10 * time.Second)
			s.putMany(strongBucket, keys, func(i int) string { return fmt.Sprintf("{tag}%03d", i) })
			for _, n := range s.w.nodes {
				r := s.wait(s.ask(n, protocol.OpList, strongBucket, "", func(r *step.Request) {
					r.Key = nil
					r.List.Limit = keys
				}))
				if r == nil || r.List == nil || len(r.List.Rows) != keys {
					s.fail("the listing at %s lacks some of the %d keys", n.name, keys)
				}
			}
		}},
	{name: "a failover at 300 ms", about: "one change of primary is enough, and writes go on",
		draw: apart(distance.Limit), steps: func(s *script) {
			s.run(10 * time.Second)
			before := s.w.auth.state.Partitions[0]
			s.down(s.w.bySID[before.Primary])
			s.expect(s.put(s.x, strongBucket, "v1", within(10*time.Second), func(r *step.Request) {
				r.StrongID = s.w.load.newID(s.w, s.x)
			}), "applied")
			s.run(20 * time.Second)
			if changes := s.w.auth.state.Partitions[0].Strong.Epoch - before.Strong.Epoch; changes != 1 {
				s.fail("got %d changes of primary, want 1", changes)
			}
		}},
}
