package core

import (
	"fmt"
	"testing"
	"time"
)

// What comes by an exchange or as hints is merged without a read of the disk in the shard's
// own time: clients wait behind it.
func TestSlicesAreMergedWithoutReads(t *testing.T) {
	const keys = 300
	t.Run("exchange", func(t *testing.T) {
		w := newRepairWorld(t, "abc", ringState("abc", 1, 3), func(w *world) {
			for i := range keys {
				for _, n := range w.nodes[1:] {
					w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
				}
			}
		})
		a := w.node("a")
		a.disk.warm = map[rowKey]bool{}
		w.until("it has them all", func() bool { return len(a.disk.records) == keys })
		if a.disk.cold > 0 {
			t.Errorf("%d reads in steps for %d records", a.disk.cold, keys)
		}
	})
	t.Run("hints", func(t *testing.T) {
		w := newWorld(t, "abcd", 1)
		w.view("", "abd")
		for i := range keys {
			w.put("a", "sloppy", fmt.Sprint("k", i), "v", wOf(3))
		}
		c := w.node("c")
		c.disk.warm = map[rowKey]bool{}
		w.view("", "abcd")
		w.until("handed off", func() bool { return w.keeps("d") == "" })
		w.run(time.Second)
		if c.disk.cold > 0 || len(c.disk.records) < keys {
			t.Errorf("%d reads in steps for %d records", c.disk.cold, len(c.disk.records))
		}
	})
}
