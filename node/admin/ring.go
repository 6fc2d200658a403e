package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// The default timeout of a ring command allows for a Raft election, which takes longer between distant nodes.
const (
	commandTimeout    = 10 * time.Second
	commandRoundTrips = 60
)

// ringAccess reads and changes the ring for all areas of administration.
type ringAccess struct {
	RingKeeper
	roundTrip func() distance.RoundTrip
}

// known returns the ring, which may not have partitions yet.
func (a *ringAccess) known() (*hashring.Ring, error) {
	ring := a.Ring()
	if ring == nil {
		return nil, refuse(protocol.Starting, "the node does not know the ring yet")
	}
	return ring, nil
}

// created returns the ring if it has partitions.
func (a *ringAccess) created() (*hashring.Ring, error) {
	ring := a.Ring()
	if ring == nil || !ring.HasRing() {
		return nil, errNoCluster()
	}
	return ring, nil
}

// latest is like created, but first fetches what other nodes have changed.
func (a *ringAccess) latest(ctx context.Context) (*hashring.Ring, error) {
	a.RefreshRing(ctx)
	return a.created()
}

// commandContext limits ctx to the time that one command may take.
func (a *ringAccess) commandContext(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		timeout = a.roundTrip().Stretch(commandTimeout, commandRoundTrips)
	}
	return context.WithTimeout(ctx, timeout)
}

// edit begins a change of the ring.
func (a *ringAccess) edit(timeout time.Duration) *edit {
	return &edit{ring: a, timeout: timeout}
}

// edit is the commands of one call. It remembers whether any of them has changed the ring.
type edit struct {
	ring    *ringAccess
	timeout time.Duration
	changed bool
}

// commit proposes a command, and returns the error of RingKeeper.Propose as it is.
func (e *edit) commit(ctx context.Context, cmd hashring.Command) (*hashring.State, error) {
	ctx, cancel := e.ring.commandContext(ctx, e.timeout)
	defer cancel()
	state, err := e.ring.Propose(ctx, cmd)
	if err == nil {
		e.changed = true
	}
	return state, err
}

// ensure commits a command, and also succeeds if the ring already is as the command wants it. A refusal becomes a
// conflict.
func (e *edit) ensure(ctx context.Context, cmd hashring.Command) error {
	_, err := e.commit(ctx, cmd)
	if err == nil || errors.Is(err, hashring.ErrSame) {
		return nil
	}
	return e.failed(conflictError(err))
}

// failed returns the error with which the call ends.
func (e *edit) failed(err error) error {
	if e.changed {
		return fmt.Errorf("%w: %w", ErrPartlyApplied, err)
	}
	return err
}

// checkPartitions rejects partition numbers that the ring does not have.
func checkPartitions(ring *hashring.Ring, partitions ...int) error {
	for _, p := range partitions {
		if p < 0 || p >= len(ring.Partitions) {
			return refuse(protocol.InvalidArgument, "partition must be a number from 0 to %d", len(ring.Partitions)-1)
		}
	}
	return nil
}

// maxNamesShown limits the node names in an error.
const maxNamesShown = 20

// findNode returns the store of the named node. Its error lists the names that exist.
func findNode(ring *hashring.Ring, name string) (*hashring.Store, error) {
	store, ok := ring.StoreByNode(name)
	if ok {
		return store, nil
	}
	var names []string
	for i := range ring.Stores {
		if ring.Stores[i].State != hashring.StoreRetired {
			names = append(names, ring.Stores[i].Node)
		}
	}
	slices.Sort(names)
	shown := strings.Join(names[:min(maxNamesShown, len(names))], ", ")
	if len(names) > maxNamesShown {
		shown += ", ..."
	}
	return nil, refuse(protocol.NotFound, "no node %s in the ring; it has %d: %s", render.Quote(name), len(names), shown)
}

// findNodes is findNode for several names. It returns each store once.
func findNodes(ring *hashring.Ring, names []string) ([]*hashring.Store, error) {
	var stores []*hashring.Store
	for _, name := range names {
		store, err := findNode(ring, name)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(stores, store) {
			stores = append(stores, store)
		}
	}
	return stores, nil
}

// countStores counts the stores that are in one of the given states.
func countStores(ring *hashring.Ring, states ...hashring.StoreState) int {
	count := 0
	for i := range ring.Stores {
		if slices.Contains(states, ring.Stores[i].State) {
			count++
		}
	}
	return count
}
