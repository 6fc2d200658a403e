package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/step"
)

// methodHotKeys asks a node for its busiest keys and clients. Nodes below hashring.FeatureHot lack it.
const methodHotKeys = "hot_keys"

// hotReportItems bounds each list of a node's report, whatever its number of shards. With keys of the
// greatest length, a report has about 250 KB.
const hotReportItems = 32

// hotReport adds up what the shards published at their last tick. It does not wait for them, so it
// also works while a hot key overloads one.
func (n *Node) hotReport(context.Context) httpapi.NodeHotKeys {
	out := httpapi.NodeHotKeys{Mode: n.cfg.HotKeys}
	var reads, writes, bytes, clients, buckets []topk.Summary
	var hot, cooled []httpapi.HotKeyState
	for _, s := range n.router.shards {
		if p := s.stats.Load(); p != nil {
			h := &p.Hot
			reads, writes, bytes, clients = append(reads, h.Reads), append(writes, h.Writes), append(bytes, h.Bytes), append(clients, h.Clients)
			buckets = append(buckets, h.Buckets)
			hot, cooled = appendHotStates(hot, h.Keys, false), appendHotStates(cooled, h.Recent, true)
		}
	}
	// A key belongs to one shard, but a client or a bucket uses all of them.
	top := func(shards []topk.Summary) topk.Summary { return topk.Concat(shards...).Top(hotReportItems) }
	out.Reads, out.Writes, out.Bytes = top(reads), top(writes), top(bytes)
	out.Clients = topk.Merge(clients...).Top(hotReportItems)
	if ring := n.ring.Load(); ring != nil && ring.Feature >= hashring.FeatureExpiry {
		out.Buckets = topk.Merge(buckets...).Top(hotReportItems)
	}
	rate := func(k httpapi.HotKeyState) float64 {
		return out.Reads.Find(k.Hash).Least() + out.Writes.Find(k.Hash).Least()
	}
	slices.SortStableFunc(hot, func(a, b httpapi.HotKeyState) int { return cmp.Compare(rate(b), rate(a)) })
	out.Keys = slices.Concat(hot, cooled)
	out.Keys = out.Keys[:min(len(out.Keys), 2*hotReportItems)]
	return out
}

func appendHotStates(to []httpapi.HotKeyState, keys []step.HotKey, cooled bool) []httpapi.HotKeyState {
	for i := range keys {
		k := &keys[i]
		state := httpapi.HotKeyState{Bucket: k.Bucket, Key: k.Key, Hash: k.Hash, Cooled: cooled, Seconds: k.Seconds,
			AnyReplica: k.AnyReplica, Increments: k.Increments, Relieved: map[string]float64{}}
		for by, rate := range k.Relieved {
			state.Relieved[step.Relief(by).String()] = rate
		}
		to = append(to, state)
	}
	return to
}

// HotKeys collects the reports of all live nodes that have them.
func (b backend) HotKeys(ctx context.Context) (out []httpapi.NodeHotKeys) {
	for _, a := range askFrom(ctx, b.n, hashring.FeatureHot, methodHotKeys, struct{}{}, b.n.hotReport) {
		if !a.ok {
			a.v = httpapi.NodeHotKeys{}
		}
		a.v.Node, a.v.Answered, a.v.Older = a.node, a.ok, a.older
		out = append(out, a.v)
	}
	return out
}
