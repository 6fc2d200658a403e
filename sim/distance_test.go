package sim

import (
	"github.com/quoratedb/quorate/protocol"
	"testing"
	"time"
)

// A write to all owners takes the round trip to the farthest one, whichever direction holds the delay.
func TestDelayIsPerDirection(t *testing.T) {
	const steady, spell, local = 100 * time.Millisecond, 400 * time.Millisecond, 50 * time.Millisecond
	d := quiet()
	d.RoundTrip = steady
	s := newScript(d, Options{})
	s.acked(s.a, "strict", "first") // waits for the clock's bound as well
	expectWriteToTake := func(want time.Duration) {
		t.Helper()
		began := s.w.now
		s.acked(s.a, "strict", "v"+began.String(), wOf(protocol.All))
		if took := s.w.now - began; took < want || took > want+local {
			t.Errorf("the write took %v, want %v and at most %v more", took, want, local)
		}
	}
	expectWriteToTake(steady)

	s.w.delayLink(s.b, s.a, spell)
	if out, back := s.w.oneWay(s.a, s.b), s.w.oneWay(s.b, s.a); out != steady/2 || back != steady/2+spell {
		t.Errorf("got %v out and %v back, want %v and %v", out, back, steady/2, steady/2+spell)
	}
	expectWriteToTake(steady + spell)

	s.w.endDelays()
	expectWriteToTake(steady)
	s.end()
	if f := s.finding(); f != "" {
		t.Errorf("the scenario failed: %s", f)
	}
}
