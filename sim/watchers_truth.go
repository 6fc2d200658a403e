package sim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

func (x *watcher) wrong(key, kind, format string, args ...any) {
	x.w.violate(Violation{
		Check:  "watch",
		Kind:   kind,
		Bucket: x.bucket.Name,
		Key:    key,
		Detail: fmt.Sprintf("the watcher of prefix %q: ", x.req.Prefix) + fmt.Sprintf(format, args...),
	})
}

// event checks a change against the last one of its key, and adds it to the view.
func (x *watcher) event(p uint32, row *step.Row) {
	key := string(row.Key)
	old := x.view[key]
	switch {
	case !bytes.HasPrefix(row.Key, x.req.Prefix):
		x.wrong(key, "N1", "it is told of a key without its prefix")
	case x.bucket.Mode != hashring.Strong:
		x.checkEventual(p, &old, row)
	case row.Gen != 0 && row.Gen < x.seen[p]: // repeated since an old cursor
		return
	default:
		x.seen[p] = max(x.seen[p], row.Gen)
		x.checkStrong(p, &old, row)
	}
	x.view[key] = *row
	x.events++
}

// checkStrong checks that a change is committed, and that it is the key's next one.
func (x *watcher) checkStrong(p uint32, old, row *step.Row) {
	key, sp := string(row.Key), x.w.strong.part(p)
	index, last := row.Strong.Version.Index, uint64(0)
	if old.Strong != nil {
		last = old.Strong.Version.Index
	}
	committed, before := sp.valueAt(key, index), sp.valueAt(key, index-1)
	switch {
	case committed == nil || committed.Version != row.Strong.Version || !sameValue(committed, row.Strong):
		x.wrong(key, "N2", "it is shown %s, but the committed log has %s", formatRow(row), formatValue(committed))
	case index < last:
		x.wrong(key, "N1", "it is shown %s after %s", formatRow(row), formatRow(old))
	case before != nil && before.Version.Index > max(last, x.began[p]):
		x.wrong(key, "N2", "it is shown %s, but was not shown %s", formatRow(row), formatValue(before))
	}
}

// checkEventual checks that a change includes what the watcher has been shown, unless that was purged, or lost
// with the disks that had it.
func (x *watcher) checkEventual(p uint32, old, row *step.Row) {
	if old.Object == nil {
		return
	}
	has := vectorOf(x.w.truth.newest().PurgeClock(p))
	if row.Object != nil {
		has = has.Join(row.Object.Context)
	}
	if slices.ContainsFunc(old.Object.Siblings, func(s version.Sibling) bool {
		return !has.Covers(s.Dot) && !x.mayBeLost(string(row.Key), s.Dot)
	}) {
		x.wrong(string(row.Key), "N1", "it is shown %s after %s", formatRow(row), formatRow(old))
	}
}

// mayBeLost reports whether as many disks with a version were lost as its write had needed.
func (x *watcher) mayBeLost(key string, d version.Dot) bool {
	if ct := x.w.counters.keys[truthKey{x.bucket.ID, key}]; ct != nil { // their versions are not tracked
		return len(x.w.sids) > len(x.w.nodes)
	}
	kt := x.w.truth.keys[truthKey{x.bucket.ID, key}]
	return kt != nil && kt.mints[d] != nil && kt.mints[d].by.forfeit
}

// hasLost reports whether the view has a version of the key that the store may have lost.
func (x *watcher) hasLost(key string, stored *version.Object) bool {
	o := x.view[key].Object
	return o != nil && slices.ContainsFunc(o.Siblings, func(s version.Sibling) bool {
		return (stored == nil || !stored.Context.Covers(s.Dot)) && x.mayBeLost(key, s.Dot)
	})
}

// verifyWatchers checks that every watcher's view comes to equal the settled store.
func (w *World) verifyWatchers() {
	for _, x := range w.watchers {
		for end := w.now + 2*readBound; !w.failed() && !x.stopped; w.runUntil(w.now+time.Second, nil) {
			key, difference := x.difference()
			if difference == "" {
				w.probe.hitIf(x.events > 0, pWatchEqual)
				break
			}
			if w.now >= end {
				x.wrong(key, "N4", "%s", difference)
			}
		}
	}
}

// difference describes a key in which the view and the store differ, or returns "". A watcher without initial keys
// may lack any key.
func (x *watcher) difference() (key, what string) {
	if !x.synced {
		return "", "it has not caught up"
	}
	store, ring := x.stored(), x.w.auth.ringAt(x.w.auth.state.Version)
	keys := slices.Collect(maps.Keys(x.view)) // order-free: sorted below
	if x.req.Initial {
		keys = slices.AppendSeq(keys, maps.Keys(store)) // order-free: sorted below
	}
	slices.Sort(keys)
	for _, key := range keys {
		got, want := x.view[key], store[key]
		nowMS := max(epochMS+x.w.now.Milliseconds(), ring.Purge(ring.PartitionOf(protocol.Hash(x.bucket.Name, []byte(key)))).TimeMS)
		if !sameValue(got.Strong, want.Strong) ||
			!slices.Equal(liveDots(got.Object, nowMS), liveDots(want.Object, nowMS)) && !x.hasLost(key, want.Object) {
			return key, fmt.Sprintf("it has %s, and the store has %s", formatRow(&got), formatRow(&want))
		}
	}
	return "", ""
}

func liveDots(o *version.Object, nowMS int64) (dots []version.Dot) {
	if o.IsLive(nowMS) { // a counter's tombstone may cover its other siblings
		for _, s := range o.Siblings {
			if !s.Tombstone && (s.ExpiryMS == 0 || s.ExpiryMS > nowMS) {
				dots = append(dots, s.Dot)
			}
		}
	}
	return dots
}

// stored returns the watched keys, from the committed logs or the first owners' disks.
func (x *watcher) stored() map[string]step.Row {
	w, rows := x.w, map[string]step.Row{}
	ring := w.auth.ringAt(w.auth.state.Version)
	for p := range uint32(len(ring.Partitions)) {
		if x.bucket.Mode == hashring.Strong {
			sp := w.strong.part(p)
			for key := range sp.effects { // order-free: it fills a map
				rows[key] = step.Row{Strong: sp.valueAt(key, uint64(len(sp.log)))}
			}
		} else if n := w.holder(ring.Owners(p, 1)[0]); n != nil {
			for k, o := range n.eng.parts[p].records { // order-free: it fills a map
				if k.bucket == x.bucket.ID {
					rows[k.key] = step.Row{Object: o}
				}
			}
		}
	}
	// order-free: entries are independent
	maps.DeleteFunc(rows, func(key string, _ step.Row) bool { return !bytes.HasPrefix([]byte(key), x.req.Prefix) })
	return rows
}
