package membership

import (
	"context"
	"fmt"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// This file holds what gossip, the peer port and the ring copy call.

// Hello returns this node's handshake for the peer port.
func (l *Lifecycle) Hello(minVersion, maxVersion uint16) peer.Hello {
	return l.self.hello(minVersion, maxVersion)
}

// PeerHooks returns c with the callbacks that decide which peers are admitted.
func (l *Lifecycle) PeerHooks(c peer.Config) peer.Config {
	c.Check = l.admission.check
	c.Member = l.rings.isMember
	c.Owns = l.rings.owns
	c.Voter = l.group.voter
	return c
}

// GossipHooks returns c with the callbacks that describe this node and its ring.
func (l *Lifecycle) GossipHooks(c gossip.Config) gossip.Config {
	c.Meta = l.meta
	c.Ring = l.rings.gossipAddrs
	return c
}

// meta returns this node's gossip metadata.
func (l *Lifecycle) meta() gossip.Meta {
	return gossip.Meta{
		Cluster:     l.self.cluster(),
		SID:         l.self.seenAs(),
		Node:        l.cfg.Name,
		API:         l.cfg.API,
		Peer:        l.cfg.Peer,
		Zone:        l.cfg.Zone,
		Version:     l.cfg.Version,
		Boot:        l.self.boot,
		RingVersion: l.rings.version(),
		Feature:     l.cfg.Feature,
		Expect:      uint8(min(l.self.expect(), setMax)),
	}
}

// handler serves one control method.
type handler func(ctx context.Context, from peer.Hello, payload []byte) (versioned, error)

// Control serves a control call from another node.
func (l *Lifecycle) Control(ctx context.Context, from peer.Hello, method string, payload []byte) ([]byte, error) {
	serve := l.handlers[method]
	if serve == nil {
		return nil, fmt.Errorf("no control method %.32q", method)
	}
	if !l.links.started() {
		return nil, errStarting
	}
	// A refused store may still ask, or it would never learn that it was rolled back.
	onlyAsks := method == methodCluster || method == methodRing || method == methodSurvey
	if !onlyAsks {
		if err := l.admission.check(from); err != nil {
			return nil, fmt.Errorf("%s: %w", method, err)
		}
	}
	answer, err := serve(ctx, from, payload)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return encodePayload(answer)
}

// OnView must be called when gossip's view changes.
func (l *Lifecycle) OnView(*gossip.View) { l.reconnect() }

// reconnect updates the connections to peers and makes the loops look again.
func (l *Lifecycle) reconnect() {
	l.setPeers()
	l.wakeups.all()
}

// onAdopted acts on a new ring, which has replaced known.
func (l *Lifecycle) onAdopted(known, next *hashring.Ring) {
	if err := l.superseded(); err != nil {
		l.self.fatal(err)
		return
	}
	if !next.KeptStores(known) {
		l.setPeers()
	}
	if l.links.started() {
		l.links.gossip().Refresh()
	}
	l.wakeups.all()
}

// superseded returns an error if the newest ring has retired this store or belongs to a new Raft group.
func (l *Lifecycle) superseded() error {
	me := l.rings.registered()
	switch {
	case l.self.unfit() != nil:
		return nil // an unfit store is waiting for exactly that
	case me.State == hashring.StoreRetired:
		return replacedError(&me)
	}
	return l.group.regrouped()
}

// setPeers tells the transport which stores to stay connected to. A store that is unfit, or may be a copy,
// connects to none.
func (l *Lifecycle) setPeers() {
	r := l.rings.current()
	mayConnect := l.self.unfit() == nil && l.copies.isSole()
	if !l.links.started() || r == nil || !mayConnect {
		return
	}
	addrs := make(map[hashring.SID]string, len(r.Stores))
	for i := range r.Stores {
		st := &r.Stores[i]
		if st.SID != l.self.sid && st.State != hashring.StoreRetired {
			addrs[st.SID] = l.links.peerAddr(st.SID)
		}
	}
	l.links.peers().SetPeers(addrs)
}
