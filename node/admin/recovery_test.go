package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// intactLog is the end of a log that a recovery can use.
var intactLog = protocol.LogEnd{Epoch: 5, Index: 9, Commit: 8, Intact: true}

// logsOf returns the report of a node that has a log for partition 2 only.
func logsOf(node byte, log protocol.LogEnd) NodeLogs {
	return NodeLogs{SID: testSID(node), Logs: map[uint32]protocol.LogEnd{2: log}}
}

// withoutMajority returns a cluster in which n3 is the only surviving member of strong partition 2.
func withoutMajority(t *testing.T) (*fakeCluster, *Admin) {
	c, a := newCluster(t)
	c.makeStrong(2)
	c.dead[testSID(1)] = true
	c.dead[testSID(2)] = true
	c.logs = []NodeLogs{logsOf(3, intactLog), {SID: testSID(4)}}
	return c, a
}

// wantRefusals plans a recovery, and checks that it recovers nothing and gives reasons that contain the given texts.
func wantRefusals(t *testing.T, a *Admin, req protocol.RecoveryRequest, reasons ...string) {
	t.Helper()
	doc := must(a.Recovery.Recover(t.Context(), 0, &req))
	matches := slices.EqualFunc(doc.Refused, reasons, func(refused protocol.RefusedPartition, reason string) bool {
		return strings.Contains(refused.Reason, reason)
	})
	if doc.Applied || len(doc.Partitions) != 0 || !matches {
		t.Errorf("for %+v: got %+v, want only the refusals %q", req, doc, reasons)
	}
}

func TestPartitionsWithAMajorityAreNotRecovered(t *testing.T) {
	c, a := newCluster(t)
	c.makeStrong(2)
	wantRefusals(t, a, protocol.RecoveryRequest{})
	wantRefusals(t, a, protocol.RecoveryRequest{Partitions: []int{2, 3}}, "a majority", "no strong")
	_, err := a.Recovery.Recover(t.Context(), 0, &protocol.RecoveryRequest{Partitions: []int{2}, Apply: true})
	wantError(t, err, protocol.Conflict, "a majority")
}

func TestRecoveryKeepsTheSurvivingLog(t *testing.T) {
	c, a := withoutMajority(t)
	wantRefusals(t, a, protocol.RecoveryRequest{From: []string{"n4"}}, "node n3 does")

	if doc := must(a.Recovery.Recover(t.Context(), 0, &protocol.RecoveryRequest{Apply: true})); !doc.Applied {
		t.Fatalf("the recovery was not applied: %+v", doc)
	}
	changes := c.proposed[0].Strong.Changes
	if len(changes) != 1 {
		t.Fatalf("got the changes %+v, want one", changes)
	}
	if change := changes[0]; change.Kind != hashring.StrongRecover || change.Epoch != 5 || !slices.Equal(change.Stores, sids(3)) {
		t.Errorf("got %+v, want a recovery of epoch 5 from n3", change)
	}
	if config := c.ring.Strong(2); config.Recoveries != 1 || !config.PossibleLoss {
		t.Errorf("the ring does not record the recovery: %+v", config)
	}
}

func TestRecoveryWithoutALogNeedsANamedNode(t *testing.T) {
	c, a := withoutMajority(t)
	c.logs[0] = logsOf(3, protocol.LogEnd{Epoch: 5, Index: 9}) // damaged
	wantRefusals(t, a, protocol.RecoveryRequest{From: []string{"n3"}}, "damaged")
	doc := must(a.Recovery.Recover(t.Context(), 0, &protocol.RecoveryRequest{From: []string{"n4"}}))
	if len(doc.Partitions) != 1 || !doc.Partitions[0].Empty || doc.Partitions[0].Primary != "n4" {
		t.Errorf("got %+v, want the partition to restart empty on n4", doc)
	}
	c.logs = nil
	wantRefusals(t, a, protocol.RecoveryRequest{}, "no reachable member")
}

// Partitions that cannot be recovered do not block the others, unless the request named them.
func TestRecoverWhatCanBe(t *testing.T) {
	c, a := withoutMajority(t)
	c.makeStrong(1) // no node reports a log for it
	_, err := a.Recovery.Recover(t.Context(), 0, &protocol.RecoveryRequest{Partitions: []int{1, 2}, Apply: true})
	wantError(t, err, protocol.Conflict, "partition 1")

	doc := must(a.Recovery.Recover(t.Context(), 0, &protocol.RecoveryRequest{Apply: true}))
	if !doc.Applied || len(doc.Partitions) != 1 || len(doc.Refused) != 1 || doc.Refused[0].Partition != 1 {
		t.Errorf("got %+v, want partition 2 recovered and partition 1 refused", doc)
	}
	_, err = a.Recovery.Recover(t.Context(), 0, &protocol.RecoveryRequest{Apply: true})
	wantError(t, err, protocol.Conflict, "partition 1")
}
