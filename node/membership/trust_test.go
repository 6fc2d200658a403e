package membership

import (
	"context"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/peer"
)

// answering answers every call with one payload, as the verified node c.
type answering struct {
	transport
	with versioned
}

func (a answering) Ask(context.Context, string, string, []byte) ([]byte, peer.Hello, error) {
	b, err := encodePayload(a.with)
	return b, peer.Hello{Node: "c", Verified: true}, err
}

func TestACertificateSpeaksOnlyForItsNode(t *testing.T) {
	all := fakeLives(3)
	a := all[0]
	b := all[1]
	c := all[2]
	st := &hashring.State{Version: 1, Cluster: hashring.SID{7}, Feature: hashring.FeatureMin, Replicas: 3}
	for _, l := range all {
		must(t, l.cfg.Store.SetCluster(st.Cluster))
		st.Stores = append(st.Stores, l.self.entry())
	}
	a.rings.publish(hashring.NewRing(st))
	verified := func(l *Lifecycle, sid hashring.SID, boot uint64) peer.Hello {
		h := hello(l)
		h.SID = sid
		h.Boot = boot
		h.Verified = true
		return h
	}
	unregistered := hashring.SID{9}
	owns := a.PeerHooks(peer.Config{}).Owns
	if owns("c", a.self.sid) || owns("c", b.self.sid) || !owns("c", c.self.sid) || !owns("c", unregistered) {
		t.Error("wrong owners")
	}

	// c claims a late boot of a store that b is about to register.
	must(t, a.admission.recordProcess(verified(c, unregistered, 99), &clusterRequest{}))
	must(t, a.admission.acceptStart(verified(b, unregistered, 1), &clusterRequest{}))

	// c takes b's name for a store of its own.
	taken := hashring.Store{SID: unregistered, Node: "b", API: "h:1", Gossip: "h:2", Peer: "h:3", Boot: 1, State: hashring.StoreUp}
	for _, cmd := range []hashring.Command{{Kind: hashring.KindRegister, Register: &hashring.Register{Store: taken}},
		{Kind: hashring.KindReplaceStore, ReplaceStore: &hashring.ReplaceStore{Old: hashring.SID{8}, Boot: 1, Store: taken}}} {
		encoded, err := hashring.EncodeCommand(cmd)
		must(t, err)
		payload, err := encodePayload(proposeRequest{head: currentHead, Command: encoded})
		must(t, err)
		if _, err := a.Control(t.Context(), verified(c, unregistered, 1), methodPropose,
			payload); err == nil || !strings.Contains(err.Error(), "may not act for node b") {
			t.Errorf("%s: got %v, want a refusal to act for node b", cmd.Kind, err)
		}
	}

	// c answers as if it ran b's store, or a copy of a's.
	parts := *a.links.parts.Load()
	a.links.parts.Store(&parts)
	for sid, believed := range map[hashring.SID]bool{a.self.sid: false, b.self.sid: false, c.self.sid: true} {
		parts.peer = answering{with: clusterResponse{head: currentHead, SID: sid}}
		if err := a.links.ask(t.Context(), "c", methodCluster, a.links.introduction(), &clusterResponse{}); (err == nil) != believed {
			t.Errorf("an introduction answered for %s: %v", sid.Short(), err)
		}
		parts.peer = answering{with: surveyResponse{head: currentHead, SID: sid}}
		if err := a.refounder.askSlow(t.Context(), "c", methodSurvey, surveyRequest{head: currentHead},
			&surveyResponse{}); (err == nil) != believed {
			t.Errorf("a survey answered for %s: %v", sid.Short(), err)
		}
	}
}

// X3: while plain peers are accepted, none of them may change who has access afterwards.
func TestAPlainPeerCannotChangeAccess(t *testing.T) {
	all := fakeLives(2)
	a, b := all[0], all[1]
	st := &hashring.State{Version: 1, Cluster: hashring.SID{7}, Feature: hashring.FeatureMin, Replicas: 3}
	for _, l := range all {
		must(t, l.cfg.Store.SetCluster(st.Cluster))
		st.Stores = append(st.Stores, l.self.entry())
	}
	a.rings.publish(hashring.NewRing(st))
	parts, leader := *a.links.parts.Load(), &committing{state: st}
	parts.raft = leader
	a.links.parts.Store(&parts)
	for _, cmd := range []hashring.Command{
		{Kind: hashring.KindCreateToken, CreateToken: &access.Token{Name: "t", Rules: access.Everything}},
		{Kind: hashring.KindRevokeToken, RevokeToken: &hashring.RevokeToken{Name: "t"}},
		{Kind: hashring.KindRequireTrust, RequireTrust: &hashring.RequireTrust{}},
	} {
		encoded, err := hashring.EncodeCommand(cmd)
		must(t, err)
		payload, err := encodePayload(proposeRequest{head: currentHead, Command: encoded})
		must(t, err)
		for _, verified := range []bool{false, true} {
			from := hello(b)
			before := leader.commands
			out := proposeResponse{}
			from.Verified = verified
			answer, err := a.Control(t.Context(), from, methodPropose, payload)
			must(t, err)
			must(t, decodePayload(answer, &out))
			if (leader.commands > before) != verified || (out.Refusal == nil) != verified {
				t.Errorf("%s, verified %v: %d proposals, refusal %v", cmd.Kind, verified, leader.commands-before, out.Refusal)
			}
		}
	}
}

// committing is a Raft leader that counts its proposals.
type committing struct {
	raftGroup
	state    *hashring.State
	commands int
}

func (c *committing) Propose(context.Context, hashring.Command) (*hashring.State, error) {
	c.commands++
	return c.state, nil
}
