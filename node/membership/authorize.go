package membership

import (
	"fmt"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// remoteKinds are the commands that other nodes may propose to the leader. The rest, such as creating the
// cluster and its first ring, come only from the leader itself.
var remoteKinds = map[hashring.CommandKind]bool{
	hashring.KindRegister:      true,
	hashring.KindCreateBucket:  true,
	hashring.KindUpdateBucket:  true,
	hashring.KindDeleteBucket:  true,
	hashring.KindSetStoreState: true,
	hashring.KindSetFeature:    true,
	hashring.KindReplaceStore:  true,
	hashring.KindFilled:        true,
	hashring.KindPurge:         true,
	hashring.KindStrong:        true,
	hashring.KindForce:         true,
	hashring.KindPlaces:        true,
	hashring.KindRebalance:     true,
	hashring.KindSetReplicas:   true,
	hashring.KindSetHomeZone:   true,
	hashring.KindCreateToken:   true,
	hashring.KindRevokeToken:   true,
	hashring.KindRequireTrust:  true,
}

// authorize checks that the sender may propose c. A store may register only itself, and may not replace a
// store that this node sees alive. Only a full owner may declare another store full (E13).
func authorize(c *hashring.Command, from hashring.SID, v *gossip.View, r *hashring.Ring) error {
	about := from
	switch c.Kind {
	case hashring.KindRegister:
		about = c.Register.Store.SID
	case hashring.KindReplaceStore:
		about = c.ReplaceStore.Store.SID
		if v.Alive(c.ReplaceStore.Old) {
			return fmt.Errorf("store %s is alive and cannot be replaced", c.ReplaceStore.Old.Short())
		}
	case hashring.KindFilled:
		if r == nil {
			return errStarting
		}
		for _, pl := range c.Filled.Places {
			if pl.SID == from || !isFullOwner(r, pl.Partition, from) {
				return fmt.Errorf("store %s is not a full owner of partition %d and cannot have filled store %s",
					from.Short(), pl.Partition, pl.SID.Short())
			}
		}
	case hashring.KindPlaces:
		return authorizePlaces(c.Places, from, r)
	}
	if about != from {
		return fmt.Errorf("%s: store %s may not act for store %s", c.Kind, from.Short(), about.Short())
	}
	return nil
}

// authorizePlaces is authorize for place changes. A store reports its own progress in giving up a place
// and dropping the data. A full owner reports that another store has handed over.
func authorizePlaces(c *hashring.Places, from hashring.SID, r *hashring.Ring) error {
	for i := range c.Changes {
		ch := &c.Changes[i]
		own := true
		switch ch.Kind {
		case hashring.PlaceJoint, hashring.PlaceGone, hashring.PlaceDropped, hashring.PlaceCleared:
			own = ch.From == from
		case hashring.PlaceReturned, hashring.PlaceShorter, hashring.PlaceResized:
			if r == nil {
				return errStarting
			}
			own = ch.From != from && isFullOwner(r, ch.Partition, from)
		}
		if !own {
			return fmt.Errorf("partition %d: store %s may not report %s for store %s", ch.Partition, from.Short(), ch.Kind, ch.From.Short())
		}
	}
	return nil
}

func isFullOwner(r *hashring.Ring, partition uint32, sid hashring.SID) bool {
	role, owner := r.Role(partition, sid)
	return owner && role == hashring.Filled
}

// checkName refuses a command that registers a store under another node's name. The transport has already
// compared a verified hello with the certificate and the ring (X2).
func checkName(c *hashring.Command, from peer.Hello) error {
	name := from.Node
	switch c.Kind {
	case hashring.KindRegister:
		name = c.Register.Store.Node
	case hashring.KindReplaceStore:
		name = c.ReplaceStore.Store.Node
	}
	if from.Verified && name != from.Node {
		return fmt.Errorf("%s: node %s may not act for node %s", c.Kind, from.Node, name)
	}
	return nil
}

// checkVerified refuses a command that changes who has access, unless a node with a certificate proposes it.
// Anybody can be a plain peer, and a token would still be valid once trust is required (X3). The error is a
// *hashring.Refusal, so that the proposer does not retry.
func checkVerified(kind hashring.CommandKind, from peer.Hello) error {
	changesAccess := kind == hashring.KindCreateToken || kind == hashring.KindRevokeToken || kind == hashring.KindRequireTrust
	if from.Verified || !changesAccess {
		return nil
	}
	return &hashring.Refusal{
		Code:   "not_verified",
		Detail: fmt.Sprintf("%s reached the Raft leader without TLS: first restart all nodes with --trust", kind),
	}
}
