package ringraft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
)

const (
	// stepsMax limits the steps of one reconciliation. Replacing five voters takes 15.
	stepsMax = 32
	// catchUpPoll is the interval for checking a new member's progress.
	catchUpPoll = 20 * time.Millisecond
)

// stepKind is one membership change.
type stepKind uint8

const (
	stepNone    stepKind = iota
	stepRemove           // remove an unwanted server
	stepAdd              // add a non-voter
	stepAddress          // update a voter's address
	stepWait             // wait for non-voters to catch up
	stepPromote          // promote a non-voter
)

type step struct {
	kind stepKind
	id   raft.ServerID
	addr raft.ServerAddress
}

// Voters returns the sorted voters of the latest configuration.
func (r *Raft) Voters() []hashring.SID {
	f := r.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	var out []hashring.SID
	for _, s := range f.Configuration().Servers {
		if sid, err := hashring.ParseSID(string(s.ID)); err == nil && s.Suffrage == raft.Voter {
			out = append(out, sid)
		}
	}
	slices.SortFunc(out, hashring.SID.Compare)
	return out
}

// ReconcileVoters changes the voters to want, one step at a time. New members join as non-voters until
// they have caught up. Each is promoted before the voter it replaces is removed, unless they share an
// address, so the number of voters is even only between those two steps. This store removes itself last,
// which ends its leadership.
//
// It works only on the leader. It returns when it is done, when ctx ends, or at the first error; another
// call resumes the work.
func (r *Raft) ReconcileVoters(ctx context.Context, want []hashring.SID, addr func(hashring.SID) string) error {
	if len(want)%2 == 0 {
		return fmt.Errorf("raft: %d voters wanted, the number must be odd", len(want))
	}
	r.reconcile.Lock()
	defer r.reconcile.Unlock()
	for range stepsMax {
		if !r.IsLeader() {
			return r.notLeader()
		}
		c, err := r.disk.configuration()
		if err != nil {
			return err
		}
		s, err := r.nextStep(c.servers, want, addr)
		if err != nil || s.kind == stepNone {
			return err
		}
		if err := r.take(ctx, s, c); err != nil {
			return err
		}
		if s.kind == stepRemove && s.id == serverID(r.cfg.SID) {
			return nil
		}
	}
	return errors.New("raft: voters are not settled yet")
}

// take executes a step planned from c. Raft refuses it if the configuration has changed since.
func (r *Raft) take(ctx context.Context, s step, c configuration) error {
	var f raft.Future
	switch s.kind {
	case stepWait:
		return r.awaitNewcomers(ctx, c.servers)
	case stepRemove:
		f = r.raft.RemoveServer(s.id, c.index, enqueueWait)
	case stepAdd:
		f = r.raft.AddNonvoter(s.id, s.addr, c.index, enqueueWait)
	default:
		f = r.raft.AddVoter(s.id, s.addr, c.index, enqueueWait)
	}
	if err := r.wait(ctx, f); err != nil {
		return fmt.Errorf("raft voters: %s of %s: %w", s.kind, s.id, r.failed(err))
	}
	r.log.Info("raft membership changed", "step", s.kind.String(), "store", string(s.id))
	return nil
}

func (k stepKind) String() string {
	return [...]string{"none", "remove", "add", "address", "wait", "promote"}[k]
}

// awaitNewcomers waits until every non-voter has reached the current commit index.
func (r *Raft) awaitNewcomers(ctx context.Context, servers []raft.Server) error {
	goal := r.raft.CommitIndex()
	t := time.NewTicker(catchUpPoll)
	defer t.Stop()
	for {
		behind := slices.IndexFunc(servers, func(s raft.Server) bool {
			return s.Suffrage != raft.Voter && r.transport.match(s.ID) < goal
		})
		if behind < 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("raft voters: store %s has not caught up to %d: %w", servers[behind].ID, goal, ctx.Err())
		case <-t.C:
			if !r.IsLeader() {
				return r.notLeader()
			}
		}
	}
}

// nextStep returns the next step from the current configuration toward want.
func (r *Raft) nextStep(servers []raft.Server, want []hashring.SID, addr func(hashring.SID) string) (step, error) {
	wanted := make(map[raft.ServerID]raft.ServerAddress, len(want))
	for _, sid := range want {
		wanted[serverID(sid)] = raft.ServerAddress(addr(sid))
	}
	have := make(map[raft.ServerID]raft.Server, len(servers))
	for _, s := range servers {
		have[s.ID] = s
		_, keep := wanted[s.ID]
		if s.Suffrage != raft.Voter && !keep {
			return step{kind: stepRemove, id: s.ID}, nil
		}
	}
	for _, sid := range want {
		id := serverID(sid)
		s, there := have[id]
		switch a := wanted[id]; {
		case !there && a == "":
			return step{}, fmt.Errorf("raft voters: no address of store %s is known", sid.Short())
		case !there:
			if old, taken := unwantedAt(servers, wanted, a); taken {
				return step{kind: stepRemove, id: old}, nil
			}
			return step{stepAdd, id, a}, nil
		case a != "" && s.Address != a && s.Suffrage == raft.Voter:
			return step{stepAddress, id, a}, nil
		case a != "" && s.Address != a:
			return step{stepAdd, id, a}, nil
		}
	}
	return r.nextVote(servers, wanted), nil
}

// unwantedAt finds an unwanted server at addr. A wiped node returns at its old address with a new store
// id, and raft rejects duplicate addresses, so the old server must be removed first. That server is dead,
// so removing it costs no availability.
func unwantedAt(servers []raft.Server, wanted map[raft.ServerID]raft.ServerAddress, addr raft.ServerAddress) (raft.ServerID, bool) {
	for _, s := range servers {
		if _, keep := wanted[s.ID]; !keep && s.Address == addr {
			return s.ID, true
		}
	}
	return "", false
}

// nextVote promotes or removes one voter. All wanted servers must already be in the configuration.
func (r *Raft) nextVote(servers []raft.Server, wanted map[raft.ServerID]raft.ServerAddress) step {
	var voters int
	var in, out []raft.Server
	behind := false
	for _, s := range servers {
		_, keep := wanted[s.ID]
		switch {
		case s.Suffrage != raft.Voter:
			in = append(in, s)
			behind = behind || r.transport.match(s.ID) < r.raft.CommitIndex()
		case !keep:
			out = append(out, s)
			voters++
		default:
			voters++
		}
	}
	self := serverID(r.cfg.SID)
	// Remove the store that is furthest behind first: removing a live voter before a dead one could lose
	// the majority permanently. Remove this store last.
	slices.SortFunc(out, func(a, b raft.Server) int {
		return cmp.Or(boolCompare(a.ID == self, b.ID == self),
			cmp.Compare(r.transport.match(a.ID), r.transport.match(b.ID)), cmp.Compare(a.ID, b.ID))
	})
	promote := len(in) > 0 && (voters <= len(wanted) || len(out) == 0)
	switch {
	case behind && voters%2 == 1: // wait for all non-voters while the number of voters is odd
		return step{kind: stepWait}
	case behind && promote: // without the log it would not vote for members it does not know
		return step{kind: stepWait}
	case promote:
		return step{stepPromote, in[0].ID, in[0].Address}
	case len(out) > 0:
		return step{kind: stepRemove, id: out[0].ID}
	}
	return step{}
}

func boolCompare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
