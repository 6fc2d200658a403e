package node

import (
	"context"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/protocol"
)

// methodStrongLogs asks where the receiver's strong logs end.
const methodStrongLogs = "strong_logs"

// strongLogs asks the shards of this node about every strong partition it holds.
func (n *Node) strongLogs(ctx context.Context) httpapi.NodeLogs {
	return httpapi.NodeLogs{SID: n.self, Logs: step.LogEnds(n.logEnds(ctx))}
}

func (n *Node) logEnds(ctx context.Context) map[uint32]step.StrongLog {
	out := map[uint32]step.StrongLog{}
	ring := n.ring.Load()
	if ring == nil {
		return out
	}
	for _, s := range n.router.shards {
		s.ask(ctx, func(c *core.Core) {
			for p := s.id; p < len(ring.Partitions); p += len(n.router.shards) {
				if l, ok := c.StrongLog(uint32(p)); ok {
					out[uint32(p)] = l
				}
			}
		})
	}
	for p := range ring.Partitions {
		c := ring.Partitions[p].Strong
		if _, open := out[uint32(p)]; !open && c != nil && c.Holds(n.self) {
			// The shards open no logs before this start is confirmed (D6), so read the disk.
			out[uint32(p)] = n.store.LogEnd(uint32(p))
		}
	}
	return out
}

// holdings implements membership.Config.Holdings.
func (n *Node) holdings(ctx context.Context) (h store.Holdings, err error) {
	ring := n.ring.Load()
	if ring == nil {
		return h, nil
	}
	h = store.Holdings{Ring: ring.State, Logs: n.logEnds(ctx)}
	h.Keys, h.Bytes, err = n.store.Size(len(ring.Partitions))
	return h, err
}

func (b backend) Refound(ctx context.Context, apply bool) (*protocol.Refound, error) {
	return b.n.membership.Refound(ctx, apply)
}

func (b suspectBackend) Refound(ctx context.Context, apply bool) (*protocol.Refound, error) {
	return b.s.membership.Refound(ctx, apply)
}

// StrongLogs asks every live node.
func (b backend) StrongLogs(ctx context.Context) (out []httpapi.NodeLogs) {
	for _, a := range askAll(ctx, b.n, methodStrongLogs, struct{}{}, b.n.strongLogs) {
		if a.ok {
			out = append(out, a.v)
		}
	}
	return out
}

// StrongLogs returns nothing: only a serving node queries its peers.
func (b suspectBackend) StrongLogs(context.Context) []httpapi.NodeLogs { return nil }

// lossMetrics count the possible data loss that operators have accepted, according to the ring state.
var lossMetrics = []metric{
	gauge("partitions_possible_loss", "Partitions whose last full owner an operator has given up (repair force-full).", func(s *snapshot) float64 { return float64(len(lossOf(s.ring).Eventual)) }),
	gauge("strong_partitions_possible_loss", "Partitions whose strong buckets an operator has recovered without a majority (ring recover).", func(s *snapshot) float64 { return float64(len(lossOf(s.ring).Strong)) }),
}

func lossOf(r *hashring.Ring) httpapi.PossibleLoss {
	if l := httpapi.PossibleLossOf(r); l != nil {
		return *l
	}
	return httpapi.PossibleLoss{}
}
