package live

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/quoratedb/quorate/sim/check"
)

const (
	fewestNodes = 3 // the number of replicas
	askAgain    = 500 * time.Millisecond
	moveTimeout = 5 * time.Minute // after healing
)

// membership acts as an operator who grows the cluster by the spares and then shrinks it to one
// node fewer than it began with. Other faults delay that, so each request is repeated until it
// succeeds, if need be after the load has ended.
type membership struct {
	r      *run
	cancel func()
	ended  chan struct{} // closed when sizes and err are final
	sizes  []int
	err    error
}

// changeMembers carries out the membership faults of a schedule in the background.
func (r *run) changeMembers(ctx context.Context, schedule []Fault) *membership {
	ctx, cancel := context.WithCancel(ctx)
	m := &membership{r: r, cancel: cancel, ended: make(chan struct{})}
	go func() {
		defer close(m.ended)
		for _, f := range schedule {
			if f.Class != "membership" || m.err != nil {
				continue
			}
			sleep(ctx, time.Until(r.began.Add(f.At)))
			step := m.grow
			if f.Shrink {
				step = m.shrink
			}
			m.err = ctx.Err()
			if m.err == nil {
				m.err = step(ctx, r.cluster.children[f.Nodes[0]])
			}
		}
	}()
	return m
}

// wait gives a healed cluster time to finish the steps.
func (m *membership) wait() error {
	defer time.AfterFunc(moveTimeout, m.cancel).Stop()
	<-m.ended
	return m.err
}

func (m *membership) stop() {
	m.cancel()
	<-m.ended
}

// grow starts the spares. While they take their share, it starts and cancels a drain of node.
func (m *membership) grow(ctx context.Context, node *child) error {
	m.sizes = []int{m.r.o.Nodes}
	for _, spare := range m.r.cluster.spares {
		if err := spare.start(); err != nil {
			return err
		}
	}
	if err := m.reach(ctx, m.r.o.Nodes+Spares); err != nil {
		return err
	}
	if err := m.post(ctx, node, "drain", ""); err != nil {
		return err
	}
	sleep(ctx, min(m.r.o.Duration/20, unitMax))
	return m.post(ctx, node, "undrain", "is not draining")
}

// shrink drains the spares and node one after the other, and removes them.
func (m *membership) shrink(ctx context.Context, node *child) error {
	leavers := slices.Clone(m.r.cluster.spares)
	if m.r.o.Nodes > fewestNodes {
		leavers = append(leavers, node)
	}
	for _, c := range leavers {
		if err := m.post(ctx, c, "drain", ""); err != nil { // refused while the previous node drains
			return err
		}
	}
	for _, c := range leavers {
		c.leaving.Store(true)
		if err := m.post(ctx, c, "decommission", "no node"); err != nil { // refused until it is drained
			return err
		}
		c.removed.Store(true)
	}
	return m.reach(ctx, m.r.o.Nodes+Spares-len(leavers))
}

// post retries an action on a node until it succeeds. If an unanswered attempt took effect, later ones
// fail with an error that contains the string already. A node with an old ring may return that too, so it
// counts as success only from a majority.
func (m *membership) post(ctx context.Context, c *child, action, already string) error {
	said := map[string]bool{}
	err := m.repeat(ctx, http.MethodPost, "/v1/nodes/"+c.Name+":"+action, func(s server, a *answer) bool {
		if already != "" && bytes.Contains(a.body, []byte(already)) {
			said[s.name] = true
		}
		return a.outcome == check.OK || len(said) > len(m.r.servers)/2
	})
	if err == nil {
		m.r.logf("membership: %s %s", action, c.Name)
	}
	return err
}

// reach waits until the given number of nodes own replicas.
func (m *membership) reach(ctx context.Context, nodes int) error {
	err := m.repeat(ctx, http.MethodGet, "/v1/cluster/ring", func(_ server, a *answer) bool {
		var ring struct{ Partitions []struct{ Replicas []string } }
		if json.Unmarshal(a.body, &ring) != nil {
			return false
		}
		owners := map[string]bool{}
		for _, p := range ring.Partitions {
			for _, name := range p.Replicas {
				owners[name] = true
			}
		}
		return len(owners) == nodes
	})
	if err != nil {
		return fmt.Errorf("waiting for %d nodes to own replicas: %w", nodes, err)
	}
	m.sizes = append(m.sizes, nodes)
	m.r.logf("membership: %d nodes own replicas", nodes)
	return nil
}

// repeat asks the nodes in turn until good accepts a response.
func (m *membership) repeat(ctx context.Context, method, path string, good func(server, *answer) bool) error {
	var last []byte
	for i := 0; ; i++ {
		s := m.r.servers[i%len(m.r.servers)]
		a := send(ctx, m.r.http, s, &request{method: method, path: path, timeout: 2 * time.Second})
		if good(s, &a) {
			return nil
		}
		if len(a.body) > 0 {
			last = a.body
		}
		if !sleep(ctx, askAgain) {
			return fmt.Errorf("%s %s: the last answer was %.400s", method, path, last)
		}
	}
}
