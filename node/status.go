package node

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/step"
)

// Control calls behind operator commands: list hints, show repair progress, and start comparisons.
const (
	methodHints       = "hints"
	methodRepair      = "repair"
	methodStartRepair = "repair_start"
)

// partitionAsk selects one partition, or all with -1.
type partitionAsk struct {
	Partition int `json:"partition"`
}

var errAsk = errors.New("the call's payload is not valid JSON")

// statusCall serves the status calls. mine is false for any other method.
func (n *Node) statusCall(ctx context.Context, method string, payload []byte) (answer []byte, mine bool, err error) {
	var ask partitionAsk
	if method == methodHints || method == methodStartRepair {
		if json.Unmarshal(payload, &ask) != nil {
			return nil, true, errAsk
		}
	}
	switch method {
	case methodStatus:
		answer, err = json.Marshal(n.report(ctx))
	case methodHints:
		answer, err = json.Marshal(n.hintsReport(ask.Partition, n.now().Cluster.BestMS()))
	case methodRepair:
		answer, err = json.Marshal(n.repairReport(ctx))
	case methodStartRepair:
		answer, err = json.Marshal(n.startRepair(ctx, ask.Partition))
	case methodHotKeys:
		answer, err = json.Marshal(n.hotReport(ctx))
	case methodStrongLogs:
		answer, err = json.Marshal(n.strongLogs(ctx))
	default:
		return nil, false, nil
	}
	return answer, true, err
}

// storeNodes returns the node names of the stores that are not retired.
func storeNodes(ring *hashring.Ring) (names []string) {
	if ring == nil {
		return nil
	}
	for i := range ring.Stores {
		if s := &ring.Stores[i]; s.State != hashring.StoreRetired {
			names = append(names, s.Node)
		}
	}
	return names
}

// askAll calls all live nodes concurrently and returns their answers in store order. ok is false for a
// node that did not answer.
func askAll[T any](ctx context.Context, n *Node, method string, ask any, own func(ctx context.Context) T) []askedOf[T] {
	return askFrom(ctx, n, 0, method, ask, own)
}

// askFrom is askAll for a method that came with a feature level. It does not call older nodes.
func askFrom[T any](ctx context.Context, n *Node, level uint16, method string, ask any, own func(ctx context.Context) T) []askedOf[T] {
	ring := n.ring.Load()
	if ring == nil {
		return nil
	}
	payload, err := json.Marshal(ask)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.statusTimeout())
	defer cancel()
	var out []askedOf[T]
	for _, name := range storeNodes(ring) {
		out = append(out, askedOf[T]{node: name})
	}
	var all sync.WaitGroup
	at := 0
	for i := range ring.Stores {
		s := &ring.Stores[i]
		if s.State == hashring.StoreRetired {
			continue
		}
		to := &out[at]
		at++
		switch {
		case s.SID == n.self:
			to.v, to.ok = own(ctx), true
		case s.FeatureMax < level:
			to.older = true
		case n.alive(s.SID):
			all.Go(func() {
				b, err := n.peers.Call(ctx, s.Peer, method, payload)
				to.ok = err == nil && json.Unmarshal(b, &to.v) == nil
			})
		}
	}
	all.Wait()
	return out
}

type askedOf[T any] struct {
	node  string
	v     T
	ok    bool
	older bool // not asked, because its build lacks the method
}

// hintsReport adds up the newest statistics, of one partition or of all.
func (n *Node) hintsReport(partition int, nowMS int64) httpapi.NodeHints {
	out := httpapi.NodeHints{Node: n.cfg.Name, Answered: true}
	at := map[hashring.SID]int{}

	for _, s := range n.router.shards {
		p := s.stats.Load()
		if p == nil {
			continue
		}
		for i := range p.Owed {
			if o := &p.Owed[i]; partition < 0 || o.Partition == uint32(partition) {
				addLines(&out, at, o, nowMS)
			}
		}
	}
	return out
}

func addLines(out *httpapi.NodeHints, at map[hashring.SID]int, o *step.PartitionHints, nowMS int64) {
	for _, l := range o.Lines {
		i, ok := at[l.Target]
		if !ok {
			i = len(out.Targets)
			at[l.Target] = i
			out.Targets = append(out.Targets, httpapi.TargetHints{SID: l.Target.String()})
		}
		t := &out.Targets[i]
		t.Hints += l.Hints
		t.Bytes += l.Bytes
		if l.Dirty != 0 {
			t.DirtyPartitions++
			t.Dirty = append(t.Dirty, o.Partition)
		}
		if l.Hints > 0 {
			t.OldestAgeMS = max(t.OldestAgeMS, nowMS-l.OldestMS)
		}
	}
}

// Hints collects the hint statistics of all live nodes.
func (b backend) Hints(ctx context.Context, partition int) []httpapi.NodeHints {
	var out []httpapi.NodeHints
	for _, a := range askAll(ctx, b.n, methodHints, partitionAsk{partition}, func(context.Context) httpapi.NodeHints { return b.n.hintsReport(partition, b.n.now().Cluster.BestMS()) }) {
		a.v.Node, a.v.Answered = a.node, a.ok
		out = append(out, a.v)
	}
	return out
}

// repairReport collects the repair status of this node's shards.
func (n *Node) repairReport(ctx context.Context) httpapi.NodeRepair {
	out := httpapi.NodeRepair{Node: n.cfg.Name, Answered: true}
	ring := n.ring.Load()
	for _, s := range n.router.shards {
		answered := s.ask(ctx, func(c *core.Core) {
			repair, purge := c.RepairStatus(), c.PurgeStatus()
			n.addRepair(&out, ring, &repair)
			n.addPurges(&out, ring, &purge)
		})
		if !answered { // the other shards' figures would pass for the node's
			return httpapi.NodeRepair{Node: n.cfg.Name}
		}
	}
	out.Trim()
	return out
}

func (n *Node) addRepair(out *httpapi.NodeRepair, ring *hashring.Ring, s *step.RepairStatus) {
	out.RateBytes += s.Rate
	var keys uint64 // the maximum over this partition's pairs
	quiet := true
	for i := range s.Rows {
		r := &s.Rows[i]
		pair := httpapi.RepairPair{Partition: r.Partition, N: r.N, Peer: nodeName(ring, r.Peer), State: string(r.State), Doing: r.Doing, Building: r.Building,
			Dirty: r.Dirty, Never: r.Never, Keys: r.Keys, BehindMS: r.Behind.Milliseconds(), Sent: r.Sent, Received: r.Received}
		out.BehindMS = max(out.BehindMS, pair.BehindMS)
		if r.State == step.RepairRunning {
			out.Running++
		}
		if !pair.Quiet() {
			quiet = false
			out.Pairs = append(out.Pairs, pair)
		}
		keys = max(keys, r.Keys)
		if i+1 == len(s.Rows) || s.Rows[i+1].Partition != r.Partition {
			out.Partitions++
			if quiet {
				out.InSync++
			}
			out.DebtKeys += keys
			quiet, keys = true, 0
		}
	}
}

func (n *Node) addPurges(out *httpapi.NodeRepair, ring *hashring.Ring, s *step.PurgeStatus) {
	out.Tombstones += s.Tombstones
	out.Expiring += s.Expiring
	for i := range s.Rows {
		r := &s.Rows[i]
		row := httpapi.RepairPurge{Partition: r.Partition, Generation: r.Generation, Tombstones: r.Tombstones, Expiring: r.Expiring, Phase: r.Phase}
		if r.Block.Why != antientropy.NotBlocked {
			row.Blocked, row.By, row.Count, row.ForMS = r.Block.Why.String(), nodeName(ring, r.Block.Store), r.Block.Count, r.For.Milliseconds()
		}
		out.Purges = append(out.Purges, row)
	}
}

func nodeName(ring *hashring.Ring, sid hashring.SID) string {
	if ring == nil || sid.IsZero() {
		return ""
	}
	if st, ok := ring.Store(sid); ok {
		return st.Node
	}
	return sid.Short()
}

// Repair collects the repair status of all live nodes.
func (b backend) Repair(ctx context.Context) []httpapi.NodeRepair {
	var out []httpapi.NodeRepair
	for _, a := range askAll(ctx, b.n, methodRepair, struct{}{}, b.n.repairReport) {
		a.v.Node, a.v.Answered = a.node, a.ok && a.v.Answered
		out = append(out, a.v)
	}
	return out
}

// startRepair starts comparisons on this node, for one partition or for all.
func (n *Node) startRepair(ctx context.Context, partition int) (out httpapi.NodeAsked) {
	for i, s := range n.router.shards {
		if partition < 0 || partition%len(n.router.shards) == i {
			s.ask(ctx, func(c *core.Core) { out.Comparisons += c.CompareNow(partition) })
		}
	}
	return out
}

// StartRepair starts comparisons on all live nodes.
func (b backend) StartRepair(ctx context.Context, partition int) []httpapi.NodeAsked {
	out := []httpapi.NodeAsked{}
	for _, a := range askAll(ctx, b.n, methodStartRepair, partitionAsk{partition}, func(ctx context.Context) httpapi.NodeAsked { return b.n.startRepair(ctx, partition) }) {
		a.v.Node, a.v.Answered = a.node, a.ok
		out = append(out, a.v)
	}
	return out
}

// askTimeout bounds how long an operator query waits for a shard.
const askTimeout = time.Second

// ask runs f between two steps of the shard and waits for it. It skips f and returns false if the shard has
// stopped or stays busy for askTimeout.
func (s *shard) ask(ctx context.Context, f func(*core.Core)) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case s.asks <- func(c *core.Core) { f(c); close(done) }:
		<-done // it is running
		return true
	case <-ctx.Done():
		return false
	}
}
