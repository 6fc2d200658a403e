package leader

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Controller is the failover controller, a *failover.Controller. It turns the stores' reports on strong partitions into ring
// changes.
type Controller interface {
	Take(now time.Duration, w strong.Report)
	Move(now time.Duration, p uint32, to hashring.SID)
	// Changes returns the contents of one command. Next returns when to call it again if no report
	// arrives, or 0 if there is no need.
	Changes(now time.Duration, st *hashring.State, alive func(hashring.SID) bool) []hashring.StrongChange
	Next() time.Duration
}

const (
	// failoverGather is how long the leader waits for more reports after the first. Primaries that
	// activate together then share a command, which costs a commit and a new ring on every node.
	failoverGather = 3 * time.Millisecond
	// failoverIdle is how often the controller runs without new reports, to notice changes of the ring
	// state and of liveness.
	failoverIdle = 250 * time.Millisecond
	// failoverPause is the pause after a commit. Every node processes each new state, so a returning store
	// must not cause a hundred of them per second.
	failoverPause = 15 * time.Millisecond
	// failoverTimeout bounds the wait for one commit.
	failoverTimeout = 5 * time.Second
)

// failoverSession runs the failover controller for one term of Raft leadership. It inherits no reports
// from earlier leaders: shards repeat those that still apply.
type failoverSession struct {
	began      time.Time
	mu         sync.Mutex
	controller Controller
	wake       chan struct{}
	over       bool
}

func newFailoverSession(c Controller) *failoverSession {
	return &failoverSession{began: time.Now(), controller: c, wake: make(chan struct{}, 1)}
}

// tell calls f with the controller and wakes the loop. It returns false if the session has ended.
func (s *failoverSession) tell(f func(now time.Duration, c Controller)) bool {
	s.mu.Lock()
	over := s.over
	if !over {
		f(time.Since(s.began), s.controller)
	}
	s.mu.Unlock()
	if over {
		return false
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return true
}

// changes returns the controller's decisions, and how long to wait if no report arrives.
func (s *failoverSession) changes(st *hashring.State, alive func(hashring.SID) bool) (changes []hashring.StrongChange, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Since(s.began)
	changes = s.controller.Changes(now, st, alive)
	if next := s.controller.Next(); next != 0 {
		return changes, max(next-now, failoverGather)
	}
	return changes, failoverIdle
}

func (s *failoverSession) end() {
	s.mu.Lock()
	s.over = true
	s.mu.Unlock()
}

// failoverLoop commits the controller's decisions while this node is the Raft leader. It runs when reports
// arrive, and periodically. It does not wait for a new state to reach every node, so a hung node cannot
// delay later failovers.
func (l *Leader) failoverLoop(ctx context.Context, raft Raft) {
	s := newFailoverSession(l.cfg.NewController())
	l.session.Store(s)
	defer l.session.CompareAndSwap(s, nil)
	defer s.end()
	wait := failoverIdle
	for raft.IsLeader() && s.awaitReport(ctx, min(wait, failoverIdle)) {
		st := raft.State()
		if st == nil || st.Version == 0 { // there is no cluster yet
			continue
		}
		var changes []hashring.StrongChange
		changes, wait = s.changes(st, l.aliveOrSelf)
		if len(changes) == 0 {
			continue
		}
		pause := failoverPause
		if err := l.commitStrong(ctx, changes); err != nil {
			l.cfg.Status(slog.LevelWarn, "changes to strong partitions are not committed yet", "changes", len(changes), "error", err)
			pause += l.cfg.Times.FailoverRetry
		}
		if !sleep(ctx, pause) {
			return
		}
		wait = failoverGather // there may be more than one command
	}
}

// awaitReport returns shortly after a report arrives, or after most. It returns false if ctx is done.
func (s *failoverSession) awaitReport(ctx context.Context, most time.Duration) bool {
	t := time.NewTimer(most)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	case <-s.wake:
	}
	t.Reset(failoverGather)
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
	}
	return true
}

// commitStrong commits changes and starts pushing the new state. It is not an error if another command has
// made them all obsolete.
func (l *Leader) commitStrong(ctx context.Context, changes []hashring.StrongChange) error {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	began := time.Now()
	err := l.cfg.CommitAsLeader(ctx, hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: changes}})
	if errors.Is(err, hashring.ErrStaleEpoch) || errors.Is(err, hashring.ErrSame) {
		return nil
	}
	if err != nil {
		return err
	}
	if l.cfg.OnStrongChanges != nil {
		l.cfg.OnStrongChanges(changes)
	}
	l.logStrong(changes, time.Since(began))
	return nil
}

// logStrong logs the number of changes by kind: at info level if they include a new primary or an abort,
// otherwise at debug level.
func (l *Leader) logStrong(changes []hashring.StrongChange, took time.Duration) {
	kinds := map[hashring.StrongKind]int{}
	for i := range changes {
		kinds[changes[i].Kind]++
	}
	level := slog.LevelDebug
	if kinds[hashring.StrongPrimary]+kinds[hashring.StrongAbort] > 0 {
		level = slog.LevelInfo
	}
	args := []any{"commit_ms", took.Milliseconds()}
	for _, k := range []hashring.StrongKind{hashring.StrongPrimary, hashring.StrongJoint, hashring.StrongSettle,
		hashring.StrongAbort, hashring.StrongLearners, hashring.StrongActivate} {
		if kinds[k] > 0 {
			args = append(args, string(k), kinds[k])
		}
	}
	l.cfg.Log.Log(context.Background(), level, "strong partitions changed", args...)
}

// aliveOrSelf reports whether gossip sees a store alive. This node's own store counts as alive unless it
// is unfit, so a Raft leader never assigns a role to its own unfit store.
func (l *Leader) aliveOrSelf(sid hashring.SID) bool {
	if sid == l.cfg.Self {
		return !l.cfg.Unfit
	}
	return l.cfg.View().Alive(sid)
}
