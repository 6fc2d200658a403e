package httpapi

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// Backend is the front end's interface to the node. All methods are safe for concurrent use.
type Backend interface {
	// Do hands a request to its shard and waits for the reply, which is never nil. If ctx ends first, Do
	// returns an Internal or timeout reply with an unknown outcome.
	Do(ctx context.Context, req *step.Request) *step.Reply
	// Admit reports whether the request's shard is keeping up. It is called before any expensive work, and
	// its result may change at any time.
	Admit(req *step.Request) bool
	// Ring returns the newest ring known locally, or nil if there is none yet.
	Ring() *hashring.Ring
	// RefreshRing fetches the latest ring state. It returns within a bounded time.
	RefreshRing(ctx context.Context)
	// Self identifies this node.
	Self() Self
	// Gatherer returns the source of /metrics.
	Gatherer() prometheus.Gatherer
}

// Self identifies the local node.
type Self struct {
	SID     hashring.SID
	Node    string // node name
	Version string // semver of the binary
	Cluster hashring.ClusterID
}
