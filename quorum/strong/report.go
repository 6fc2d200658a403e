package strong

import "github.com/quoratedb/quorate/hashring"

// Report is what a store tells the failover controller about one partition.
type Report struct {
	Partition uint32       `json:"partition"`
	From      hashring.SID `json:"from"`
	Kind      ProposalKind `json:"kind"`
	Epoch     uint64       `json:"epoch"` // of the configuration that it refers to
	Prefer    hashring.SID `json:"prefer,omitzero"`
	Last      Position     `json:"last"`           // end of the sender's durable log
	LogIntact bool         `json:"full"`           // the sender has lost no data, so it may lead
	Rate      float64      `json:"rate,omitempty"` // Hot
}

// SpreadBatch returns how many Spare reports are acted on at once. A handover pauses its partition, so a
// batch is limited to about a sixteenth of the keys.
func SpreadBatch(partitions int) int { return max(4, partitions/16) }
