package eventual

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kerneltest"
)

func TestPaceIsBoundedByTheRing(t *testing.T) {
	p := newHedger(func(hashring.SID) time.Duration { return 0 })
	ring := hashring.NewRing(kerneltest.State("abc"))
	for i := range 1000 {
		p.observe(hashring.SID{byte(i), byte(i >> 8), 1}, time.Second)
	}
	p.observe(kerneltest.SID("b"), time.Second)
	p.forget(ring)
	if len(p.p95) != 1 || p.of(kerneltest.SID("b")) == 0 {
		t.Errorf("%d stores are remembered", len(p.p95))
	}
}
