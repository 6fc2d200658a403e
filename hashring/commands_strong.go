package hashring

// StrongKind is one kind of change of a partition's strong configuration
// (PROTOCOLS.md, 3.1).
type StrongKind string

// Kinds of strong changes. The values are stored in the Raft log. All but activate and learners begin a
// new epoch, which is not yet activated.
const (
	StrongPrimary  StrongKind = "primary"  // T1: Primary, a member of the sets, leads the next epoch
	StrongJoint    StrongKind = "joint"    // T2: [V] -> [V, Stores]; Primary defaults to the current one
	StrongSettle   StrongKind = "settle"   // T3: [V, V'] -> [V'], if the joint epoch is activated; the primary must be in V'
	StrongAbort    StrongKind = "abort"    // T4: [V, V'] -> [V]; the primary must be in V
	StrongRecover  StrongKind = "recover"  // T5, operator only: continue with one or two Stores, including Primary; may lose data
	StrongActivate StrongKind = "activate" // the primary of the epoch has committed its barrier
	StrongLearners StrongKind = "learners" // set the learners to Stores
)

// StrongChange is a compare-and-swap on one partition's strong configuration.
type StrongChange struct {
	Partition uint32     `json:"partition"`
	Epoch     uint64     `json:"epoch"` // the expected Strong.Epoch
	Kind      StrongKind `json:"kind"`
	Primary   SID        `json:"primary,omitzero"`
	Stores    []SID      `json:"stores,omitempty"`
}

// StrongChanges is a batch of changes in strictly ascending partition order. Apply skips changes that it
// refuses, usually for a stale epoch. If it refuses all, it returns the first error.
type StrongChanges struct {
	Changes []StrongChange `json:"changes"` // 1..MaxPlaces
}
