package check

import (
	"fmt"
	"io"
	"math"

	"github.com/anishathalye/porcupine"
)

// Visualize writes porcupine's HTML view of a key: one lane of operations per client, and the longest
// valid orders. It shows the first window that Registers rejects with the same options, or else the first
// window. It fails if the key has no operations, the history is broken, or w fails.
func Visualize(w io.Writer, ops []Op, key KeyRef, o RegisterOptions) error {
	h := newHistory("registers", ops)
	if h.broken() {
		return fmt.Errorf("cannot visualize a broken history: %v", h.found.list[0])
	}
	o = o.filled()
	all := h.windows(key, o)
	if len(all) == 0 {
		return fmt.Errorf("no operation observed or changed %v", key)
	}
	show := all[0]
	for _, candidate := range sample(all, o.MaxWindows) {
		if h.linearizable(candidate, o) == porcupine.Illegal {
			show = candidate
			break
		}
	}
	m := newRegister(h, show, o)
	_, info := porcupine.CheckOperationsVerbose(m.model(o.MaxSteps), m.operations(h, show), 0)
	m.steps = math.MinInt // rendering replays the orders, so lift the step limit
	return porcupine.Visualize(m.model(math.MaxInt), info, w)
}
