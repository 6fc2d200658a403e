package failover

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// sayHot has the primary of p report its load, and offer a successor.
func (b *fixture) sayHot(p int, rate float64, to hashring.SID) {
	b.report(strong.Report{Partition: uint32(p), Kind: strong.Hot, From: b.st.Partitions[p].Primary, Prefer: to, Rate: rate})
}

func TestControllerMovesAHotPartition(t *testing.T) {
	for name, c := range map[string]struct {
		rates []float64 // of the partitions led by a, a, b, b, c, c
		then  func(*fixture)
		want  string
	}{
		"two on one store":             {[]float64{900, 900}, nil, "0:primary b"},
		"a store's only one":           {[]float64{900}, nil, ""},
		"the successor has one too":    {[]float64{900, 900, 900}, nil, ""},
		"the successor has a mild one": {[]float64{900, 900, 200}, nil, "0:primary b"},
		"the mild one gives way":       {[]float64{900, 200}, nil, "1:primary b"},
		"the successor is dead":        {[]float64{900, 900}, func(b *fixture) { b.dead["b"] = true }, ""},
		"no member keeps up": {[]float64{900, 900}, func(b *fixture) {
			b.sayHot(0, 900, hashring.SID{})
			b.sayHot(1, 900, hashring.SID{})
		}, ""},
		"something failed":     {[]float64{900, 900}, func(b *fixture) { b.ctl.noteDisruption(b.now) }, ""},
		"the other has cooled": {[]float64{900, 900}, func(b *fixture) { b.wait(hotFor); b.sayHot(0, 900, sidOf("b")) }, ""},
	} {
		b := newFixture(t, 6, 3, "abc")
		b.lead("aabbcc")
		b.wait(time.Minute)
		for p, rate := range c.rates {
			b.sayHot(p, rate, sidOf("bbc"[p:p+1]))
		}
		if c.then != nil {
			c.then(b)
		}
		if got := b.changes(); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// Under steady loads with a tenth of noise, and with spreading by number at work too, all moves end. No
// hot partition then has a member with much less load. Once all are cold, the numbers are even.
func TestHotPartitionsSettle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitions := rapid.IntRange(2, 16).Draw(t, "partitions")
		b := newFixture(t, partitions, 3, "abcde"[:rapid.IntRange(3, 5).Draw(t, "stores")])
		var lead strings.Builder
		for p := range partitions {
			lead.WriteString(nameOf(rapid.SampledFrom(b.st.Partitions[p].Strong.Members()).Draw(t, "primary")))
		}
		b.lead(lead.String())
		rates := rapid.SliceOfN(rapid.SampledFrom([]float64{200, 1000, 1100, 30000}), 1, min(partitions, 6)).Draw(t, "rates")
		run := func(seconds int, rates []float64) (moves int) {
			for s := range seconds {
				b.spares(b.led())
				for p, rate := range rates {
					members := b.st.Partitions[p].Strong.Members()
					b.sayHot(p, rate*(1+0.05*float64((s/3+p)%3-1)), members[s%len(members)])
				}
				moves += len(b.commit())
				b.activate()
				b.wait(time.Second)
			}
			return moves
		}
		run(150, rates)
		if moves := run(45, rates); moves > 0 {
			t.Fatalf("still %d moves", moves)
		}
		load := map[hashring.SID]float64{}
		for p, rate := range rates {
			load[b.st.Partitions[p].Primary] += rate
		}
		for p, rate := range rates {
			for _, s := range b.st.Partitions[p].Strong.Members() {
				if own := load[b.st.Partitions[p].Primary]; 0.95*own >= 1.05*hotMargin*(load[s]+rate) {
					t.Fatalf("partition %d of %v stays at %v, and %s has %v", p, rate, own, nameOf(s), load[s])
				}
			}
		}
		run(25, nil)
		led := b.led()
		for p := range b.st.Partitions {
			for _, s := range b.st.Partitions[p].Strong.Members() {
				if led[b.st.Partitions[p].Primary] >= led[s]+spreadGap {
					t.Fatalf("cold, and uneven: %v", led)
				}
			}
		}
	})
}
