package clustertime

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

const (
	ms    = time.Millisecond
	today = 1_800_000_000 * time.Second
)

// machine has a monotonic clock of any origin, and a wall clock that is ahead of the true time.
type machine struct {
	origin, ahead time.Duration
	link          Link
}

func (m *machine) read(now time.Duration) Reading {
	return Reading{Mono: now + m.origin, Wall: today + now + m.ahead}
}

// pair is two connected machines, and the true time.
type pair struct {
	now  time.Duration
	a, b machine
}

// roundTrip sends a ping from a to b, and one back. It returns by how much a takes b's clock to be ahead of the true
// time, at least and at most.
func (p *pair) roundTrip(there, held, back time.Duration) (least, most time.Duration) {
	ping := p.a.link.Ping(p.a.read(p.now))
	p.now += there
	p.b.link.Receive(ping, p.b.read(p.now).Mono)
	p.now += held
	ping = p.b.link.Ping(p.b.read(p.now))
	p.now += back
	mono := p.a.read(p.now).Mono
	bounds, _ := p.a.link.Receive(ping, mono)
	return mono + bounds.Earliest - today - p.now, mono + bounds.Latest - today - p.now
}

func upTo(t *rapid.T, most time.Duration, name string) time.Duration {
	return time.Duration(rapid.Int64Range(0, int64(most)).Draw(t, name))
}

func TestTheIntervalHoldsThePeersClockWhateverTheDelay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := pair{a: machine{origin: upTo(t, time.Hour, "a")}, b: machine{origin: upTo(t, time.Hour, "b")}}
		for range 20 {
			if rapid.Bool().Draw(t, "the clock is set") {
				p.b.ahead = upTo(t, 2*time.Second, "ahead") - time.Second
			}
			there := upTo(t, time.Second, "there")
			held := upTo(t, 2*time.Second, "held")
			back := upTo(t, time.Second, "back")
			least, most := p.roundTrip(there, held, back)
			if p.b.ahead < least || p.b.ahead > most {
				t.Fatalf("the clock is %v ahead, but was measured as %v to %v", p.b.ahead, least, most)
			}
			if most-least > there+back+held/driftDivisor {
				t.Fatalf("the interval is %v wide after a round trip of %v", most-least, there+back)
			}
		}
	})
}

func TestOnePingMeasuresNothing(t *testing.T) {
	var a, b machine
	if _, measured := a.link.Receive(b.link.Ping(b.read(0)), ms); measured {
		t.Error("a ping without an echo may have been on its way for any time")
	}
}

func TestASpellOfDelayHardlyWidensTheInterval(t *testing.T) {
	var p pair
	p.roundTrip(ms, 0, ms)
	for range 5 {
		if least, most := p.roundTrip(400*ms, time.Second, 400*ms); most-least > 25*ms {
			t.Fatalf("after %v the interval is %v to %v", p.now, least, most)
		}
	}
}

func TestALinkRecoversFromASuspendedMachine(t *testing.T) {
	for _, suspended := range []string{"a", "b"} {
		var p pair
		p.roundTrip(ms, 0, ms)
		if suspended == "a" {
			p.a.origin -= time.Minute
		} else {
			p.b.origin -= time.Minute
		}
		p.roundTrip(ms, 0, ms)
		if least, most := p.roundTrip(ms, 0, ms); least > 0 || most < 0 || most-least > 3*ms {
			t.Errorf("after %s was suspended, an exact clock is measured as %v to %v ahead", suspended, least, most)
		}
	}
}

func TestClusterTime(t *testing.T) {
	// Times are in milliseconds ahead of the true time.
	between := func(earliest, latest time.Duration) Interval { return Interval{today + earliest*ms, today + latest*ms} }
	for _, c := range []struct {
		name                   string
		own                    time.Duration
		peers                  []Interval
		earliest, best, latest int64
	}{
		{"right clocks, late packets", 0, []Interval{between(-400, 1), between(-400, 2)}, -400, 0, 1},
		{"one peer is near", 0, []Interval{between(-1, 1), between(-150, 150)}, -1, 0, 1},
		{"a peer is an hour ahead", 0, []Interval{between(-20, 20), between(3_600_000, 3_600_040)}, 0, 0, 20},
		{"this node is an hour ahead", 3_600_000, []Interval{between(-20, 20), between(-20, 20)}, -20, 20, 20},
		{"this node is an hour behind", -3_600_000, []Interval{between(-20, 20), between(-20, 20)}, -20, -20, 20},
	} {
		own := Reading{Wall: today + c.own*ms}
		bounds, enough := Of(own, c.peers)
		todayMS := today.Milliseconds()
		want := Time{EarliestMS: todayMS + c.earliest, LatestMS: todayMS + c.latest, Best: today + time.Duration(c.best)*ms}
		if got := bounds.At(own); !enough || got != want {
			t.Errorf("%s: got %+v (enough clocks: %v), want %+v", c.name, got, enough, want)
		}
	}
	if _, enough := Of(Reading{Wall: today}, []Interval{between(0, 0)}); enough {
		t.Error("two clocks cannot outvote a wrong one")
	}
}
