package httpapi

import (
	"errors"
	"net/http"

	"github.com/quoratedb/quorate/hashring"
)

// Refound is what is left of a cluster whose Raft group has lost its majority, and what it
// would go on with: the first step of POST /v1/cluster/recover.
type Refound struct {
	Refused string         `json:"refused,omitempty"` // why it cannot be done now
	Stores  []RefoundStore `json:"stores"`            // of the ring, by node name
	// PossibleLoss are the partitions of eventual buckets in which most owners do not answer,
	// or some were rolled back; PossibleLossStrong those of strong ones without a majority.
	PossibleLoss       []int `json:"possible_loss"`
	PossibleLossStrong []int `json:"possible_loss_strong"`
	Partitions         int   `json:"partitions"` // in all
}

// How a store stands in a Refound.
const (
	RefoundServes     = "in service"
	RefoundRolledBack = "rolled back" // its directory is older than the start that the ring knows (D6)
	RefoundDamaged    = "damaged"
	RefoundSilent     = "no answer"
)

// RefoundStore is what a store holds, as its node says.
type RefoundStore struct {
	Node        string       `json:"node"`
	Store       hashring.SID `json:"store"`
	State       string       `json:"state"`
	RingVersion uint64       `json:"ring_version"` // the newest that its directory has: the higher, the newer
	Keys        uint64       `json:"keys"`         // of eventual buckets
	Bytes       uint64       `json:"bytes"`
	Log         *StrongLog   `json:"log"` // the newest position in its logs of strong partitions
}

// refound answers the request when the Raft group has lost its majority; false: it has not.
func (c *call) refound(apply bool) bool {
	plan, err := c.a.b.Refound(c.ctx, apply)
	switch {
	case errors.Is(err, ErrMaybeProposed):
		c.fail(proposeFault(err))
	case err != nil:
		c.fail(refuse(codeConflict, err.Error()))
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
