package httpapi

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// Some relief costs disk or weakens a promise, so the operator must choose it. /v1/hotkeys proposes it
// where it would help.

const (
	// readMostly is the ratio of reads to writes from which a change may favour reads.
	readMostly = 10
	// busyReplica is the reads per second of one key, for each replica, from which more replicas are worth
	// their disk: about a tenth of a processor.
	busyReplica = 5000
	// busyReader is the reads per second of one key from which a cache is worth proposing.
	busyReader = 1000
	// busyCounter is the increments per second from which one partition's shard may become the limit.
	busyCounter = 5000
)

// hotAdviceJSON is a change that would relieve a hot key.
type hotAdviceJSON struct {
	Bucket  string `json:"bucket"`
	Change  string `json:"change"`
	Gain    string `json:"gain"`
	Price   string `json:"price"`
	Command string `json:"command"`
}

// advise appends the changes that would help k, unless the list has them for another key.
func advise(list []hotAdviceJSON, ring *hashring.Ring, b *hashring.Bucket, k *hotKeyJSON) []hotAdviceJSON {
	if k.State != keyHot {
		return list
	}
	for _, propose := range []func(*hashring.Ring, *hashring.Bucket, *hotKeyJSON) (hotAdviceJSON, bool){cache, moreReplicas, moreStripes} {
		a, ok := propose(ring, b, k)
		if ok && !slices.ContainsFunc(list, func(o hotAdviceJSON) bool { return o.Command == a.Command }) {
			a.Bucket = b.Name
			list = append(list, a)
		}
	}
	return list
}

// anyReplicaReads returns the key's reads per second that one replica answers.
func (k *hotKeyJSON) anyReplicaReads(b *hashring.Bucket) float64 {
	if b.Mode != hashring.Strong && b.R == 1 {
		return k.Reads.Rate
	}
	return k.anyReplica + k.Relief[step.ReliefReplicaReads.String()]
}

// cache proposes cache_ms for a key that is mostly read. Only reads with r=1 can use it.
func cache(ring *hashring.Ring, b *hashring.Bucket, k *hotKeyJSON) (hotAdviceJSON, bool) {
	if b.Mode == hashring.Strong || b.Cache > 0 || ring.Feature < hashring.FeatureHot || k.Reads.Rate < max(busyReader, readMostly*k.Writes.Rate) {
		return hotAdviceJSON{}, false
	}
	return hotAdviceJSON{Change: "cache_ms", Command: fmt.Sprintf("quorate bucket set %s --cache 100ms", b.Name),
		Gain:  fmt.Sprintf("Reads of hot keys with consistency=one would come from memory. %.0f%% of this key's reads ask for that level now.", 100*min(1, k.anyReplicaReads(b)/k.Reads.Rate)),
		Price: "Such a read may miss the last 100 ms of writes through other nodes."}, true
}

// moreReplicas proposes a larger n if single replicas answer most reads. Majority reads gain nothing from
// it, because the majority grows too.
func moreReplicas(ring *hashring.Ring, b *hashring.Bucket, k *hotKeyJSON) (hotAdviceJSON, bool) {
	reads := k.anyReplicaReads(b) - k.Relief[step.ReliefCache.String()]
	n := min(b.N+2, storesUp(ring), hashring.MaxReplicas)
	if b.N < ring.Replicas {
		n = min(n, ring.Replicas)
	}
	if n <= b.N || reads < float64(busyReplica*b.N) || 2*reads < k.Reads.Rate || k.Reads.Rate < readMostly*k.Writes.Rate {
		return hotAdviceJSON{}, false
	}
	command, affected := fmt.Sprintf("quorate bucket set %s --n %d", b.Name, n), "the bucket"
	if n > ring.Replicas {
		command, affected = fmt.Sprintf("quorate ring replicas %d", n), fmt.Sprintf("every bucket with n=%d", b.N)
	}
	return hotAdviceJSON{Change: "n", Command: command,
		Gain: fmt.Sprintf("%d replicas instead of %d would share the %.0f reads a second that any one of them may answer.", n, b.N, reads),
		Price: fmt.Sprintf("%d%% more disk and replica writes for %s, and a majority becomes %d instead of %d.",
			100*(n-b.N)/b.N, affected, hashring.Majority(n), hashring.Majority(b.N))}, true
}

// moreStripes proposes stripes for a busy or throttled counter that has none.
func moreStripes(ring *hashring.Ring, b *hashring.Bucket, k *hotKeyJSON) (hotAdviceJSON, bool) {
	busy := k.Increments >= busyCounter || k.Increments > 0 && k.Relief[step.ReliefThrottle.String()] > 0
	if !busy || k.Stripe != nil || ring.Feature < hashring.FeatureHot {
		return hotAdviceJSON{}, false
	}
	return hotAdviceJSON{Change: "stripes", Command: fmt.Sprintf("quorate counter add -b %s --stripes 8 KEY", b.Name),
		Gain:  fmt.Sprintf("Up to 8 partitions would share a counter's %.0f increments a second if each named 8 stripes, as this command does.", k.Increments),
		Price: "A read asks every stripe and is no snapshot, and an increment returns only its stripe's value."}, true
}

func storesUp(ring *hashring.Ring) (n int) {
	for i := range ring.Stores {
		if ring.Stores[i].State == hashring.StoreUp {
			n++
		}
	}
	return n
}
