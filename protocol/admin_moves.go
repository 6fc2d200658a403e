package protocol

// NodeChangeRequest is the body of POST /v1/nodes/{name}:drain, :undrain and :decommission.
type NodeChangeRequest struct {
	// FewerZones allows a drain to leave partitions in fewer zones.
	FewerZones bool `json:"fewer_zones,omitempty"`
	// AcceptLoss allows the removal of a lost node that may hold the only copy of some data.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// NodeChange is the response to a NodeChangeRequest.
type NodeChange struct {
	Node      string `json:"node"`
	SID       string `json:"sid"`
	State     string `json:"state"`               // as in RingNode
	Places    int    `json:"places"`              // replicas that it still has
	Operation string `json:"operation,omitempty"` // the id of its drain, while it is draining
}

// PlanRequest is the body of POST /v1/cluster/plans. The zero value plans for the ring as it is.
type PlanRequest struct {
	Drain      []string `json:"drain,omitempty"`       // node names
	FewerZones bool     `json:"fewer_zones,omitempty"` // as in NodeChangeRequest
}

// Plan shows which replicas would move. POST /v1/cluster/plans/{id}:apply carries it out.
type Plan struct {
	ID          string        `json:"id"`
	RingVersion uint64        `json:"ring_version"`
	Moves       []PlannedMove `json:"moves"`
	Bytes       int64         `json:"bytes"`              // estimated, of all moves
	RateBytes   int64         `json:"rate_bytes"`         // per second, now allowed for each node
	TakesMS     *int64        `json:"takes_ms,omitempty"` // at that rate; nil if unknown
	Nodes       []PlannedNode `json:"nodes"`              // sorted by name
	// FewerZones counts the partitions that end up in fewer zones.
	FewerZones int `json:"fewer_zones"`
	// Exposed counts those that end up one node failure away from losing their quorum. Moves expose no others,
	// since both stores hold a replica while it moves.
	Exposed int     `json:"exposed"`
	Refused *string `json:"refused"` // why the plan cannot be applied; nil if it can
	// WaitingFor names the nodes that are away and for which further moves wait. Note says how to end the wait.
	WaitingFor []string `json:"waiting_for,omitempty"`
	Note       string   `json:"note,omitempty"`
}

// PlannedMove is one move of a Plan.
type PlannedMove struct {
	Partition uint32 `json:"partition"`
	From      string `json:"from,omitempty"` // node name; empty for an additional replica
	To        string `json:"to"`
}

// PlannedNode is one node's share of a Plan.
type PlannedNode struct {
	Name          string `json:"name"`
	Zone          string `json:"zone"`
	Places        int    `json:"places"`      // replicas that it has now
	PlacesThen    int    `json:"places_then"` // and afterwards
	ReceivesBytes int64  `json:"receives_bytes"`
	SendsBytes    int64  `json:"sends_bytes"`
	// RoomWorstBytes is the disk space left for moves before the node drops the replicas that it hands over. It
	// is nil if the node did not report its free space.
	RoomWorstBytes *int64 `json:"room_worst_bytes"`
}

// Kinds of an Operation.
const (
	OperationMoves = "moves" // all moves together; this is also its id
	OperationDrain = "drain" // its id is given by DrainID
)

// DrainID returns the id of the operation that drains a node.
func DrainID(node string) string { return OperationDrain + "-" + node }

// States of an Operation.
const (
	OperationRunning = "running"
	OperationPaused  = "paused"
	OperationDone    = "done"
)

// Operation is long-running work. It is the response of GET /v1/operations/{id}.
type Operation struct {
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	State     string `json:"state"`
	Node      string `json:"node,omitempty"`   // the one that is drained
	Left      int    `json:"left"`             // replicas that are still to be moved
	Moving    int    `json:"moving"`           // those of them in progress
	BytesLeft int64  `json:"bytes_left"`       // estimated
	RateBytes int64  `json:"rate_bytes"`       // per second, now allowed for each node
	ETAMS     *int64 `json:"eta_ms,omitempty"` // time left at that rate; nil if unknown, or while it waits
	// WaitingFor names the nodes that are away and without which it cannot finish. Note says how to end the wait.
	WaitingFor []string `json:"waiting_for,omitempty"`
	Note       string   `json:"note,omitempty"`
}

// OperationList is the response of GET /v1/operations, and of the calls that start or change an operation.
type OperationList struct {
	RingVersion uint64      `json:"ring_version"`
	Paused      bool        `json:"paused"`
	Operations  []Operation `json:"operations"` // first that of all moves, then the drains
	Moves       []Move      `json:"moves"`      // those in progress
}

// Move is a replica that is being moved or built.
type Move struct {
	Partition uint32 `json:"partition"`
	From      string `json:"from,omitempty"` // node name; empty for a build
	To        string `json:"to"`
	Stage     string `json:"stage"` // copy, joint or build
}
