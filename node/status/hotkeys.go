package status

import (
	"cmp"
	"context"
	"slices"

	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/step"
)

// hotReportItems bounds each list of a node's report, whatever its number of shards. With keys of the
// greatest length, a report has about 250 KB.
const hotReportItems = 32

// HotKeys returns the busiest keys, clients and buckets of each node.
func (c *Collector) HotKeys(ctx context.Context) (nodes []admin.NodeHotKeys) {
	for _, a := range askAll(ctx, c, methodHotKeys, struct{}{}, c.ownHotKeys) {
		if !a.answered {
			a.report = admin.NodeHotKeys{} // it may have been decoded in part
		}
		a.report.Node = a.node
		a.report.Answered = a.answered
		nodes = append(nodes, a.report)
	}
	return nodes
}

// ownHotKeys adds up what the shards published at their last tick. It does not wait for them, so it
// also works while a hot key overloads one.
func (c *Collector) ownHotKeys(context.Context) admin.NodeHotKeys {
	var reads, writes, bytes, clients, buckets []topk.Summary
	var hot, cooled []admin.HotKeyState
	for _, stats := range c.Local.ShardStats() {
		reads = append(reads, stats.Hot.Reads)
		writes = append(writes, stats.Hot.Writes)
		bytes = append(bytes, stats.Hot.Bytes)
		clients = append(clients, stats.Hot.Clients)
		buckets = append(buckets, stats.Hot.Buckets)
		hot = appendHotStates(hot, stats.Hot.Keys, false)
		cooled = appendHotStates(cooled, stats.Hot.Recent, true)
	}
	// A key belongs to one shard, but a client or a bucket uses all of them.
	out := admin.NodeHotKeys{
		Mode:    c.HotKeyMode,
		Reads:   topk.Concat(reads...).Top(hotReportItems),
		Writes:  topk.Concat(writes...).Top(hotReportItems),
		Bytes:   topk.Concat(bytes...).Top(hotReportItems),
		Clients: topk.Merge(clients...).Top(hotReportItems),
		Buckets: topk.Merge(buckets...).Top(hotReportItems),
	}
	rate := func(key admin.HotKeyState) float64 {
		return out.Reads.Find(key.Hash).Least() + out.Writes.Find(key.Hash).Least()
	}
	slices.SortStableFunc(hot, func(a, b admin.HotKeyState) int { return cmp.Compare(rate(b), rate(a)) })
	out.Keys = slices.Concat(hot, cooled)
	out.Keys = out.Keys[:min(len(out.Keys), 2*hotReportItems)]
	return out
}

func appendHotStates(states []admin.HotKeyState, keys []step.HotKey, cooled bool) []admin.HotKeyState {
	for i := range keys {
		key := &keys[i]
		relieved := map[string]float64{}
		for by, rate := range key.Relieved {
			relieved[step.Relief(by).String()] = rate
		}
		states = append(states, admin.HotKeyState{
			Bucket:     key.Bucket,
			Key:        key.Key,
			Hash:       key.Hash,
			Cooled:     cooled,
			Seconds:    key.Seconds,
			AnyReplica: key.AnyReplica,
			Increments: key.Increments,
			Relieved:   relieved,
		})
	}
	return states
}
