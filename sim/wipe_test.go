package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
)

// A wiped store is replaced through the ring, and building until it is filled.
func TestWipedStoreIsReplaced(t *testing.T) {
	s := newScript(quiet(), Options{})
	s.acked(s.a, "sloppy", "v1", wOf(3))
	old := s.b.sid
	allowFill := s.block(s.a, s.b, step.MsgExchange)
	s.block(s.c, s.b, step.MsgExchange)
	s.b.loseStore("wiped")
	s.b.start()
	s.run(3 * time.Second)
	r := s.w.auth.ringAt(s.w.auth.state.Version)
	if successor, ok := r.Successor(old); !ok || successor != s.b.sid || !s.b.confirmed || len(r.Filled(0, 3)) != 2 {
		t.Errorf("the heir of %v is %v, confirmed %v, full are %v", old.Short(), successor.Short(), s.b.confirmed, r.Filled(0, 3))
	}
	if pending := s.w.pending(); !strings.Contains(pending, "1 fill jobs") {
		t.Errorf("the fill is not among the pending work: %s", pending)
	}
	allowFill() // lifts both blocks
	if !s.full(s.b, time.Minute) || !s.same("sloppy", "k") {
		t.Error("the heir was not filled")
	}
	if f := s.finding(); f != "" {
		t.Errorf("the scenario failed: %s", f)
	}
}
