package status

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/step"
)

// Local is the node that a Collector runs in.
type Local interface {
	// Ring and View return the newest ring and liveness view, or nil if there is none yet.
	Ring() *hashring.Ring
	View() *gossip.View
	ClusterID() hashring.ClusterID
	// ClusterMS returns the cluster time in Unix milliseconds.
	ClusterMS() int64
	// RoundTrip returns the distance to the farthest peer.
	RoundTrip() distance.RoundTrip
	// Report describes the node as a whole.
	Report(ctx context.Context) Report
	// ShardStats returns what the shards have last published. It does not wait for them.
	ShardStats() []*step.Stats
	// RepairStatus asks every shard. It returns false if one does not answer in time.
	RepairStatus(ctx context.Context) ([]ShardRepair, bool)
	// CompareNow starts the exchanges of one partition, or of admin.AllPartitions, and returns their number.
	CompareNow(ctx context.Context, partition int) int
	// LogEnds returns where the logs of the node's strong partitions end.
	LogEnds(ctx context.Context) map[uint32]step.StrongLog
}

// Peers is the part of *peer.Transport that a Collector uses.
type Peers interface {
	Call(ctx context.Context, addr, method string, payload []byte) ([]byte, error)
	Reach(sid hashring.SID) (connected bool, refused string)
}

// Membership is the part of *membership.Lifecycle that this package uses.
type Membership interface {
	Ring() *hashring.Ring
	Progress() string
	Leader() (sid hashring.SID, addr string)
	Voters(ctx context.Context) []hashring.SID
	PeerAddr(sid hashring.SID) string
	RefusedBy(sid hashring.SID) string
}

// Collector asks all nodes of the cluster about their state, and answers their questions. Set all fields
// before the first call; Serve does not use Peers. It is safe for concurrent use.
type Collector struct {
	Name       string       // of this node
	Store      hashring.SID // its store
	HotKeyMode string       // its --hot-keys
	Local      Local
	Peers      Peers
	Membership Membership
}

// The control calls between Collectors. Payloads and answers are JSON.
const (
	methodStatus      = "status"
	methodHints       = "hints"
	methodRepair      = "repair"
	methodStartRepair = "repair_start"
	methodHotKeys     = "hot_keys"
	methodStrongLogs  = "strong_logs"
)

// partitionRequest selects one partition, or admin.AllPartitions.
type partitionRequest struct {
	Partition int `json:"partition"`
}

var errPayload = errors.New("the call's payload is not valid JSON")

// Serve answers a control call from another node. handled is false if the method is none of this package.
func (c *Collector) Serve(ctx context.Context, method string, payload []byte) (answer []byte, handled bool, err error) {
	var request partitionRequest
	if method == methodHints || method == methodStartRepair {
		if json.Unmarshal(payload, &request) != nil {
			return nil, true, errPayload
		}
	}
	var report any
	switch method {
	case methodStatus:
		report = c.Local.Report(ctx)
	case methodHints:
		report = c.ownHints(request.Partition)
	case methodRepair:
		report = c.ownRepair(ctx)
	case methodStartRepair:
		report = c.startOwnRepair(ctx, request.Partition)
	case methodHotKeys:
		report = c.ownHotKeys(ctx)
	case methodStrongLogs:
		report = c.ownLogs(ctx)
	default:
		return nil, false, nil
	}
	answer, err = json.Marshal(report)
	return answer, true, err
}

// callTimeout is how long to wait for the other nodes if they are all in one room.
const callTimeout = time.Second

// withTimeout bounds a round of calls. A slower node is shown without statistics.
func (c *Collector) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.Local.RoundTrip().Stretch(callTimeout, 2*peer.CallTrips))
}

// alive reports whether gossip sees a store alive. This node's own store always is.
func (c *Collector) alive(sid hashring.SID) bool {
	view := c.Local.View()
	return sid == c.Store || view != nil && view.Alive(sid)
}

// answer is what one node said.
type answer[T any] struct {
	node     string
	report   T
	answered bool
}

// askAll calls all live nodes concurrently, and own for this one. It returns an entry for every store in
// service, in the order of the ring.
func askAll[T any](ctx context.Context, c *Collector, method string, request any, own func(context.Context) T) []answer[T] {
	payload, err := json.Marshal(request)
	if err != nil {
		return nil
	}
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	stores := inService(c.Local.Ring())
	answers := make([]answer[T], len(stores))
	var calls sync.WaitGroup
	for i, st := range stores {
		a := &answers[i]
		a.node = st.Node
		switch {
		case st.SID == c.Store:
			a.report = own(ctx)
			a.answered = true
		case c.alive(st.SID):
			calls.Go(func() {
				body, err := c.Peers.Call(ctx, st.Peer, method, payload)
				a.answered = err == nil && json.Unmarshal(body, &a.report) == nil
			})
		}
	}
	calls.Wait()
	return answers
}

// inService returns the stores that are not retired. ring may be nil.
func inService(ring *hashring.Ring) (stores []*hashring.Store) {
	if ring == nil {
		return nil
	}
	for i := range ring.Stores {
		if st := &ring.Stores[i]; st.State != hashring.StoreRetired {
			stores = append(stores, st)
		}
	}
	return stores
}

// NodeName returns the name of a store's node, or the short id of a store that the ring does not know. It
// returns "" for the zero id and without a ring.
func NodeName(ring *hashring.Ring, sid hashring.SID) string {
	if ring == nil || sid.IsZero() {
		return ""
	}
	if st, ok := ring.Store(sid); ok {
		return st.Node
	}
	return sid.Short()
}
