package sim

import (
	"github.com/quoratedb/quorate/node/step"
	"math/rand/v2"
	"time"
)

// legalFaults break nothing. They make legal but rare behaviour common.
var legalFaults = []class{
	{name: "twice", about: "every message except forwards is sent twice", least: 2, draw: drawDuration, begin: func(w *World, f *Fault) {
		f.Probability = 1
		f.nodes = nil
		w.rates(f, func() []float64 { return w.wire.dup })
	}},
	{
		name:  "sparse",
		about: "writes reach only a bare quorum; fallbacks and repair must cover the other replicas",
		least: 3,
		draw:  drawDuration,
		begin: func(w *World, f *Fault) {
			w.wire.sparse++
			f.undone(func() { w.wire.sparse = max(0, w.wire.sparse-1) })
		},
	},
	{
		name:  "tiny_batches",
		about: "each step handles one event and each commit one batch",
		draw:  drawDuration,
		begin: func(w *World, f *Fault) {
			w.probe.hit(pTinyBatches)
			for _, n := range w.nodes {
				n.tiny = true
			}
			f.undone(func() {
				for _, n := range w.nodes {
					n.tiny = false
				}
			})
		},
	},
	{name: "hasty", about: "clients use timeouts of 1 to 50 ms", draw: drawDuration, begin: func(w *World, f *Fault) {
		w.probe.hit(pHasty)
		w.load.hasty = true
		f.undone(func() { w.load.hasty = false })
	}},
	{
		name:  "late_word",
		about: "a process learns of a completed sync up to two seconds late",
		draw: func(f *Fault, r *rand.Rand, d *Draw) {
			drawDuration(f, r, d)
			f.nodes = some(r, d, 1+r.IntN(2))
			f.DelaySeconds = 2 * r.Float64()
		},
		begin: func(w *World, f *Fault) {
			w.probe.hit(pLateNotice)
			for _, i := range f.nodes {
				n := w.nodes[i]
				n.disk.noticeDelay = f.delay()
				f.undone(func() { n.disk.noticeDelay = 0 })
			}
		},
	},
}

func drawDuration(f *Fault, r *rand.Rand, _ *Draw) { f.For = lasting(r, 8*time.Second, 30*time.Second) }

// thin reports whether to drop m. It drops a third of replicated writes, rarely two copies of one.
func (w *World) thin(to *node, m step.Message) bool {
	if w.wire.sparse == 0 || m.Kind() != step.MsgWrite || (m.Head().ID+uint64(to.idx))%3 != 0 {
		return false
	}
	w.probe.hit(pSparse)
	return true
}
