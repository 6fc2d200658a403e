package admin

import (
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Some relief costs disk or weakens a promise, so the operator must choose it. It is proposed where it would help.

const (
	// readMostly is the ratio of reads to writes from which a change may favour reads.
	readMostly = 10
	// busyReplica is the reads per second of one key, for each replica, from which more replicas are worth their
	// disk: about a tenth of a processor.
	busyReplica = 5000
	// busyReader is the reads per second of one key from which a cache is worth proposing.
	busyReader = 1000
	// busyCounter is the increments per second from which one partition's shard may become the limit.
	busyCounter = 5000
)

// advise appends the changes that would help a key, unless the list has them for another key.
func advise(list []protocol.HotAdvice, ring *hashring.Ring, bucket *hashring.Bucket, key *busyKey) []protocol.HotAdvice {
	if key.State != protocol.KeyHot {
		return list
	}
	candidates := []*protocol.HotAdvice{adviseCache(bucket, key), adviseReplicas(ring, bucket, key), adviseStripes(bucket, key)}
	for _, advice := range candidates {
		if advice == nil {
			continue
		}
		listed := slices.ContainsFunc(list, func(other protocol.HotAdvice) bool { return other.Command == advice.Command })
		if !listed {
			list = append(list, *advice)
		}
	}
	return list
}

func (k *busyKey) isMostlyRead() bool { return k.Reads.Rate >= readMostly*k.Writes.Rate }

// anyReplicaReads returns the key's reads per second that one replica answers.
func (k *busyKey) anyReplicaReads(bucket *hashring.Bucket) float64 {
	if bucket.Mode != hashring.Strong && bucket.R == 1 {
		return k.Reads.Rate
	}
	return k.anyReplica + k.Relief[step.ReliefReplicaReads.String()]
}

// adviseCache proposes cache_ms for a key that is mostly read. Only reads with r=1 can use it.
func adviseCache(bucket *hashring.Bucket, key *busyKey) *protocol.HotAdvice {
	possible := bucket.Mode != hashring.Strong && bucket.Cache == 0
	worthwhile := key.Reads.Rate >= busyReader && key.isMostlyRead()
	if !possible || !worthwhile {
		return nil
	}
	percent := 100 * min(1, key.anyReplicaReads(bucket)/key.Reads.Rate)
	return &protocol.HotAdvice{
		Bucket:  bucket.Name,
		Change:  "cache_ms",
		Command: fmt.Sprintf("quorate bucket set %s --cache 100ms", bucket.Name),
		Gain: fmt.Sprintf("Reads of hot keys with consistency=one would come from memory. "+
			"%.0f%% of this key's reads ask for that level now.", percent),
		Price: "Such a read may miss the last 100 ms of writes through other nodes.",
	}
}

// adviseReplicas proposes a larger n if single replicas answer most reads. Majority reads gain nothing from it,
// because the majority grows too.
func adviseReplicas(ring *hashring.Ring, bucket *hashring.Bucket, key *busyKey) *protocol.HotAdvice {
	n := min(bucket.N+2, countStores(ring, hashring.StoreUp), hashring.MaxReplicas)
	if bucket.N < ring.Replicas { // longer replica lists affect other buckets, so they come last
		n = min(n, ring.Replicas)
	}
	reads := key.anyReplicaReads(bucket) - key.Relief[step.ReliefCache.String()]
	replicasAreBusy := reads >= float64(busyReplica*bucket.N)
	mostReadsGain := 2*reads >= key.Reads.Rate
	if n <= bucket.N || !replicasAreBusy || !mostReadsGain || !key.isMostlyRead() {
		return nil
	}
	command := fmt.Sprintf("quorate bucket set %s --n %d", bucket.Name, n)
	affected := "the bucket"
	if n > ring.Replicas {
		command = fmt.Sprintf("quorate ring replicas %d", n)
		affected = fmt.Sprintf("every bucket with n=%d", bucket.N)
	}
	return &protocol.HotAdvice{
		Bucket:  bucket.Name,
		Change:  "n",
		Command: command,
		Gain: fmt.Sprintf("%d replicas instead of %d would share the %.0f reads a second that any one of them may answer.",
			n, bucket.N, reads),
		Price: fmt.Sprintf("%d%% more disk and replica writes for %s, and a majority becomes %d instead of %d.",
			100*(n-bucket.N)/bucket.N, affected, hashring.Majority(n), hashring.Majority(bucket.N)),
	}
}

// adviseStripes proposes stripes for a busy or throttled counter that has none.
func adviseStripes(bucket *hashring.Bucket, key *busyKey) *protocol.HotAdvice {
	busy := key.Increments >= busyCounter
	throttled := key.Increments > 0 && key.Relief[step.ReliefThrottle.String()] > 0
	if key.Stripe != nil || !(busy || throttled) {
		return nil
	}
	return &protocol.HotAdvice{
		Bucket:  bucket.Name,
		Change:  "stripes",
		Command: fmt.Sprintf("quorate counter add -b %s --stripes 8 KEY", bucket.Name),
		Gain: fmt.Sprintf("Up to 8 partitions would share a counter's %.0f increments a second "+
			"if each named 8 stripes, as this command does.", key.Increments),
		Price: "A read asks every stripe and is no snapshot, and an increment returns only its stripe's value.",
	}
}
