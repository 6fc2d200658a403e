package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// Trust changes a cluster's trust mode.
type Trust struct {
	ring     *ringAccess
	surveyor *surveyor
}

// Set ends the acceptance of callers without TLS. It refuses any mode but protocol.TrustRequire, and refuses that
// too while it would cut a node off.
func (t *Trust) Set(ctx context.Context, timeout time.Duration, setting *protocol.TrustSetting) error {
	if setting.Mode != protocol.TrustRequire {
		return refuse(protocol.InvalidArgument, `mode must be "require": there is no way back from it`)
	}
	ring, err := t.ring.latest(ctx)
	if err != nil {
		return err
	}
	if !ring.TrustRequired {
		if err := TrustObstacles(ring, t.surveyor.survey(ctx).Nodes); err != nil {
			return refuse(protocol.Conflict, "%v", err)
		}
	}
	return t.ring.edit(timeout).ensure(ctx, hashring.Command{Kind: hashring.KindRequireTrust, RequireTrust: &hashring.RequireTrust{}})
}

// TrustMode returns the mode of a cluster, for protocol.ClusterStatus.
func TrustMode(ring *hashring.Ring, nodes []protocol.NodeStatus) string {
	switch {
	case ring.TrustRequired:
		return protocol.TrustRequire
	case slices.ContainsFunc(nodes, func(node protocol.NodeStatus) bool { return node.Trust != nil }):
		return protocol.TrustAccept
	}
	return protocol.TrustOff
}

// TrustObstacles returns an error that names the nodes which requiring trust would cut off (X3), or nil.
func TrustObstacles(ring *hashring.Ring, nodes []protocol.NodeStatus) error {
	var obstacles []string
	for i := range nodes {
		node := &nodes[i]
		store, ok := ring.StoreByNode(node.Name)
		if !ok || store.SID.String() != node.SID {
			continue // a retired store
		}
		if obstacle := trustObstacle(node, nodes); obstacle != "" {
			obstacles = append(obstacles, node.Name+" "+obstacle)
		}
	}
	if len(obstacles) == 0 {
		return nil
	}
	slices.Sort(obstacles)
	return fmt.Errorf("trust cannot be required yet: %s", strings.Join(obstacles, "; "))
}

// trustObstacle returns why a node could not talk to all others over TLS, or "" if it could.
func trustObstacle(node *protocol.NodeStatus, all []protocol.NodeStatus) string {
	switch {
	case !reported(node):
		return "does not answer: start it or remove it"
	case node.Trust == nil:
		return "still speaks plain: restart it with --trust"
	}
	for _, other := range all {
		if other.Trust == nil {
			continue // that is an obstacle of the other node
		}
		opensGossip := len(other.Trust.GossipKeys) > 0 && slices.Contains(node.Trust.GossipKeys, other.Trust.GossipKeys[0])
		switch {
		case slices.Contains(node.Trust.PlainPeers, other.Name):
			return "still has a plain connection to " + other.Name
		case !slices.Contains(node.Trust.Authorities, other.Trust.Issuer):
			return "does not trust the authority of " + other.Name
		case !opensGossip:
			return "lacks the gossip key of " + other.Name
		}
	}
	return ""
}
