package ringraft

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
)

// fsm adapts hashring.State.Apply to raft.FSM. The ring version is the command's Raft index.
type fsm struct {
	state   atomic.Pointer[hashring.State]
	changed chan struct{} // capacity 1
}

// applied is the result of a proposal.
type applied struct {
	state *hashring.State
	err   error
}

func newFSM() *fsm {
	f := &fsm{changed: make(chan struct{}, 1)}
	f.state.Store(&hashring.State{})
	return f
}

func (f *fsm) publish(s *hashring.State) {
	f.state.Store(s)
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// Apply implements raft.FSM; raft never calls it concurrently with Restore. It refuses a command that it
// cannot decode. The feature level prevents nodes from proposing such commands (PROTOCOLS.md, 1).
func (f *fsm) Apply(l *raft.Log) any {
	c, err := hashring.DecodeCommand(l.Data)
	if err != nil {
		return applied{err: err}
	}
	next, err := f.state.Load().Apply(l.Index, c)
	if err != nil {
		return applied{state: f.state.Load(), err: err}
	}
	f.publish(next)
	return applied{state: next}
}

// Snapshot implements raft.FSM. States are immutable, so no copy is needed.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) { return snapshot{f.state.Load()}, nil }

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, snapshotMax+1))
	if err != nil {
		return fmt.Errorf("raft snapshot: %w", err)
	}
	if len(b) == 0 { // taken before the first command
		f.publish(&hashring.State{})
		return nil
	}
	s, err := hashring.DecodeState(b)
	if err != nil {
		return fmt.Errorf("raft snapshot: %w", err)
	}
	f.publish(s)
	return nil
}

type snapshot struct{ state *hashring.State }

func (s snapshot) Persist(to raft.SnapshotSink) error {
	if s.state.Version > 0 {
		b, err := hashring.EncodeState(s.state)
		if err == nil {
			_, err = to.Write(b)
		}
		if err != nil {
			return fmt.Errorf("raft snapshot: %w", err)
		}
	}
	return to.Close()
}

func (s snapshot) Release() {}
