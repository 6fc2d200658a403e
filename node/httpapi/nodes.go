package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// nodeBody is the body of POST /v1/nodes/{name}:{action}.
type nodeBody struct {
	// FewerZones allows a drain to leave partitions in fewer zones.
	FewerZones bool `json:"fewer_zones"`
	// AcceptLoss allows removing a lost node that may hold the only copy of some data.
	AcceptLoss bool `json:"accept_loss"`
}

// nodeChanged is the response: the node's state in the ring and the operation in progress.
type nodeChanged struct {
	Node      string `json:"node"`
	SID       string `json:"sid"`
	State     string `json:"state"`
	Places    int    `json:"places"` // replicas that it still has
	Operation string `json:"operation,omitempty"`
}

// idAction splits "id:action" at the last colon.
func idAction(r *http.Request) (id, action string) {
	text := mux.Vars(r)["id"]
	if plain, err := url.PathUnescape(text); err == nil {
		text = plain
	}
	if i := strings.LastIndexByte(text, ':'); i >= 0 {
		return text[:i], text[i+1:]
	}
	return text, ""
}

// changeNode drains, undrains or removes a node.
func (c *call) changeNode() {
	name, action := idAction(c.r)
	var body nodeBody
	f := c.decodeOptional(&body, maxControlBody)
	if f == nil {
		c.a.b.RefreshRing(c.ctx)
		f = c.checkMoves()
	}
	var st *hashring.Store
	if f == nil {
		st, f = findNode(c.a.b.Ring(), name)
	}
	if f != nil {
		c.fail(f)
		return
	}
	switch action {
	case "drain":
		f = c.drain(st, body.FewerZones)
	case "undrain":
		f = c.undrain(st)
	case "decommission":
		f = c.remove(st, body.AcceptLoss)
	default:
		f = render.Refuse(protocol.NotFound, "no such action; nodes support :drain, :undrain and :decommission")
	}
	if f != nil {
		c.fail(f)
		return
	}
	r := c.a.b.Ring()
	out := nodeChanged{Node: name, SID: st.SID.String(), State: string(st.State), Places: r.Holding(st.SID).Places}
	if now, ok := r.Store(st.SID); ok {
		out.State = string(now.State)
	}
	status := http.StatusOK
	if out.State == string(hashring.StoreDraining) {
		status, out.Operation = http.StatusAccepted, drainID(name)
	}
	c.json(status, out)
}

// checkMoves checks that every node supports moves.
func (c *call) checkMoves() *render.Fault {
	r := c.a.b.Ring()
	if r == nil || !r.HasRing() {
		return render.Refuse(protocol.Starting, "the cluster has not been created yet")
	}
	if r.Feature < hashring.FeatureMoves {
		return render.Refuse(protocol.NotSupported, fmt.Sprintf("moving replicas needs every node to be upgraded first: the cluster is at feature level %d and needs %d", r.Feature, hashring.FeatureMoves))
	}
	return nil
}

func findNode(r *hashring.Ring, name string) (*hashring.Store, *render.Fault) {
	if st, ok := r.StoreByNode(name); ok {
		return st, nil
	}
	var names []string
	for i := range r.Stores {
		if r.Stores[i].State != hashring.StoreRetired {
			names = append(names, r.Stores[i].Node)
		}
	}
	slices.Sort(names)
	const most = 20
	text := strings.Join(names[:min(most, len(names))], ", ")
	if len(names) > most {
		text += ", ..."
	}
	return nil, render.Refuse(protocol.NotFound, fmt.Sprintf("no node %s in the ring; it has %d: %s", quoteShort(name), len(names), text))
}

// withDraining returns a copy of s in which the given stores are draining.
func withDraining(s *hashring.State, sids ...hashring.SID) *hashring.State {
	next := *s
	next.Stores = slices.Clone(next.Stores)
	for i := range next.Stores {
		if slices.Contains(sids, next.Stores[i].SID) {
			next.Stores[i].State = hashring.StoreDraining
		}
	}
	return &next
}

func (c *call) drain(st *hashring.Store, fewerZones bool) *render.Fault {
	if st.State == hashring.StoreDraining {
		return nil
	}
	s := c.a.b.Ring().State
	ahead := c.a.forecast(withDraining(s, st.SID), c.clusterNodes())
	if why := cmp.Or(ahead.objection(fewerZones), secondDrain(s, st)); why != "" {
		return render.Refuse(protocol.Conflict, "node "+st.Node+" cannot be drained: "+why)
	}
	return c.setStore(st, hashring.StoreDraining)
}

// secondDrain returns an objection if draining these stores would run two drains at once.
func secondDrain(s *hashring.State, stores ...*hashring.Store) string {
	if len(stores) > 1 {
		return fmt.Sprintf("it drains %d nodes, but nodes must drain one at a time", len(stores))
	}
	if len(stores) == 1 && stores[0].State != hashring.StoreDraining {
		if why := s.OtherDrain(stores[0].SID); why != nil {
			return why.Detail
		}
	}
	return ""
}

func (c *call) undrain(st *hashring.Store) *render.Fault {
	if st.State != hashring.StoreDraining {
		return render.Refuse(protocol.Conflict, "node "+st.Node+" is not draining; it is "+string(st.State))
	}
	return c.setStore(st, hashring.StoreUp)
}

// remove retires a store that is drained or lost.
func (c *call) remove(st *hashring.Store, acceptLoss bool) *render.Fault {
	h := c.a.b.Ring().Holding(st.SID)
	if !h.Drained() {
		if c.a.b.Alive(st.SID) {
			what := "drain it first"
			if st.State == hashring.StoreDraining {
				what = `wait until it is drained; "quorate ring moves" shows what that waits for`
			}
			return render.Refuse(protocol.Conflict, fmt.Sprintf("node %s is running, or was seconds ago, and %d partitions depend on it: %s", st.Node, h.Counted, what))
		}
		if !acceptLoss {
			return render.Refuse(protocol.Conflict, fmt.Sprintf("node %s does not answer and was not drained: %d partitions depend on it, and %d that were rebuilt elsewhere are waiting for its data. "+
				"Acknowledged writes and hints that only it holds would be lost; accept that with accept_loss (node remove --yes)", st.Node, h.Counted, h.Absent))
		}
	}
	if !acceptLoss {
		nodes := c.a.b.Cluster(c.ctx).Nodes
		if hints := hintsAt(nodes, st.SID); hints > 0 {
			return render.Refuse(protocol.Conflict, fmt.Sprintf("node %s keeps %d hints for other nodes, which may be the only copies of acknowledged writes: "+
				"wait until they are delivered, or accept their loss with accept_loss (node remove --yes)", st.Node, hints))
		}
		silent := slices.ContainsFunc(nodes, func(n NodeStatus) bool { return n.SID == st.SID.String() && n.Version == "" })
		if silent || !c.a.b.Alive(st.SID) {
			return render.Refuse(protocol.Conflict, fmt.Sprintf("node %s does not answer. It owns no partitions, but may keep hints that are the only copies of acknowledged writes: "+
				"start it again, or accept their loss with accept_loss (node remove --yes)", st.Node))
		}
	}
	return c.setStore(st, hashring.StoreRetired)
}

// hintsAt returns the number of hints that a store reports holding.
func hintsAt(nodes []NodeStatus, sid hashring.SID) uint64 {
	for i := range nodes {
		if nodes[i].SID == sid.String() {
			return nodes[i].Hints
		}
	}
	return 0
}

// setStore commits a store's new state. It succeeds if the store is already in that state.
func (c *call) setStore(st *hashring.Store, state hashring.StoreState) *render.Fault {
	alone := state == hashring.StoreDraining && c.a.b.Ring().Feature >= hashring.FeatureLog // two operators may race
	_, err := c.propose(hashring.Command{Kind: hashring.KindSetStoreState, SetStoreState: &hashring.SetStoreState{SID: st.SID, State: state, Boot: st.Boot, Alone: alone}})
	return movesFault(err)
}

// movesFault is proposeFault for node and move commands. A refusal by the ring becomes a conflict.
func movesFault(err error) *render.Fault {
	var refusal *hashring.Refusal
	switch {
	case err == nil, errors.Is(err, hashring.ErrSame):
		return nil
	case errors.Is(err, hashring.ErrNotSupported), errors.Is(err, hashring.ErrNoCluster):
	case errors.As(err, &refusal):
		return render.Refuse(protocol.Conflict, refusal.Error())
	}
	return proposeFault(err)
}

// clusterNodes returns the status of all nodes, including their own reports.
func (c *call) clusterNodes() []NodeStatus {
	if nodes := c.a.b.Cluster(c.ctx).Nodes; nodes != nil {
		return nodes
	}
	return NodesFromRing(c.a.b.Ring(), func(sid hashring.SID) Liveness { return Liveness{Alive: c.a.b.Alive(sid)} })
}
