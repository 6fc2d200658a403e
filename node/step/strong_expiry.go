package step

import (
	"github.com/quoratedb/quorate/protocol"
	"time"
)

// The replica decides when a key expires (3.8, quorum/strong/expiry.go). The shard routes reads to it and paces
// its sweeps.

// asksExpiry reports whether the request needs hashring.FeatureExpiry in a strong bucket.
func (r *Request) AsksExpiry() bool {
	return r.Op == protocol.OpExpire || r.TTL != 0 && r.TTL != Forever || r.Restore.ExpiryMS() != 0
}

// Remaining returns how long a live value certainly lasts: at least 1 ms, or 0 if expiryMS is 0, which means
// never. latestMS is the late end of the cluster time, because a lock's holder relies on the answer.
func Remaining(expiryMS, latestMS int64) time.Duration {
	if expiryMS == 0 {
		return 0
	}
	return time.Duration(min(max(expiryMS-latestMS, 1), Forever.Milliseconds())) * time.Millisecond
}
