package sim

import (
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"testing"
)

// E16: a forward that a stalled connection delivers after its write was re-sent to
// another owner, acked, read and overwritten undoes nothing. Random seeds found it as
// LOST in the clients' view: without a context the late copy replaced the newer value,
// with one it came back beside it.
func TestALateForwardUndoesNothing(t *testing.T) {
	for _, c := range []struct {
		name string
		op   protocol.Op
		opts func(v0 *token) []func(*step.Request)
	}{
		{"put without a context", protocol.OpPut, func(*token) []func(*step.Request) { return nil }},
		{"put with a context", protocol.OpPut, func(v0 *token) []func(*step.Request) { return []func(*step.Request){with(v0)} }},
		{"delete without a context", protocol.OpDelete, func(*token) []func(*step.Request) { return nil }},
	} {
		s := newScript(quiet(), Options{})
		v0 := s.acked(s.b, "sloppy", "v0")
		s.run(protocol.DefaultDeadline)
		s.acked(s.x, "sloppy", "v00", with(v0)) // x has heard of the owner just now
		v0 = s.read(s.c, "sloppy")
		s.w.cutLink(s.x, s.a, 1) // too briefly to close the connection
		s.expect(s.wait(s.ask(s.x, c.op, "sloppy", "v1", c.opts(v0)...)), "applied")
		s.acked(s.c, "sloppy", "v2", with(s.read(s.c, "sloppy")))
		s.w.cutLink(s.x, s.a, -1)
		s.run(protocol.DefaultDeadline)
		if got := show(s.get(s.b, "sloppy", rOf(protocol.All))); got != "v2" {
			t.Errorf("%s: %s is left, not v2", c.name, got)
		}
		s.end()
		if f := s.finding(); f != "" {
			t.Errorf("%s: the scenario failed: %s", c.name, f)
		}
	}
}
