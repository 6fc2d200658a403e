package sim

import (
	"math/rand/v2"
	"time"
)

// At the simulator's rate, requests for one key rarely overlap. So now and then an operation is followed by
// a burst: waves of operations of the same workload, for the same key, at the same node. The waves are a
// second apart, because a shard decides once a second which keys are hot.

const (
	burstWaves   = 3  // at most
	burstWaveOps = 10 // at most; the linearizability check is exponential in it
)

// burst is what the operations of a burst have in common.
type burst struct {
	workload *workload
	node     *node
	bucket   string
	key      []byte
}

// maybeBurst may schedule a burst after o, which wl has made and n has received.
func (l *load) maybeBurst(o *order, wl *workload, n *node) {
	w, r := o.w, l.burstRand
	if n == nil || len(o.req.Key) == 0 || !chance(r, w.draw.Bursts) {
		return
	}
	w.probe.hit(pBurst)
	b := &burst{wl, n, o.req.Bucket, o.req.Key}
	for wave := range 1 + r.IntN(burstWaves) {
		// Within one step, one round trip, or a few writes.
		width := []time.Duration{0, 2 * w.draw.NetDelay, 4 * (w.draw.NetDelay + w.draw.SyncTime)}[r.IntN(3)]
		for range 3 + r.IntN(burstWaveOps-2) {
			w.do(time.Duration(wave+1)*time.Second+between(r, 0, width), func() { l.inBurst(w, r, b) })
		}
	}
}

// inBurst issues one operation of a burst. One in five goes where its workload sends it, so that the
// burst's node has to notice writes that other nodes coordinate.
func (l *load) inBurst(w *World, r *rand.Rand, b *burst) {
	if l.exhausted(w) || len(l.open) >= maxOpen {
		return
	}
	o := order{w: w, r: r, client: l.clients[r.IntN(len(l.clients))], burst: b}
	b.workload.make(&o)
	if r.IntN(5) > 0 {
		o.node = b.node
	}
	l.make(&o)
}
