package hashring

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func resizeCommand(n int) Command {
	return Command{Kind: KindUpdateBucket, UpdateBucket: &UpdateBucket{Name: DefaultBucket, N: &n}}
}

// nextResizeStep ends the stage of partition 0, or begins one.
func nextResizeStep(s *State) Command {
	part := &s.Partitions[0]
	kind := map[ResizeStage]PlaceKind{
		"":          PlaceResize,
		ResizeClear: PlaceCleared,
		ResizeFill:  PlaceResized,
		ResizeLeave: PlaceResized,
	}[part.Resize.Stage]
	return Command{
		Kind:   KindPlaces,
		Places: &Places{[]PlaceChange{{Epoch: part.PlanEpoch(), Kind: kind, From: cmp.Or(part.ResizeStore(), part.Replicas[0])}}},
	}
}

// resizeTo carries a change out, and tells each stage with the places that count and that get writes.
func resizeTo(t *testing.T, s *State, n int) (*State, string) {
	var stages []string
	for s = must(t, s, resizeCommand(n)); s.Resizing != 0; s = must(t, s, nextResizeStep(s)) {
		r := NewRing(s)
		b := s.Buckets[DefaultBucket]
		part := &s.Partitions[0]
		if _, how := r.Unsettled(0); (how == "") != (part.Resize.Stage == "") {
			t.Errorf("purge rounds in stage %q wait for %q", part.Resize.Stage, how)
		}
		if sid := part.ResizeStore(); !sid.IsZero() {
			stages = append(stages, fmt.Sprintf("%s %s %d/%d", part.Resize.Stage, sid[:1], r.Counted(&b, 0), r.N(&b, 0)))
		}
	}
	return s, strings.Join(stages, ", ")
}

func TestResizeGoesPlaceByPlace(t *testing.T) {
	s, got := resizeTo(t, movingRing(t, 3), 1)
	if got != "leave c 3/3, clear c 2/2, leave b 2/2, clear b 1/1" {
		t.Errorf("got stages %q, want c and then b to leave and be cleared", got)
	}
	s, got = resizeTo(t, s, 3)
	if got != "clear b 1/1, fill b 1/2, clear c 2/2, fill c 2/3" {
		t.Errorf("got stages %q, want b and then c to be cleared and filled", got)
	}
	_, got = resizeTo(t, must(t, s, replicasCommand(5)), 4)
	if got != "" {
		t.Errorf("places that the list does not have: %s", got)
	}
}

func TestResizeGivesWay(t *testing.T) {
	s, _ := resizeTo(t, movingRing(t, 3), 2)
	s = must(t, s, resizeCommand(3))
	for s.Partitions[0].Resize.Stage != ResizeFill {
		s = must(t, s, nextResizeStep(s))
	}
	for name, c := range map[string]struct {
		command Command
		want    Resize
	}{
		"taken back":        {resizeCommand(2), Resize{2, ResizeClear}},
		"a move":            {stepCommand(s, PlaceCopy, "a", "d"), Resize{2, ResizeClear}},
		"a suspect owner":   {stateCommand("a", StoreSuspect), Resize{2, ResizeClear}},
		"its store retired": {stateCommand("c", StoreRetired), Resize{N: 2}},
		"bucket deleted":    {Command{Kind: KindDeleteBucket, DeleteBucket: &DeleteBucket{DefaultBucket}}, Resize{}},
	} {
		next := must(t, s, c.command)
		if got := next.Partitions[0].Resize; got != c.want || next.Check() != nil {
			t.Errorf("%s: got resize %+v, Check = %v; want %+v in a valid state", name, got, next.Check(), c.want)
		}
		if _, err := next.Apply(next.Version+1, nextResizeStep(s)); !errors.Is(err, ErrStaleEpoch) {
			t.Errorf("%s: the comparison from before ends the stage: %v", name, err)
		}
	}
	if err := must(t, s, stateCommand("a", StoreSuspect)).LastFull(sidOf("b")); !errors.Is(err, ErrLastFull) {
		t.Errorf("c counts as a copy of the bucket: %v", err)
	}
}
