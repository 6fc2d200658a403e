package step

import "github.com/quoratedb/quorate/internal/topk"

// Relief is a mechanism that takes load off a hot key.
type Relief uint8

const (
	ReliefSharedReads  Relief = iota // reads shared one round
	ReliefReplicaReads               // validated replicas answered leader reads
	ReliefCache                      // reads were answered from memory
	ReliefSharedWrites               // writes shared one sync and one message
	ReliefThrottle                   // writes were refused with hot_key_throttled
	ReliefCount
)

func (r Relief) String() string {
	return [...]string{"shared_reads", "replica_reads", "cache", "shared_writes", "throttled"}[r]
}

// HotKey is a key that is hot at this shard.
type HotKey struct {
	Bucket string
	Key    []byte
	Hash   uint64
	// Seconds is how long it has been hot or, in HotStats.Recent, cold again.
	Seconds int
	// AnyReplica and Increments are the reads that one replica may answer, and the increments, per second.
	AnyReplica, Increments float64
	// Relieved is the requests per second that each mechanism has handled, averaged like the key's rate.
	Relieved [ReliefCount]float64
}

// HotStats is what a shard knows about hot keys, as of its last tick. The summaries hold rates per second.
// Its slices are shared and read only.
type HotStats struct {
	Reads, Writes, Bytes topk.Summary
	Clients              topk.Summary // requests by host, which is the items' Group
	Buckets              topk.Summary // reads and writes by bucket, which is the items' Group
	Keys                 []HotKey
	Recent               []HotKey            // those that have cooled in the last half minute, newest first
	Busiest              float64             // a lower bound on the reads or writes of the busiest key
	Partitions           int                 // hot partitions that this shard leads
	Heated, Cooled       uint64              // how often a key became hot, and cold again
	Relieved             [ReliefCount]uint64 // requests, since the process started
}
