package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// Trust modes of a cluster.
const (
	TrustOff     = "off"     // no node has a trust directory
	TrustAccept  = "accept"  // some have, but plain callers are still served
	TrustRequire = "require" // they are not
)

// NodeTrust describes the trust directory that a node has loaded. Certificates and keys appear as
// fingerprints.
type NodeTrust struct {
	Certificate string    `json:"certificate"`
	Expires     time.Time `json:"expires"`
	Issuer      string    `json:"issuer"`
	Authorities []string  `json:"authorities"`
	GossipKeys  []string  `json:"gossip_keys"`           // the first one seals
	PlainPeers  []string  `json:"plain_peers,omitempty"` // nodes that it is connected to without TLS
	Problem     string    `json:"problem,omitempty"`     // why the files on disk are not in use
}

// TrustMode returns the mode of a cluster.
func TrustMode(r *hashring.Ring, nodes []NodeStatus) string {
	switch {
	case r.TrustRequired:
		return TrustRequire
	case slices.ContainsFunc(nodes, func(n NodeStatus) bool { return n.Trust != nil }):
		return TrustAccept
	}
	return TrustOff
}

// TrustObstacles returns an error that names the nodes which requiring trust would cut off (X3), or nil.
func TrustObstacles(r *hashring.Ring, nodes []NodeStatus) error {
	var why []string
	for _, n := range nodes {
		if st, ok := r.StoreByNode(n.Name); ok && st.SID.String() == n.SID { // not a retired store
			if text := n.trustObstacle(nodes); text != "" {
				why = append(why, n.Name+" "+text)
			}
		}
	}
	if why == nil {
		return nil
	}
	slices.Sort(why)
	return fmt.Errorf("trust cannot be required yet: %s", strings.Join(why, "; "))
}

func (n *NodeStatus) trustObstacle(all []NodeStatus) string {
	switch {
	case n.Version == "":
		return "does not answer: start it or remove it"
	case n.Trust == nil:
		return "still speaks plain: restart it with --trust"
	}
	for _, other := range all {
		switch {
		case other.Trust == nil:
		case slices.Contains(n.Trust.PlainPeers, other.Name):
			return "still has a plain connection to " + other.Name
		case !slices.Contains(n.Trust.Authorities, other.Trust.Issuer):
			return "does not trust the authority of " + other.Name
		case len(other.Trust.GossipKeys) == 0 || !slices.Contains(n.Trust.GossipKeys, other.Trust.GossipKeys[0]):
			return "lacks the gossip key of " + other.Name
		}
	}
	return ""
}

// trustJSON is the request and the response of POST /v1/cluster/trust.
type trustJSON struct {
	Mode string `json:"mode"`
}

// requireTrust ends the acceptance of plain callers.
func (c *call) requireTrust() {
	var body trustJSON
	f := c.decode(&body, maxControlBody)
	if f == nil && body.Mode != TrustRequire {
		f = render.Refuse(protocol.InvalidArgument, `mode must be "require": there is no way back from it`)
	}
	if f == nil {
		f = c.checkTrust()
	}
	if f == nil {
		_, err := c.propose(hashring.Command{Kind: hashring.KindRequireTrust, RequireTrust: &hashring.RequireTrust{}})
		f = movesFault(err)
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusOK, body)
}

func (c *call) checkTrust() *render.Fault {
	c.a.b.RefreshRing(c.ctx)
	r := c.a.b.Ring()
	if r == nil || !r.HasRing() {
		return render.Refuse(protocol.Starting, "the cluster has not been created yet")
	}
	if r.TrustRequired {
		return nil
	}
	if err := TrustObstacles(r, c.clusterNodes()); err != nil {
		return render.Refuse(protocol.Conflict, err.Error())
	}
	return nil
}
