package membership

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// movesAtOnce is how many places a store gives up or receives at a time. Moves share the stores' pacers,
// so more would slow each one down and prolong its joint stage, in which writes need both stores. With
// fewer, small partitions would mostly wait for ring changes.
const movesAtOnce = 8

// moveLimit scales movesAtOnce, which suits 64 partitions, up to 256: the same share of the
// data moves at a time, so a join takes as many rounds of ring changes.
func moveLimit(st *hashring.State) int { return movesAtOnce * min(max(1, len(st.Partitions)/64), 4) }

// diskCheck holds the last result of Config.Room, less the places that have begun since.
type diskCheck struct {
	checked time.Time
	room    map[hashring.SID]int64
}

func (d *diskCheck) full(sid hashring.SID) bool {
	places, known := d.room[sid]
	return known && places <= 0
}

func (d *diskCheck) anyFull() bool {
	for sid := range d.room {
		if d.full(sid) {
			return true
		}
	}
	return false
}

// take reports whether a store has room for another place, and if so counts it.
func (d *diskCheck) take(sid hashring.SID) bool {
	if d.full(sid) {
		return false
	}
	if _, known := d.room[sid]; known {
		d.room[sid]--
	}
	return true
}

// admit drops the new places that do not fit on their stores' disks.
func (d *diskCheck) admit(changes []hashring.PlaceChange, grow []hashring.Place) ([]hashring.PlaceChange, []hashring.Place) {
	changes = slices.DeleteFunc(changes, func(c hashring.PlaceChange) bool {
		return (c.Kind == hashring.PlaceCopy || c.Kind == hashring.PlaceRebuild) && !d.take(c.To)
	})
	return changes, slices.DeleteFunc(grow, func(pl hashring.Place) bool { return !d.take(pl.SID) })
}

// idlePlan records the inputs of the last plan that started nothing. Planning is costly on a large ring,
// so it is repeated only when the ring or the view changes, or after Times.Disk, because neither reflects
// long silences and full disks.
type idlePlan struct {
	version uint64
	view    *gossip.View
	at      time.Time
}

// balance runs on the Raft leader. Once no new node has appeared for Times.Quiet, it compares the replica
// lists with their targets and starts the most urgent changes. The store that gives up a place drives the
// move from there. The plan is not stored: a new leader plans what remains.
func (l *Lifecycle) balance(ctx context.Context, t *term, st *hashring.State) error {
	if !l.cfg.Rebuild || time.Since(t.changed) < l.cfg.Times.Quiet {
		return nil
	}
	view := l.parts.Load().gossip.View()
	if st.Feature < hashring.FeatureMoves {
		return l.growLists(ctx, hashring.PlanGrow(st, view.Alive))
	}
	if t.idle.version == st.Version && t.idle.view == view && time.Since(t.idle.at) < l.cfg.Times.Disk {
		return nil
	}
	aims := hashring.Aims{Alive: view.Alive, Gone: func(sid hashring.SID) bool { return l.gone(t, view, st, sid) }, Full: t.disks.full}
	if l.cfg.Reaches != nil {
		// Gossip takes seconds to give up a node, and never notices a blocked peer port. A move to such a node
		// would wait for it, so it gets no new places, as if its disk were full.
		aims.Full = func(sid hashring.SID) bool { return t.disks.full(sid) || !l.cfg.Reaches(sid) }
	}
	plan := hashring.PlanBalance(st, aims)
	if plan.Held {
		l.logStatus(slog.LevelError, "so many nodes are silent that the network may be at fault: their data is not rebuilt elsewhere; bring them back, or remove those that are lost",
			"permanently_silent", len(plan.Silent))
	}
	// A full disk may be why the plan is empty.
	if !st.Paused && (!plan.Empty() || t.disks.anyFull()) && l.cfg.Room != nil && time.Since(t.disks.checked) >= l.cfg.Times.Disk {
		t.disks = diskCheck{time.Now(), l.cfg.Room(ctx, st)}
		plan = hashring.PlanBalance(st, aims)
	}
	changes, grow := t.disks.admit(startable(st, &plan, l.cfg.Manual))
	if len(changes)+len(grow) == 0 {
		t.idle = idlePlan{st.Version, view, time.Now()}
		return l.endAccepted(ctx, st, &plan)
	}
	err := l.growLists(ctx, grow)
	if len(changes) > 0 {
		err = errors.Join(err, l.ensure(ctx, hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: changes}}))
	}
	if err == nil {
		l.log.Info("replica moves started", "begun", len(changes)+len(grow), "on_their_way", plan.Moving, "later", len(plan.Changes)+plan.Later-len(changes))
	}
	return err
}

// startable selects the changes of a plan that may start now: the most urgent first, and at most moveLimit
// per store. While moves are paused it selects only cancellations. The changes are sorted by partition.
//
// Stages that change the number of owners do not count against a rebuild: they may be waiting for the dead
// owner that it replaces.
func startable(st *hashring.State, plan *hashring.Plan, manual bool) (changes []hashring.PlaceChange, grow []hashring.Place) {
	busy, resizing := map[hashring.SID]int{}, map[hashring.SID]int{}
	for p := range st.Partitions {
		part := &st.Partitions[p]
		for _, sid := range part.Building {
			busy[sid]++
		}
		if m := part.Moving; m != nil {
			busy[m.From]++
			busy[m.To]++
		}
		if part.Resize.Stage != "" {
			busy[part.ResizeStore()]++
			resizing[part.ResizeStore()]++
		}
		if part.Leaving {
			busy[part.Replicas[len(part.Replicas)-1]]++
			resizing[part.Replicas[len(part.Replicas)-1]]++
		}
	}
	for _, c := range plan.Changes {
		switch {
		case len(changes) == hashring.MaxMoved:
		case c.Kind == hashring.PlaceAbort, c.Kind == hashring.PlaceStay:
			changes = append(changes, c)
		case st.Paused:
		case manual && !st.Accepted && c.Kind == hashring.PlaceCopy && !draining(st, c.From):
		case busy[c.To]-resizing[c.To] >= moveLimit(st), c.Kind != hashring.PlaceRebuild && max(busy[c.From], busy[c.To]) >= moveLimit(st):
		default:
			busy[c.From]++
			if !c.To.IsZero() { // otherwise the change involves only one store
				busy[c.To]++
			}
			changes = append(changes, c)
		}
	}
	slices.SortFunc(changes, func(a, b hashring.PlaceChange) int { return cmp.Compare(a.Partition, b.Partition) })
	for _, pl := range plan.Grow {
		if !st.Paused && busy[pl.SID] < moveLimit(st) {
			busy[pl.SID]++
			grow = append(grow, pl)
		}
	}
	return changes, grow
}

func draining(st *hashring.State, sid hashring.SID) bool {
	i := slices.IndexFunc(st.Stores, func(s hashring.Store) bool { return s.SID == sid })
	return i >= 0 && st.Stores[i].State == hashring.StoreDraining
}

// endAccepted clears the operator's approval once the approved moves are done.
func (l *Lifecycle) endAccepted(ctx context.Context, st *hashring.State, plan *hashring.Plan) error {
	if !st.Accepted || !plan.Empty() || plan.Moving+plan.Later > 0 {
		return nil
	}
	over := false
	return l.ensure(ctx, hashring.Command{Kind: hashring.KindRebalance, Rebalance: &hashring.Rebalance{Accepted: &over}})
}
