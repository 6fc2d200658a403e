package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// cloneFault copies a store while its machine is off, and later runs the copy in its place for a while.
// Writes that the copy acks before it is detected are lost with it.
var cloneFault = class{
	name:  "clone",
	about: "a copy of a store starts instead of the original; it must not answer as an owner",
	draw: func(f *Fault, r *rand.Rand, d *Draw) {
		f.nodes, f.For = some(r, d, 1), between(r, 5*time.Second, 30*time.Second)
	},
	begin: func(w *World, f *Fault) {
		n := w.nodes[f.nodes[0]]
		if n.suspect || n.eng.boots == 0 {
			return
		}
		n.kill(true)
		copied, store := n.eng.clone(), n.store
		n.start()
		f.undone(func() {
			if w.canLose(n) {
				n.startCopy(copied, store)
			}
		})
	},
}

// startCopy runs a copy instead of the store, provided the store has registered a start since the copy was
// made: only then can they be told apart (D6). The original returns when the copy's process exits.
func (n *node) startCopy(copied *engine, store int) {
	w := n.w
	ring := w.auth.ringAt(w.auth.state.Version)
	if st, known := ring.Store(n.sid); !known || n.suspect || n.original != nil || n.store != store ||
		slices.Contains(copied.starts, st.Nonce) {
		return
	}
	n.kill(true)
	w.note("%s: a copy starts", n.name)
	w.probe.hit(pCloned)
	n.original, n.eng = n.eng, copied
	n.start()
	inc := n.inc
	w.do(copyRuns, func() {
		if n.inc == inc && n.confirmed {
			w.violate(Violation{Check: "owner", Kind: "D6", Detail: n.name + ": a copy of the store was confirmed as an owner"})
		}
		if n.inc == inc {
			n.kill(true)
		}
		n.start()
	})
}

// copyRuns is how long a copy is up.
const copyRuns = 2 * time.Second

// copyEnds restores the original store after its copy has exited.
func (n *node) copyEnds() {
	if n.original != nil {
		copied := n.eng
		n.eng, n.original = n.original, nil
		n.w.truth.lost(n, copied)
	}
}
