package failover

import (
	"fmt"
	"strings"
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// fixture is a Controller over a real ring state. Store names are single letters.
type fixture struct {
	tb   rapid.TB
	ctl  *Controller
	st   *hashring.State
	now  time.Duration
	dead map[string]bool // according to gossip
}

func sidOf(name string) (s hashring.SID) {
	copy(s[:], name)
	return s
}

func nameOf(s hashring.SID) string { return strings.TrimRight(string(s[:]), "\x00") }

func namesOf(sids []hashring.SID) string {
	var out []string
	for _, s := range sids {
		out = append(out, nameOf(s))
	}
	return strings.Join(out, "")
}

// newFixture builds a ring with one store per letter of stores, a strong bucket, and all partitions
// active.
func newFixture(tb rapid.TB, partitions, replicas int, stores string) *fixture {
	tb.Helper()
	b := &fixture{tb: tb, ctl: New(Options{}), dead: map[string]bool{}, now: time.Hour}
	b.apply(hashring.Command{
		Kind: hashring.KindInit,
		Init: &hashring.Init{Cluster: sidOf("cluster"), Replicas: replicas, Feature: hashring.FeatureMin},
	})
	first := &hashring.FirstRing{Partitions: partitions}
	for _, name := range strings.Split(stores, "") {
		b.register(name)
		first.Stores = append(first.Stores, sidOf(name))
	}
	b.apply(hashring.Command{Kind: hashring.KindFirstRing, FirstRing: first})
	b.apply(hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: "locks", Mode: hashring.Strong}})
	b.activate()
	return b
}

func (b *fixture) apply(c hashring.Command) {
	b.tb.Helper()
	version := uint64(1)
	if b.st != nil {
		version = b.st.Version + 1
	}
	next, err := b.st.Apply(version, c)
	if err != nil {
		b.tb.Fatalf("command %s was refused: %v", c.Kind, err)
	}
	b.st = next
}

func storeOf(name string) hashring.Store {
	return hashring.Store{SID: sidOf(name), Node: name, Boot: 1, State: hashring.StoreUp, FeatureMax: hashring.FeatureMax}
}

func (b *fixture) register(name string) {
	b.apply(hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: storeOf(name)}})
}

func (b *fixture) replace(old, fresh string) {
	st := storeOf(fresh)
	st.Node = old
	b.apply(hashring.Command{Kind: hashring.KindReplaceStore, ReplaceStore: &hashring.ReplaceStore{Old: sidOf(old), Boot: 1, Store: st}})
}

func (b *fixture) state(name string, to hashring.StoreState) {
	b.apply(hashring.Command{Kind: hashring.KindSetStoreState, SetStoreState: &hashring.SetStoreState{SID: sidOf(name), State: to}})
}

// activate has every inactive primary report strong.Activate, and commits the result.
func (b *fixture) activate() {
	for p := range b.st.Partitions {
		if part := &b.st.Partitions[p]; !part.Strong.Activated {
			b.say(uint32(p), strong.Activate, nameOf(part.Primary), "")
		}
	}
	for range len(b.st.Partitions)/hashring.MaxPlaces + 1 {
		b.commit()
	}
}

// say sends a report about the current epoch from a store whose log ends at 1.10.
func (b *fixture) say(p uint32, kind strong.ProposalKind, from, prefer string) {
	b.report(strong.Report{Partition: p, Kind: kind, From: sidOf(from), Prefer: sidOf(prefer)})
}

// report sends w. By default it is about the current epoch, from a full store whose log ends at 1.10.
func (b *fixture) report(w strong.Report) {
	if w.Epoch == 0 {
		w.Epoch = b.st.Partitions[w.Partition].Strong.Epoch
	}
	if w.Last.Index == 0 {
		w.Last, w.LogIntact = strong.Position{Epoch: 1, Index: 10}, true
	}
	b.ctl.Take(b.now, w)
}

// lead sets the primaries, one letter per partition, without involving the Controller.
func (b *fixture) lead(primaries string) {
	b.tb.Helper()
	var changes []hashring.StrongChange
	for p := range primaries {
		if part := &b.st.Partitions[p]; nameOf(part.Primary) != primaries[p:p+1] {
			changes = append(changes, hashring.StrongChange{
				Partition: uint32(p),
				Epoch:     part.Strong.Epoch,
				Kind:      hashring.StrongPrimary,
				Primary:   sidOf(primaries[p : p+1]),
			})
		}
	}
	if len(changes) > 0 {
		b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: changes}})
		b.activate()
	}
	b.wait(time.Minute)
	b.changes()
}

func (b *fixture) alive(s hashring.SID) bool { return !b.dead[nameOf(s)] }

// changes returns the Controller's changes as text: "0:primary b".
func (b *fixture) changes() string {
	var out []string
	for _, c := range b.ctl.Changes(b.now, b.st, b.alive) {
		out = append(out, strings.TrimSpace(fmt.Sprintf("%d:%s %s %s", c.Partition, c.Kind, nameOf(c.Primary), namesOf(c.Stores))))
	}
	return strings.Join(out, ", ")
}

// commit applies and returns the Controller's changes.
func (b *fixture) commit() []hashring.StrongChange {
	b.tb.Helper()
	changes := b.ctl.Changes(b.now, b.st, b.alive)
	if len(changes) > 0 {
		b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: changes}})
	}
	return changes
}

// wait lets time pass.
func (b *fixture) wait(d time.Duration) { b.now += d }

func (b *fixture) want(what, want string) {
	b.tb.Helper()
	if got := b.changes(); got != want {
		b.tb.Errorf("%s: %q, want %q\n%s", what, got, want, b.st.Picture())
	}
}

// config returns a partition's configuration as text.
func (b *fixture) config(p int) string {
	part := &b.st.Partitions[p]
	var sets []string
	for _, set := range part.Strong.Sets {
		sets = append(sets, namesOf(set))
	}
	out := nameOf(part.Primary) + " of " + strings.Join(sets, "-")
	if len(part.Strong.Learners) > 0 {
		out += "+" + namesOf(part.Strong.Learners)
	}
	return out
}
