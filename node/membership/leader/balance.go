package leader

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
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

// balance compares the replica lists with their targets and starts the most urgent changes, once no new node has
// appeared for Times.Quiet. The store that gives up a place drives the move from there.
func (t *term) balance(ctx context.Context, st *hashring.State) error {
	if time.Since(t.changed) < t.cfg.Times.Quiet {
		return nil
	}
	view := t.cfg.View()
	unchanged := t.idle.version == st.Version && t.idle.view == view
	if unchanged && time.Since(t.idle.at) < t.cfg.Times.Disk {
		return nil
	}
	plan := t.plan(ctx, st, view)
	changes, grow := t.disks.admit(startable(st, &plan, t.cfg.Manual))
	if len(changes)+len(grow) == 0 {
		t.idle = idlePlan{version: st.Version, view: view, at: time.Now()}
		return t.endAccepted(ctx, st, &plan)
	}
	err := t.growLists(ctx, grow)
	if len(changes) > 0 {
		places := &hashring.Places{Changes: changes}
		err = errors.Join(err, t.cfg.Ensure(ctx, hashring.Command{Kind: hashring.KindPlaces, Places: places}))
	}
	if err != nil {
		return err
	}
	later := len(plan.Changes) + plan.Later - len(changes)
	t.cfg.Log.Info("replica moves started", "begun", len(changes)+len(grow), "on_their_way", plan.Moving, "later", later)
	return nil
}

// plan asks the planner, and again after looking at the disks if the last look is too old to go by.
func (t *term) plan(ctx context.Context, st *hashring.State, view *gossip.View) planner.Plan {
	aims := planner.Aims{
		Alive:    view.Alive,
		Gone:     func(sid hashring.SID) bool { return t.gone(view, st, sid) },
		DiskFull: t.takesNoPlaces,
	}
	plan := planner.Balance(st, aims)
	if plan.Held {
		t.cfg.Status(slog.LevelError, "so many nodes are silent that the network may be at fault: "+
			"their data is not rebuilt elsewhere; bring them back, or remove those that are lost",
			"permanently_silent", len(plan.Silent))
	}
	disksMatter := !st.Paused && (!plan.Empty() || t.disks.anyFull()) // a full disk may be why the plan is empty
	if disksMatter && t.cfg.Room != nil && time.Since(t.disks.checked) >= t.cfg.Times.Disk {
		t.disks = diskCheck{checked: time.Now(), room: t.cfg.Room(ctx, st)}
		plan = planner.Balance(st, aims)
	}
	return plan
}

// takesNoPlaces reports whether a store's disk is full, or this node has no connection to it. Gossip takes seconds
// to give up a node, and never notices a blocked peer port. A move to such a node would wait for it.
func (t *term) takesNoPlaces(sid hashring.SID) bool {
	return t.disks.full(sid) || t.cfg.Reaches != nil && !t.cfg.Reaches(sid)
}

// growLists adds one store to each replica list that is too short.
func (t *term) growLists(ctx context.Context, places []hashring.Place) error {
	if len(places) == 0 {
		return nil
	}
	grow := &hashring.Grow{Places: places[:min(len(places), hashring.MaxPlaces)]}
	if err := t.cfg.Ensure(ctx, hashring.Command{Kind: hashring.KindGrow, Grow: grow}); err != nil {
		return err
	}
	t.cfg.Log.Info("replica lists extended", "partitions", len(grow.Places))
	return nil
}

// startable selects the changes of a plan that may start now: the most urgent first, and at most moveLimit
// per store. While moves are paused it selects only cancellations. The changes are sorted by partition.
func startable(st *hashring.State, plan *planner.Plan, manual bool) (changes []hashring.PlaceChange, grow []hashring.Place) {
	load := currentLoad(st)
	for _, c := range plan.Changes {
		if len(changes) == hashring.MaxMoved {
			break
		}
		if c.Kind == hashring.PlaceAbort || c.Kind == hashring.PlaceStay {
			changes = append(changes, c)
			continue
		}
		needsApproval := manual && !st.Accepted && c.Kind == hashring.PlaceCopy && !draining(st, c.From)
		if st.Paused || needsApproval || !load.hasRoomFor(&c) {
			continue
		}
		load.busy[c.From]++
		if !c.To.IsZero() { // otherwise the change involves only one store
			load.busy[c.To]++
		}
		changes = append(changes, c)
	}
	slices.SortFunc(changes, func(a, b hashring.PlaceChange) int { return cmp.Compare(a.Partition, b.Partition) })
	for _, place := range plan.Grow {
		if !st.Paused && load.busy[place.SID] < load.limit {
			load.busy[place.SID]++
			grow = append(grow, place)
		}
	}
	return changes, grow
}

// moveLoad counts the changes in progress at each store.
type moveLoad struct {
	limit    int
	busy     map[hashring.SID]int // changes of any kind
	resizing map[hashring.SID]int // those of them that change the number of owners
}

func currentLoad(st *hashring.State) moveLoad {
	load := moveLoad{limit: moveLimit(st), busy: map[hashring.SID]int{}, resizing: map[hashring.SID]int{}}
	for p := range st.Partitions {
		part := &st.Partitions[p]
		for _, sid := range part.Building {
			load.busy[sid]++
		}
		if m := part.Moving; m != nil {
			load.busy[m.From]++
			load.busy[m.To]++
		}
		if part.Resize.Stage != "" {
			load.busy[part.ResizeStore()]++
			load.resizing[part.ResizeStore()]++
		}
		if part.Leaving {
			last := part.Replicas[len(part.Replicas)-1]
			load.busy[last]++
			load.resizing[last]++
		}
	}
	return load
}

// hasRoomFor reports whether the stores of c can take on another change. Stages that change the number of owners do
// not count against a rebuild: they may be waiting for the dead owner that it replaces.
func (l moveLoad) hasRoomFor(c *hashring.PlaceChange) bool {
	if c.Kind == hashring.PlaceRebuild {
		return l.busy[c.To]-l.resizing[c.To] < l.limit
	}
	return max(l.busy[c.From], l.busy[c.To]) < l.limit
}

func draining(st *hashring.State, sid hashring.SID) bool {
	i := slices.IndexFunc(st.Stores, func(s hashring.Store) bool { return s.SID == sid })
	return i >= 0 && st.Stores[i].State == hashring.StoreDraining
}

// endAccepted clears the operator's approval once the approved moves are done.
func (t *term) endAccepted(ctx context.Context, st *hashring.State, plan *planner.Plan) error {
	if !st.Accepted || !plan.Empty() || plan.Moving+plan.Later > 0 {
		return nil
	}
	end := &hashring.Rebalance{Accepted: new(false)}
	return t.cfg.Ensure(ctx, hashring.Command{Kind: hashring.KindRebalance, Rebalance: end})
}
