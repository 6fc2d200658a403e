package protocol

// HintReport is the response of GET /v1/hints: the writes that wait for stores which missed them.
type HintReport struct {
	Pending         uint64       `json:"pending"`
	Bytes           uint64       `json:"bytes"`
	OldestAgeMS     int64        `json:"oldest_age_ms"` // 0 if there is no hint
	DirtyPartitions int          `json:"dirty_partitions"`
	Targets         []HintTarget `json:"targets"` // sorted by node name
	Silent          []string     `json:"silent"`  // nodes that did not answer, and whose hints are not included
}

// HintTarget sums the hints for one store.
type HintTarget struct {
	Node        string `json:"node"` // empty if the store is no longer in the ring
	SID         string `json:"sid"`
	Hints       uint64 `json:"hints"`
	Bytes       uint64 `json:"bytes"`
	OldestAgeMS int64  `json:"oldest_age_ms"` // 0 if there is no hint
	// DirtyPartitions counts partitions with writes that were not kept as hints. The store catches up on them
	// through exchanges.
	DirtyPartitions int      `json:"dirty_partitions"`
	Holders         []string `json:"holders"` // the nodes that keep hints or marks for it
}

// RepairReport is the response of GET /v1/repair. A partition counts once for each node that compares it, so
// that partial progress is visible.
type RepairReport struct {
	DebtKeys   uint64       `json:"debt_keys"`
	BehindMS   int64        `json:"behind_ms"` // the greatest of all nodes; the other figures are sums
	Partitions int          `json:"partitions"`
	InSync     int          `json:"in_sync"`
	Running    int          `json:"running"`
	Tombstones uint64       `json:"tombstones"`
	Nodes      []NodeRepair `json:"nodes"` // sorted by name
	// PossibleLoss is set once an operator has accepted the loss of data.
	PossibleLoss *PossibleLoss `json:"possible_loss,omitempty"`
}

// NodeRepair is the state of repair at one node.
type NodeRepair struct {
	Node       string `json:"node"`
	Answered   bool   `json:"answered"`   // if false, the other fields are empty
	RateBytes  int64  `json:"rate_bytes"` // per second, now allowed for background work
	Partitions int    `json:"partitions"` // those that it compares with other owners
	InSync     int    `json:"in_sync"`    // those known to be in sync with all of them
	DebtKeys   uint64 `json:"debt_keys"`  // approximate keys that differ and are not repaired yet
	// BehindMS is the time since the last complete comparison began, for the pair that has waited longest.
	BehindMS   int64  `json:"behind_ms"`
	Running    int    `json:"running"`    // comparisons that it is leading
	Tombstones uint64 `json:"tombstones"` // those that wait for a purge round
	Expiring   uint64 `json:"expiring"`   // records with a ttl

	// Each list holds the worst 100 rows, sorted by partition. The rest are counted.
	Pairs         []RepairPair  `json:"pairs"`
	OmittedPairs  int           `json:"omitted_pairs"`
	Purges        []RepairPurge `json:"purges"`
	OmittedPurges int           `json:"omitted_purges"`
}

// RepairPair is the comparison of one partition, for the buckets of one n, with one peer. Pairs that are known
// to be in sync are not shown.
type RepairPair struct {
	Partition uint32 `json:"partition"`
	N         int    `json:"n"`
	Peer      string `json:"peer"` // node name
	State     string `json:"state"`
	Doing     string `json:"doing,omitempty"`    // the current step of a running comparison
	Building  bool   `json:"building,omitempty"` // this node is filling the peer
	Dirty     bool   `json:"dirty,omitempty"`    // a complete comparison has been requested
	Never     bool   `json:"never,omitempty"`    // not compared since the node started
	Keys      uint64 `json:"keys"`               // approximate keys that differ
	BehindMS  int64  `json:"behind_ms"`          // since the last complete comparison began
	Sent      uint64 `json:"sent"`               // objects, in the current comparison
	Received  uint64 `json:"received"`           // likewise
}

// RepairPurge is a partition that has records to purge, at the node that leads its purge rounds.
type RepairPurge struct {
	Partition  uint32 `json:"partition"`
	Generation uint64 `json:"generation"` // rounds committed so far
	Tombstones uint64 `json:"tombstones"`
	Expiring   uint64 `json:"expiring"`
	Phase      string `json:"phase,omitempty"`   // of the current round
	Blocked    string `json:"blocked,omitempty"` // what the round is waiting for, or why none is running
	By         string `json:"by,omitempty"`      // the node that blocks it
	Count      uint64 `json:"count,omitempty"`   // how many hints or keys block it
	ForMS      int64  `json:"for_ms,omitempty"`  // how long it has been blocked
}

// RepairRequest is the body of POST /v1/repair. The zero value starts a comparison of all partitions.
type RepairRequest struct {
	Partition *int `json:"partition,omitempty"` // compare only this one
	// ForceFull asks instead for the forced recovery of Partitions, or of all that need it. The response is then
	// a ForcedFill, which is only a plan unless Apply is set.
	ForceFull  bool  `json:"force_full,omitempty"`
	Partitions []int `json:"partitions,omitempty"`
	Apply      bool  `json:"apply,omitempty"`
}

// RepairStart is the response to a RepairRequest without ForceFull.
type RepairStart struct {
	Asked []NodeAsked `json:"asked"`
}

// NodeAsked is one node's part of a RepairStart.
type NodeAsked struct {
	Node        string `json:"node"`
	Answered    bool   `json:"answered"`
	Comparisons int    `json:"comparisons"` // how many it will lead or request
}
