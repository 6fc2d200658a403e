package protocol

// Ring is the response of GET /v1/cluster/ring: which nodes own which partitions.
type Ring struct {
	Version    uint64          `json:"ring_version"`
	Cluster    string          `json:"cluster"`    // cluster id, 32 hex digits
	Replicas   int             `json:"replicas"`   // the length of a replica list, and the highest n of a bucket
	Partitions []RingPartition `json:"partitions"` // by id; empty until the cluster has been created
	Nodes      []RingNode      `json:"nodes"`
	HomeZone   string          `json:"home_zone,omitempty"` // the zone that should have the primaries
	// RoundTripMS is the time from the answering node to its farthest peer and back. It is 0 in one room.
	RoundTripMS int64 `json:"round_trip_ms,omitempty"`
}

// RingPartition is a partition and its owners, which are given by node name.
type RingPartition struct {
	ID       int      `json:"id"`
	Epoch    uint64   `json:"epoch"`
	Primary  *string  `json:"primary"`            // for strong buckets; nil until one is chosen
	Replicas []string `json:"replicas"`           // a bucket uses the first n
	Building []string `json:"building,omitempty"` // replicas that are being filled
	// PossibleLoss is set if an operator has given up the partition's last full owner.
	PossibleLoss bool `json:"possible_loss,omitempty"`
	// Strong is nil until the first strong bucket is created.
	Strong *RingStrong `json:"strong,omitempty"`
}

// RingStrong is the configuration of a partition for strong buckets.
type RingStrong struct {
	Epoch  uint64 `json:"epoch"`
	Active bool   `json:"active"` // this epoch's primary has started serving
	// Sets holds the members' node names. A quorum is a majority of each set. There are two while members change.
	Sets [][]string `json:"sets"`
	// Learners are being filled: they receive every write but do not count towards a quorum.
	Learners     []string `json:"learners,omitempty"`
	PossibleLoss bool     `json:"possible_loss,omitempty"` // an operator has forced a recovery
}

// RingNode is one registered store and the node that runs on it.
type RingNode struct {
	Name   string `json:"name"`
	SID    string `json:"sid"` // store id, 32 hex digits
	Zone   string `json:"zone"`
	State  string `json:"state"`            // as the ring records it: up, suspect, down, draining or retired
	API    string `json:"api"`              // address of its HTTP port
	Peer   string `json:"peer"`             // address of its peer port
	Frames string `json:"frames,omitempty"` // address of its frames port, if it has one
}

// Location is the response of GET /v1/cluster/locate: the nodes that are responsible for a key, whether or not
// the key exists.
type Location struct {
	Partition uint32   `json:"partition"`
	Epoch     uint64   `json:"epoch"`
	Primary   *string  `json:"primary"`   // nil for an eventual bucket, and until one is chosen
	Replicas  []string `json:"replicas"`  // the owners, or for a strong bucket the members
	Fallbacks []string `json:"fallbacks"` // in the order they are tried; empty for a strong bucket
}

// Inspection is the response of GET /v1/inspect: the copy of a key on each owner and holder of a hint.
type Inspection struct {
	Key         string             `json:"key"`             // invalid UTF-8 is replaced by U+FFFD
	Key64       string             `json:"key64,omitempty"` // the exact key in base64url, if it is not UTF-8
	Partition   uint32             `json:"partition"`
	Epoch       uint64             `json:"epoch"`
	RingVersion uint64             `json:"ring_version"`
	Replicas    []InspectedReplica `json:"replicas"`
}

// InspectedReplica is one store's copy of a key.
type InspectedReplica struct {
	Node   string   `json:"node"`
	SID    string   `json:"sid"`
	Role   string   `json:"role"`             // owner or fallback
	State  string   `json:"state"`            // present, tombstone, absent, unreachable, suspect or building
	ETag   string   `json:"etag"`             // empty if the replica holds nothing
	Dots   []string `json:"dots"`             // one for each sibling
	Size   int      `json:"size"`             // approximate bytes
	HLC    string   `json:"hlc,omitempty"`    // the newest timestamp
	AgeMS  *int64   `json:"age_ms,omitempty"` // since that timestamp, by the answering node's clock
	InSync bool     `json:"in_sync"`          // equal to the merge of all owners that answered
}

// PrimaryMoveRequest is the body of POST /v1/cluster/primaries.
type PrimaryMoveRequest struct {
	Partition *int   `json:"partition,omitempty"` // required
	To        string `json:"to"`                  // node name of one of the partition's members
}

// PrimaryMove is a hand-over that has been requested. It is done when the Ring shows it.
type PrimaryMove struct {
	Partition int     `json:"partition"`
	From      *string `json:"from"` // nil if the partition has no primary
	To        string  `json:"to"`
	Epoch     uint64  `json:"epoch"` // of the partition's strong configuration before the move
}

// ReplicasRequest is the body of POST /v1/cluster/replicas.
type ReplicasRequest struct {
	Replicas int `json:"replicas"` // the new length of each partition's replica list
}

// ReplicaCount is the response of POST /v1/cluster/replicas.
type ReplicaCount struct {
	Replicas int `json:"replicas"`
	Becomes  int `json:"becomes,omitempty"` // the target, while replica lists are still shrinking
}

// HomeZoneRequest is the body of POST /v1/cluster/home-zone.
type HomeZoneRequest struct {
	Zone *string `json:"zone"` // required; "" spreads the primaries over all nodes again
}

// HomeZone is the response of POST /v1/cluster/home-zone.
type HomeZone struct {
	Zone string `json:"zone"`
	// Warnings say, as sentences, which failures stop strong buckets with this setting.
	Warnings []string `json:"warnings,omitempty"`
}
