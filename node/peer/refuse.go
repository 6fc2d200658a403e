package peer

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
)

// Refusal says why a hello was refused. The values are part of the wire format.
type Refusal byte

const (
	Accepted       Refusal = 0
	RefusedVersion Refusal = 1 // no common feature level
	RefusedCluster Refusal = 2 // another cluster, or none yet
	RefusedTarget  Refusal = 3 // another store answers at that address
	RefusedClone   Refusal = 4 // both sides have one store id: a copied data directory
	RefusedCheck   Refusal = 5 // Config.Check returned an error
	RefusedKind    Refusal = 6 // a kind of connection this binary does not know
	RefusedBusy    Refusal = 7 // too many peers or streams
	RefusedTrust   Refusal = 8 // no TLS, or the hello contradicts the certificate
)

// RefusedError means that either side refused a hello.
type RefusedError struct {
	Code   Refusal
	Reason string // human-readable, with both sides' values
	Remote Hello
	own    bool // this side refused
}

func (e *RefusedError) Error() string { return "peer refused: " + e.Reason }

// ByPeer reports whether the remote side rejects this store itself, as opposed to being busy or not being
// the expected store.
func (e *RefusedError) ByPeer() bool {
	switch e.Code {
	case RefusedVersion, RefusedCluster, RefusedClone, RefusedCheck, RefusedTrust:
		return !e.own
	}
	return false
}

// checkHello returns the reason to refuse the remote side's hello, or nil. Both ends run it.
func (t *Transport) checkHello(k kind, mine, theirs Hello) *RefusedError {
	refuse := func(code Refusal, format string, args ...any) *RefusedError {
		return &RefusedError{Code: code, Reason: fmt.Sprintf(format, args...), Remote: theirs, own: true}
	}
	switch k {
	case kindMessages, kindBulk, kindControl, kindRaft:
	default:
		return refuse(RefusedKind, "connection kind %d is not known to %s", byte(k), mine.Node)
	}
	if mine.Min > theirs.Max || theirs.Min > mine.Max {
		return refuse(RefusedVersion, "no common feature level: %s supports %d to %d, %s supports %d to %d",
			mine.Node, mine.Min, mine.Max, theirs.Node, theirs.Min, theirs.Max)
	}
	if k != kindControl && mine.SID == theirs.SID {
		return refuse(RefusedClone, "store %s is at %s and at %s: one of the data directories is a copy", mine.SID, mine.Node, theirs.Node)
	}
	if foreign(k, mine.Cluster, theirs.Cluster) {
		return refuse(RefusedCluster, "%s is in cluster %s, %s is in cluster %s",
			mine.Node, name(mine.Cluster), theirs.Node, name(theirs.Cluster))
	}
	if t.cfg.Check != nil {
		if err := t.cfg.Check(theirs); err != nil {
			return refuse(RefusedCheck, "%s", err)
		}
	}
	return nil
}

// foreign reports whether two cluster ids must not share a connection of kind k. A node without a cluster
// may only use control calls.
func foreign(k kind, a, b hashring.ClusterID) bool {
	if k == kindControl && (a.IsZero() || b.IsZero()) {
		return false
	}
	return a != b || a.IsZero()
}

// reportForeign calls Config.Foreign if the refusal was due to another cluster.
func (t *Transport) reportForeign(refusal *RefusedError, addr string) {
	if refusal.Code == RefusedCluster && !refusal.Remote.Cluster.IsZero() && t.cfg.Foreign != nil && !t.cfg.Self().Cluster.IsZero() {
		t.cfg.Foreign(refusal.Remote, addr)
	}
}

func name(c hashring.ClusterID) string {
	if c.IsZero() {
		return "(none yet)"
	}
	return c.String()
}
