package membership

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// A node with a certificate speaks only for itself (X2). The transport has compared a verified hello with
// the certificate and the ring. The checks here compare what a call or an answer says with that hello.

// owns reports whether a node may use a store id: the ring gives it to that node, or to none yet.
func (l *Lifecycle) owns(node string, sid hashring.SID) bool {
	if sid == l.self || sid == l.alias {
		return node == l.cfg.Name
	}
	if r := l.ring.Load(); r != nil {
		if st, ok := r.Store(sid); ok {
			return st.Node == node
		}
	}
	return true
}

// seenOf returns the process last seen running the caller's store. It ignores what another node claimed
// before the store was registered. l.mu must be held.
func (l *Lifecycle) seenOf(h peer.Hello) (seenProcess, bool) {
	s, ok := l.seen[h.SID]
	if !ok || h.Verified && s.node != h.Node {
		return seenProcess{}, false
	}
	return s, true
}

// checkName refuses a command that registers a store under another node's name.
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
	if from.Verified || kind != hashring.KindCreateToken && kind != hashring.KindRevokeToken && kind != hashring.KindRequireTrust {
		return nil
	}
	return &hashring.Refusal{Code: "not_verified", Detail: fmt.Sprintf("%s reached the Raft leader without TLS: first restart all nodes with --trust", kind)}
}

// checkAnswer refuses an answer that describes another node's store as the answerer's own.
func (l *Lifecycle) checkAnswer(answer versioned, from peer.Hello) error {
	var sid hashring.SID
	switch a := answer.(type) {
	case *clusterResponse:
		sid = a.SID
	case *surveyResponse:
		sid = a.SID
	default:
		return nil
	}
	if from.Verified && !l.owns(from.Node, sid) {
		return fmt.Errorf("node %s may not answer for store %s", from.Node, sid.Short())
	}
	return nil
}

// firstCommand creates the cluster. One that requires trust starts at that feature level, so that it is
// never open, and no older build could join it anyway.
func (l *Lifecycle) firstCommand() hashring.Command {
	c := &hashring.Init{Cluster: l.cluster(), Replicas: l.cfg.Replicas, Feature: min(firstFeature, l.cfg.Feature)}
	if l.cfg.RequireTrust {
		c.TrustRequired = true
	}
	return hashring.Command{Kind: hashring.KindInit, Init: c}
}
