package core

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
)

// RepairStats holds repair counters since the process started, and the current backlog.
type RepairStats struct {
	Led, Served     uint64 // exchanges started here; exchange requests answered
	Results         [antientropy.ReasonCount]uint64
	Equal, Complete uint64 // among the finished exchanges
	Differed        uint64 // keys found to differ
	Sent, Received  uint64 // objects, in exchanges led here
	Merged          uint64 // rows merged here, led or served
	ReadBytes       uint64 // leaf rows and records read for exchanges
	OutBytes        uint64 // size of exchange messages
	InBytes         uint64

	TreeChecks       uint64 // trees checked against their leaf rows
	Drift            uint64 // leaves that failed that check
	Mismatched       uint64 // misplaced leaf rows
	ReadErrors       uint64 // slices that could not be read
	Scrubs           uint64 // partitions scrubbed
	Scrubbed         uint64 // records and leaf rows scrubbed
	Damaged          uint64 // records that failed their checksum or did not match their leaf row
	Repaired         uint64 // damaged records repaired
	RepairedShort    uint64 // repaired from less than a read quorum, because other copies were damaged too
	RepairsPostponed uint64 // repairs postponed because too few owners answered
	Unrepairable     uint64 // attempts to repair a record that no other store has
	Recounted        uint64 // partitions whose counters the scrub corrected

	// Gauges.
	DebtKeys     uint64        // estimated keys that differ and are not repaired yet
	Behind       time.Duration // the largest lag of any partition
	Partitions   int           // partitions that are compared with other stores
	Lagging      int           // those that differ, or have not been compared since the start
	Dirty        int           // pairs for which a thorough exchange is wanted
	Running      int           // exchanges led
	UnknownTrees int           // trees still being built
	Quarantined  int           // records known to be damaged
	Lost         []LostRecord  // those that cannot be repaired
	Rate         int64         // bytes per second allowed for background work
	P99          time.Duration // client latency in the last second
	Granted      [5]int64      // bytes, by antientropy.Class
}

// LostRecord locates a record of which no full owner has an intact copy. No exchange of its partition can
// complete, so fills and moves wait for an operator.
type LostRecord struct {
	Partition uint32
	Bucket    hashring.BucketID
}

// count adds the result of an exchange led here.
func (s *RepairStats) count(r *antientropy.Result) {
	s.Results[r.Reason]++
	if r.Equal {
		s.Equal++
	}
	if r.Complete {
		s.Complete++
	}
	s.Differed += r.Differed
	s.Sent += r.Sent
	s.Received += r.Received
	s.ReadBytes += r.Read
}

// Add adds another shard's statistics.
func (s *RepairStats) Add(o *RepairStats) {
	for i, n := range o.Results {
		s.Results[i] += n
	}
	for i, n := range o.Granted {
		s.Granted[i] += n
	}
	for to, n := range map[*uint64]uint64{ // order-free: sums
		&s.Led: o.Led, &s.Served: o.Served, &s.Equal: o.Equal, &s.Complete: o.Complete, &s.Differed: o.Differed, &s.Sent: o.Sent, &s.Received: o.Received,
		&s.Merged: o.Merged, &s.ReadBytes: o.ReadBytes, &s.OutBytes: o.OutBytes, &s.InBytes: o.InBytes, &s.TreeChecks: o.TreeChecks, &s.Drift: o.Drift,
		&s.Mismatched: o.Mismatched, &s.ReadErrors: o.ReadErrors, &s.Scrubs: o.Scrubs, &s.Scrubbed: o.Scrubbed, &s.Damaged: o.Damaged, &s.Repaired: o.Repaired,
		&s.RepairsPostponed: o.RepairsPostponed, &s.RepairedShort: o.RepairedShort, &s.Unrepairable: o.Unrepairable, &s.Recounted: o.Recounted, &s.DebtKeys: o.DebtKeys,
	} {
		*to += n
	}
	s.Lost = append(s.Lost, o.Lost...)
	s.Behind, s.P99 = max(s.Behind, o.Behind), max(s.P99, o.P99)
	s.Partitions += o.Partitions
	s.Lagging += o.Lagging
	s.Dirty += o.Dirty
	s.Running += o.Running
	s.UnknownTrees += o.UnknownTrees
	s.Quarantined += o.Quarantined
	s.Rate += o.Rate
}

func (c *repairer) currentStats() RepairStats {
	s := c.stats.Repair
	for _, d := range c.sched.Debts(c.now.Mono) {
		s.Partitions++
		s.DebtKeys += d.Keys
		s.Behind = max(s.Behind, d.Behind)
		if d.Keys > 0 || d.Never {
			s.Lagging++
		}
		if d.Dirty {
			s.Dirty++
		}
	}
	if c.on {
		for _, p := range c.own {
			for i := range p.trees {
				if !p.trees[i].tree.Known() {
					s.UnknownTrees++
				}
			}
		}
	}
	for _, d := range c.quarantine.order {
		if d.lost {
			s.Lost = append(s.Lost, LostRecord{d.name.part, d.name.bucket})
		}
	}
	s.Running, s.Quarantined = len(c.leads), len(c.quarantine.order)
	s.Rate, s.P99, s.Granted = c.pace.pacer.Rate(), c.pace.p99, c.pace.pacer.Granted
	return s
}

// RepairStatus describes a shard's exchanges for operators.
type RepairStatus struct {
	Rate int64 // bytes per second allowed for background work
	Rows []RepairRow
}

// RepairState is the state of a pair of replicas.
type RepairState string

// All states of a pair.
const (
	RepairEqual       RepairState = "equal"       // the last exchange was complete
	RepairWaiting     RepairState = "waiting"     // not compared since the start, or an exchange is requested
	RepairRunning     RepairState = "running"     // see RepairRow.Doing
	RepairDiffers     RepairState = "differs"     // the last exchange left differences
	RepairUnreachable RepairState = "unreachable" // the peer is unreachable
	RepairReading     RepairState = "reading"     // the local tree is still being built
)

// RepairRow is this store's view of one tree that it shares with one peer. Rows are ordered by partition,
// n and peer.
type RepairRow struct {
	Partition uint32
	N         int // the n of the tree's buckets
	Peer      hashring.SID
	Building  bool // the peer is being filled from here
	State     RepairState
	Doing     string // the phase of the running exchange
	Keys      uint64 // estimated keys that differ and are not repaired yet
	Behind    time.Duration
	Never     bool // no complete exchange since the start; Behind counts from there
	Dirty     bool // a mark, purge round or fill needs a thorough exchange
	Failures  int  // consecutive failed exchanges
	// Objects transferred so far by the running exchange.
	Sent, Received uint64
}

func (c *repairer) status() RepairStatus {
	out := RepairStatus{Rate: c.pace.pacer.Rate()}
	if !c.on {
		return out
	}
	for _, d := range c.sched.Pairs(c.now.Mono) {
		row := RepairRow{Partition: d.Partition, N: d.N, Peer: d.Peer, Keys: d.Keys, Behind: d.Behind, Never: d.Never, Dirty: d.Dirty, Failures: d.Failures}
		_, row.Building = c.ring.Building(d.Partition, d.Peer)
		tree := c.part(d.Partition).treeOf(d.N)
		switch {
		case d.Running:
			row.State = RepairRunning
			c.showLead(&row, d.Pair)
		case d.Unreachable:
			row.State = RepairUnreachable
		case tree == nil || !tree.Known():
			row.State = RepairReading
		case d.Never || d.Dirty:
			row.State = RepairWaiting
		case d.Keys > 0 || d.Failures > 0:
			row.State = RepairDiffers
		default:
			row.State = RepairEqual
		}
		out.Rows = append(out.Rows, row)
	}
	return out
}

func (c *repairer) showLead(row *RepairRow, pair antientropy.Pair) {
	for _, l := range c.leads {
		if l.pair == pair {
			result := l.x.Result()
			row.Doing, row.Sent, row.Received = l.x.Doing(), result.Sent, result.Received
		}
	}
}
