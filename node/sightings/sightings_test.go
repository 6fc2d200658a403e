package sightings

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

func TestIncidentLog(t *testing.T) {
	start := time.Unix(0, 0)
	n2 := func(store byte, boot uint64, state gossip.State, since time.Duration) gossip.Member {
		return gossip.Member{Meta: gossip.Meta{Node: "n2", SID: hashring.SID{store}, Boot: boot}, State: state, Since: start.Add(since)}
	}
	type members = []gossip.Member
	var l IncidentLog
	for _, step := range []struct {
		at   time.Duration
		view members
		want string // a pattern for the one line; empty: none
	}{
		{0, members{n2(2, 1, gossip.Alive, 0)}, `INFO msg="a node is up" other=n2 store=02000000 .* nodes_alive=2`},
		{time.Second, members{n2(2, 1, gossip.Alive, 0)}, ""},
		{2 * time.Second, members{n2(2, 2, gossip.Alive, 0)}, `"a node has restarted" .* new_store=false`},
		{time.Minute, members{n2(2, 2, gossip.Dead, time.Minute)}, `WARN msg="a node is down" .* nodes_alive=1`},
		{2 * time.Minute, members{n2(2, 2, gossip.Dead, time.Minute)}, ""},
		{3 * time.Minute, members{n2(2, 2, gossip.Alive, 0)}, `"a node is back" .* away=2m0s restarted=false`},
		{time.Hour, members{n2(2, 2, gossip.Left, time.Hour)}, `INFO msg="a node has stopped"`},
		{3 * time.Hour, nil, ""}, // gossip has forgotten it
		{4 * time.Hour, members{n2(3, 1, gossip.Alive, 0)}, `"a node is back" .* away=3h0m0s restarted=true .* new_store=true`},
		{4 * time.Hour, members{n2(2, 2, gossip.Left, time.Hour), n2(3, 1, gossip.Alive, 0)}, ""},
		{5 * time.Hour, members{n2(2, 2, gossip.Left, time.Hour), n2(3, 1, gossip.Dead, 5*time.Hour)},
			`"a node is down" other=n2 store=03`},
		{2 * forgetAfter, nil, ""},
	} {
		var out strings.Builder
		self := gossip.Member{Meta: gossip.Meta{Node: "n1", SID: hashring.SID{1}}, State: gossip.Alive}
		l.Observe(slog.New(slog.NewTextHandler(&out, nil)), gossip.NewView(self.SID, append(step.view, self)), start.Add(step.at))
		if strings.Count(out.String(), "\n") != min(1, len(step.want)) || !regexp.MustCompile(step.want).MatchString(out.String()) {
			t.Errorf("at %v: want %s, got %s", step.at, step.want, &out)
		}
	}
	if len(l.seen) != 0 {
		t.Errorf("not forgotten: %v", l.seen)
	}
}

// The latest absence of each store is kept, up to the limit.
func TestAbsences(t *testing.T) {
	var a Absences
	began := time.Now().Add(-time.Hour)
	sid := func(i int) hashring.SID { return hashring.SID{byte(i >> 8), byte(i), 1} }
	member := func(i int, s gossip.State, at time.Duration) gossip.Member {
		return gossip.Member{Meta: gossip.Meta{SID: sid(i)}, State: s, Since: began.Add(at)}
	}
	for i := range absencesMax + 5 {
		a.Observe(gossip.NewView(hashring.SID{}, []gossip.Member{member(i, gossip.Dead, time.Duration(i)*time.Second)}))
	}
	a.Observe(gossip.NewView(hashring.SID{}, []gossip.Member{member(9, gossip.Alive, 0), member(10, gossip.Left, time.Hour)}))
	all := a.All()
	if len(all) != absencesMax-1 || all[0].SID != sid(5) || all[len(all)-1].SID != sid(10) ||
		!all[len(all)-1].Stopped || all[0].Stopped || all[0].AgoMS < 3_500_000 {
		t.Errorf("got %d absences, from %+v to %+v; want %d, from store 5 (not stopped, about an hour ago) to store 10 (stopped)",
			len(all), all[0], all[len(all)-1], absencesMax-1)
	}
	for _, x := range all {
		if x.SID == sid(9) {
			t.Error("a store that is back is still away")
		}
	}
}

func TestForeignersAreBounded(t *testing.T) {
	var f ForeignClusters
	for i := range 1000 {
		f.Meet([16]byte{byte(i >> 8), byte(i)}, "x", "y")
	}
	if len(f.List()) != foreignMax {
		t.Fatalf("%d clusters are listed, want %d", len(f.List()), foreignMax)
	}
}
