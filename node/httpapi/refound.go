package httpapi

import (
	"errors"
	"net/http"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/api"
)

// Refound describes what remains of a cluster whose Raft group has lost its majority, and what a recovery
// would keep. It is the first step of POST /v1/cluster/recover.
type Refound struct {
	Refused string         `json:"refused,omitempty"` // why it cannot be done now
	Stores  []RefoundStore `json:"stores"`            // all stores in the ring, sorted by node name
	// PossibleLoss lists the partitions in which most owners are unreachable or some were rolled back.
	// PossibleLossStrong lists the strong partitions without a majority.
	PossibleLoss       []int `json:"possible_loss"`
	PossibleLossStrong []int `json:"possible_loss_strong"`
	Partitions         int   `json:"partitions"` // total
}

// States of a store in a Refound.
const (
	RefoundServes     = "in service"
	RefoundRolledBack = "rolled back" // its directory is older than the last start recorded in the ring (D6)
	RefoundDamaged    = "damaged"
	RefoundSilent     = "no answer"
)

// RefoundStore is a node's report of what its store holds.
type RefoundStore struct {
	Node        string       `json:"node"`
	Store       hashring.SID `json:"store"`
	State       string       `json:"state"`
	RingVersion uint64       `json:"ring_version"` // the newest in its directory; higher means a more recent copy
	Keys        uint64       `json:"keys"`         // of eventual buckets
	Bytes       uint64       `json:"bytes"`
	Log         *StrongLog   `json:"log"` // the newest position in its logs of strong partitions
}

// refound answers the request and returns true if the Raft group has lost its majority.
func (c *call) refound(apply bool) bool {
	plan, err := c.a.b.Refound(c.ctx, apply)
	switch {
	case errors.Is(err, ErrMaybeProposed):
		c.fail(proposeFault(err))
	case err != nil:
		c.fail(api.Refuse(api.Conflict, err.Error()))
	case plan == nil:
		return false
	default:
		out := recoverJSON{Applied: apply, Partitions: []recoveredJSON{}, Refused: []refusedJSON{}, Cluster: plan}
		if r := c.a.b.Ring(); r != nil {
			out.RingVersion = r.Version
		}
		c.json(http.StatusOK, out)
	}
	return true
}
