package leader

import (
	"testing"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/failover"
)

// A Raft leader does not count its own unfit store as alive, although gossip sees the node under an alias.
func TestAnUnfitStoreIsNotAppointed(t *testing.T) {
	self := hashring.SID{1}
	other := hashring.SID{2}
	unknown := hashring.SID{9}
	view := gossip.NewView(self, []gossip.Member{
		{Meta: gossip.Meta{SID: self}, State: gossip.Alive},
		{Meta: gossip.Meta{SID: other}, State: gossip.Alive},
	})
	l := New(Config{Self: self, View: func() *gossip.View { return view }})
	if !l.aliveOrSelf(self) || !l.aliveOrSelf(other) || l.aliveOrSelf(unknown) {
		t.Error("exactly the stores that gossip sees must count as alive")
	}
	l.cfg.Unfit = true
	if l.aliveOrSelf(self) {
		t.Error("a store that must not serve could be made a primary")
	}
}

// Reports that a former leader accepted would be lost, because their senders would not try its successor.
func TestReportsAreTakenOnlyDuringATerm(t *testing.T) {
	l := New(Config{})
	if l.Take(nil) {
		t.Error("reports were taken before the node led")
	}
	session := newFailoverSession(failover.New(failover.Options{}))
	l.session.Store(session)
	if !l.Take(nil) {
		t.Error("the leader did not take reports")
	}
	session.end()
	if l.Take(nil) || l.Move(0, hashring.SID{1}) {
		t.Error("a node that no longer leads took reports or a request")
	}
}
