package protocol

// ForcedFill is the recovery of partitions that have lost their last full owner, for eventual buckets. It is the
// response to a RepairRequest with ForceFull.
type ForcedFill struct {
	Applied     bool               `json:"applied"` // if false, this is a plan and nothing has changed
	RingVersion uint64             `json:"ring_version"`
	Partitions  []ForcedPartition  `json:"partitions"`
	Refused     []RefusedPartition `json:"refused"` // only partitions that the request named
}

// ForcedPartition is a partition with no reachable full owner.
type ForcedPartition struct {
	Partition int          `json:"partition"`
	Epoch     uint64       `json:"epoch"`
	N         int          `json:"n"`        // none of its first n owners is both full and reachable
	GivesUp   []OwnerState `json:"gives_up"` // owners whose data is given up
	Full      []string     `json:"full"`     // nodes that become full; if none, the first new store starts empty
}

// RefusedPartition is a partition that does not need recovery, or cannot be recovered.
type RefusedPartition struct {
	Partition int    `json:"partition"`
	Reason    string `json:"reason"`
}

// OwnerState is the current state of one of a partition's stores.
type OwnerState struct {
	Node    string `json:"node"`
	State   string `json:"state"`   // as in RingNode, or "building" if it was never full
	Answers bool   `json:"answers"` // it is alive according to gossip, or has just answered
}

// RecoveryRequest is the body of POST /v1/cluster/recover. The zero value plans for every partition that needs
// recovery.
type RecoveryRequest struct {
	Partitions []int `json:"partitions,omitempty"`
	// From names at most two nodes whose logs are kept. The default is the reachable nodes with the newest logs.
	From  []string `json:"from,omitempty"`
	Apply bool     `json:"apply,omitempty"`
}

// Recovery is the recovery of partitions that have lost the majority of their members, for strong buckets.
type Recovery struct {
	Applied     bool                 `json:"applied"` // if false, this is a plan and nothing has changed
	RingVersion uint64               `json:"ring_version"`
	Partitions  []RecoveredPartition `json:"partitions"`
	Refused     []RefusedPartition   `json:"refused"`
	// Cluster is set if the Raft group has lost its majority. The whole cluster is then recovered at once,
	// including its partitions, and the lists above are empty.
	Cluster *Refound `json:"cluster,omitempty"`
}

// RecoveredPartition says how one partition continues.
type RecoveredPartition struct {
	Partition   int           `json:"partition"`
	Epoch       uint64        `json:"epoch"` // of its strong configuration before the recovery
	Incarnation uint64        `json:"incarnation"`
	Members     []MemberState `json:"members"`
	From        []string      `json:"from"` // nodes whose logs are kept
	Primary     string        `json:"primary"`
	GivesUp     []string      `json:"gives_up"` // excluded members; wipe them before they rejoin
	Empty       bool          `json:"empty"`    // no member has a log, so the partition restarts without keys
}

// MemberState is the current state of a member of a strong partition.
type MemberState struct {
	OwnerState
	Log *LogEnd `json:"log"` // nil if it did not report one
}

// LogEnd is the end of a store's log for one strong partition.
type LogEnd struct {
	Epoch  uint64 `json:"epoch"`
	Index  uint64 `json:"index"`
	Commit uint64 `json:"commit"` // the highest index that the store knows to be committed
	Intact bool   `json:"full"`   // false if the log is damaged or the store has lost state
}

// Refound describes what remains of a cluster whose Raft group has lost its majority, and what a recovery keeps.
type Refound struct {
	Refused string         `json:"refused,omitempty"` // why it cannot be done now
	Stores  []RefoundStore `json:"stores"`            // all stores in the ring, sorted by node name
	// PossibleLoss lists the partitions in which most owners are unreachable or some were rolled back.
	PossibleLoss []int `json:"possible_loss"`
	// PossibleLossStrong lists the strong partitions without a majority.
	PossibleLossStrong []int `json:"possible_loss_strong"`
	Partitions         int   `json:"partitions"` // of the whole ring
}

// States of a RefoundStore.
const (
	RefoundServes     = "in service"
	RefoundRolledBack = "rolled back" // its directory is older than the last start recorded in the ring
	RefoundDamaged    = "damaged"
	RefoundSilent     = "no answer"
)

// RefoundStore is a node's report of what its store holds.
type RefoundStore struct {
	Node        string  `json:"node"`
	Store       string  `json:"store"` // store id, 32 hex digits
	State       string  `json:"state"`
	RingVersion uint64  `json:"ring_version"` // the newest in its directory; higher means a more recent copy
	Keys        uint64  `json:"keys"`         // of eventual buckets
	Bytes       uint64  `json:"bytes"`
	Log         *LogEnd `json:"log"` // the newest position in its logs of strong partitions
}
