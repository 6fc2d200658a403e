package protocol

import "time"

// ClusterStatus is the response of GET /v1/cluster: the cluster's health as one node sees it.
type ClusterStatus struct {
	Cluster     string          `json:"cluster"` // cluster id, 32 hex digits
	RingVersion uint64          `json:"ring_version"`
	RaftLeader  string          `json:"raft_leader"` // node name; empty if none is known
	Voters      int             `json:"voters"`      // members of the Raft group that vote
	Nodes       []NodeStatus    `json:"nodes"`       // sorted by name
	Partitions  PartitionHealth `json:"partitions"`
	Strong      *StrongHealth   `json:"strong,omitempty"` // nil until there has been a strong bucket
	Hints       HintTotals      `json:"hints"`
	Repair      RepairTotals    `json:"repair"`
	// PossibleLoss is set once an operator has accepted the loss of data.
	PossibleLoss *PossibleLoss `json:"possible_loss,omitempty"`
	// TrustMode is TrustOff, TrustAccept or TrustRequire. It is empty until there is a ring.
	TrustMode string `json:"trust_mode,omitempty"`
	// Waiting explains why there is no ring yet.
	Waiting string `json:"waiting,omitempty"`
	// Foreign lists other clusters whose nodes were refused in the last few minutes.
	Foreign []ForeignCluster `json:"foreign_clusters,omitempty"`
	// StoresLeft is how many more stores the cluster can admit in its life. It is set once three quarters are used up.
	StoresLeft *int `json:"stores_left,omitempty"`
	// Testing lists the test-only options that are enabled, such as "n1 peer-via".
	Testing []string `json:"testing,omitempty"`
}

// NodeState describes a node by what it serves. A running process that serves nothing is not up.
type NodeState string

// The states of a node.
const (
	NodeUp       NodeState = "up"       // serves all that it owns
	NodeBuilding NodeState = "building" // serves, but some of its partitions are still being filled
	NodeStarting NodeState = "starting" // runs, but does not answer as an owner yet
	NodeRefused  NodeState = "refused"  // runs with a store that the other nodes reject
	NodeSuspect  NodeState = "suspect"  // its store is damaged or was rolled back, and serves nothing
	NodeDraining NodeState = "draining" // serves, and hands its replicas to others
	NodeDown     NodeState = "down"     // does not answer
	NodeStopped  NodeState = "stopped"  // has shut down gracefully
	NodeRetired  NodeState = "retired"  // was removed, and some partitions still list it
)

// Serves reports whether a node in this state serves its full replicas.
func (s NodeState) Serves() bool { return s == NodeUp || s == NodeBuilding || s == NodeDraining }

// NodeStatus is one registered store and the node that runs on it.
type NodeStatus struct {
	Name  string    `json:"name"`
	SID   string    `json:"sid"` // store id, 32 hex digits
	State NodeState `json:"state"`
	Alive bool      `json:"alive"` // according to gossip
	// DownSince is when any other node last saw a down or stopped node, or else the time recorded in the ring.
	// It is nil if unknown.
	DownSince  *time.Time `json:"down_since,omitempty"`
	Zone       string     `json:"zone"`
	Version    string     `json:"version"`    // of its binary; empty if the node did not answer
	Boot       uint64     `json:"boot"`       // how often its store has been started
	API        string     `json:"api"`        // address of its HTTP port
	Voter      bool       `json:"voter"`      // has a vote in the Raft group
	Partitions int        `json:"partitions"` // replica lists that hold the store
	Keys       uint64     `json:"keys"`       // live keys that it holds, in buckets of both modes
	Bytes      uint64     `json:"bytes"`      // approximate size of the records of eventual buckets
	Hints      uint64     `json:"hints"`      // held for other stores
	HintBytes  uint64     `json:"hint_bytes"`
	DebtKeys   uint64     `json:"debt_keys"` // approximate keys that differ from its peers' and are not repaired yet
	// Behind counts the partitions in which it may lack acknowledged writes, after a restart, a pause or a cut.
	Behind int `json:"behind_partitions,omitempty"`
	// Silent means that it has not been found down, but did not answer. Its figures are unknown, not zero.
	Silent bool `json:"silent,omitempty"`

	RoomBytes  *int64 `json:"room_bytes,omitempty"`        // free disk space that moves may use; nil if not reported
	DiskBytes  int64  `json:"disk_bytes,omitempty"`        // size of the store
	RateBytes  int64  `json:"repair_rate_bytes,omitempty"` // per second, now allowed for moves and repair
	DeadBytes  int64  `json:"dead_bytes,omitempty"`        // the part of DiskBytes that is deleted or overwritten
	Reclaiming bool   `json:"reclaiming,omitempty"`        // it is freeing those bytes

	Tasks []TaskStatus `json:"tasks,omitempty"` // its background tasks that have unfinished work

	Trust   *NodeTrust `json:"trust,omitempty"`   // nil without a trust directory
	Open    bool       `json:"open,omitempty"`    // other machines can use it without credentials
	Note    string     `json:"note,omitempty"`    // for the operator
	Testing []string   `json:"testing,omitempty"` // like ClusterStatus.Testing, without the node name
}

// TaskStatus is the progress of one kind of background work at one node. docs/OPERATIONS.md lists the tasks and their units.
type TaskStatus struct {
	Name string `json:"name"`
	Jobs int    `json:"jobs"` // due and unfinished
	Done uint64 `json:"done"` // since the node started
	Left uint64 `json:"left"` // an estimate

	// The rest describes the job that has made no progress for the longest time.
	StillMS   int64  `json:"still_ms"`
	Stalled   bool   `json:"stalled,omitempty"` // for five minutes or more
	Partition *int   `json:"partition,omitempty"`
	WaitsFor  string `json:"waits_for,omitempty"` // the node that holds it up, if known
}

// PartitionHealth counts partitions by how many owners serve them. Building replicas do not count.
type PartitionHealth struct {
	Total       int `json:"total"`
	OK          int `json:"ok"`           // every owner serves and is full
	Degraded    int `json:"degraded"`     // a quorum serves, but not all owners do, or a strong member lags
	BelowQuorum int `json:"below_quorum"` // some owners serve, but not a quorum
	Lost        int `json:"lost"`         // no full owner serves
}

// StrongHealth counts the partitions whose primary serves strong buckets.
type StrongHealth struct {
	Partitions int                 `json:"partitions"` // all of them, once a strong bucket has existed
	Active     int                 `json:"active"`     // those with a live, active primary
	Inactive   []InactivePartition `json:"inactive"`   // the first 64 of the rest
}

// InactivePartition is a partition whose strong buckets are not served.
type InactivePartition struct {
	ID      int     `json:"id"`
	Epoch   uint64  `json:"epoch"`
	Primary *string `json:"primary"` // node name; nil if it has none
	Why     string  `json:"why"`
}

// HintTotals sums the hints of all nodes that answered.
type HintTotals struct {
	Pending uint64 `json:"pending"`
	Bytes   uint64 `json:"bytes"`
	// DirtyPartitions counts partitions in which a store missed writes that could not be kept as hints.
	// They are compared in full once it is back.
	DirtyPartitions int `json:"dirty_partitions"`
}

// RepairTotals sums the known differences between replicas.
type RepairTotals struct {
	DebtKeys uint64 `json:"debt_keys"`
}

// PossibleLoss lists the partitions in which an operator has accepted the loss of data. Entries are permanent.
type PossibleLoss struct {
	Eventual []int `json:"eventual"` // by "quorate repair force-full"
	Strong   []int `json:"strong"`   // by "quorate ring recover"
}

// ForeignCluster is another cluster that this one has been in contact with.
type ForeignCluster struct {
	Cluster string   `json:"cluster"`           // its id, 32 hex digits
	Node    string   `json:"node"`              // its most recently seen node
	Address string   `json:"address"`           // of that node
	SeenBy  []string `json:"seen_by,omitempty"` // names of this cluster's nodes
}

// StopVerdict is the response of GET /v1/cluster/safe-to-stop.
type StopVerdict struct {
	Safe        bool                `json:"safe"`
	RingVersion uint64              `json:"ring_version"`
	Nodes       []string            `json:"nodes"`      // those that would be stopped
	Suffer      int                 `json:"suffer"`     // partitions that could then not be read or written
	Partitions  []AffectedPartition `json:"partitions"` // the first 100 of them
	Why         []string            `json:"why"`        // other reasons not to stop
	// Until lists the nodes that must be fully serving before it is safe. It is empty if it is safe already, or
	// if the cluster is simply too small.
	Until []string `json:"until"`
}

// AffectedPartition is a partition that would lose its quorum.
type AffectedPartition struct {
	Partition uint32 `json:"partition"`
	Why       string `json:"why"`
}

// Probe is the response of GET /livez and GET /readyz when they pass.
type Probe struct {
	Status string  `json:"status"`           // "live" or "ready"
	Checks []Check `json:"checks,omitempty"` // only for /readyz?verbose
}

// Overview is the response of GET /v1/overview: all that the console shows.
type Overview struct {
	Cluster  ClusterStatus        `json:"cluster"`
	Activity map[string]*Activity `json:"activity"` // by store id, of the nodes that reported it
	// LatencyBoundsUS holds the upper bound of each bin of Activity.Latency. The last bin also holds longer times.
	LatencyBoundsUS []int64 `json:"latency_bounds_us"`
	Layout          *Layout `json:"layout,omitempty"` // nil without a ring, or if the caller named its tag
	RefreshMS       int64   `json:"refresh_ms"`       // how long the caller should wait before it asks again
}

// Activity is what a node has served since it started. Rates are differences between two of them.
type Activity struct {
	UptimeMS int64             `json:"uptime_ms"`
	Latency  []uint64          `json:"latency"`         // requests in each bin, without trailing zeros
	Codes    map[string]uint64 `json:"codes,omitempty"` // requests by error code
	Backup   *BackupActivity   `json:"backup,omitempty"`
}

// BackupActivity is the last read of a backup. A backup goes through each bucket's partitions in order.
type BackupActivity struct {
	Bucket    string `json:"bucket"`
	Partition uint32 `json:"partition"`
	AgoMS     int64  `json:"ago_ms"`
}

// Layout is the part of an Overview that takes a walk over all partitions, and seldom changes.
type Layout struct {
	Tag    string                  `json:"tag"`    // changes when the layout does
	Stores map[string]*StoreLayout `json:"stores"` // by store id

	// The partitions that PartitionHealth and StrongHealth count.
	Degraded    []uint32 `json:"degraded,omitempty"`
	BelowQuorum []uint32 `json:"below_quorum,omitempty"`
	Lost        []uint32 `json:"lost,omitempty"`
	Inactive    []uint32 `json:"inactive,omitempty"`

	Operations []Operation       `json:"operations"`
	Restores   []RestoreProgress `json:"restores,omitempty"` // unfinished ones, sorted by bucket
}

// StoreLayout lists a store's partitions, and gives the StopVerdict for it alone.
type StoreLayout struct {
	Full     []uint32 `json:"full,omitempty"`
	Building []uint32 `json:"building,omitempty"` // being filled, or moving here
	Primary  []uint32 `json:"primary,omitempty"`
	Safe     bool     `json:"safe"`
	Suffer   int      `json:"suffer,omitempty"`
	Why      []string `json:"why,omitempty"`
}

// RestoreProgress is an unfinished restore.
type RestoreProgress struct {
	Bucket string `json:"bucket"`
	Left   uint32 `json:"left"` // partitions of the backup
}
