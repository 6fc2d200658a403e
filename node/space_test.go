package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A started node holds its spare file, releases it on demand, and reports when it is below the reserve.
func TestSpareBytesAreKept(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		n := b.nodes[0]
		for _, reserve := range []int64{8 << 20, 4 << 20, 0} {
			n.conf = func(c *Config) { c.DiskReserve = reserve }
			n.start()
			info, err := os.Stat(filepath.Join(n.dir, "spare"))
			if reserve == 0 && !errors.Is(err, os.ErrNotExist) || reserve > 0 && (err != nil || info.Size() != reserve/2) {
				t.Errorf("of a reserve of %d: %v %v", reserve, info, err)
			}
			n.kill()
		}
		n.conf = func(c *Config) { c.TestingDiskFull = true }
		b.startAll()
		for _, path := range []string{"/readyz?verbose", "/v1/cluster"} {
			if _, body := n.ask("GET", path, ""); !strings.Contains(body, noteFull) {
				t.Errorf("%s: %s", path, body)
			}
		}
		if status, body := n.ask("PUT", "/keys/k", "v"); status != 507 {
			t.Errorf("%d %s", status, body)
		}
	})
}

// The reserve is large enough to reach the bound, and small enough not to fill the disk without it.
func TestAHugeReserveDoesNotTakeTheDisk(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		n := b.nodes[0]
		n.conf = func(c *Config) { c.DiskReserve = 2*maxSpare + 8<<20 }
		n.start()
		if held := n.node.store.Spare().Held(); held != 256<<20 {
			t.Errorf("the spare file has %d bytes", held)
		}
	})
}

// Moves fill a store to nine tenths of what its disk allows, so that clients can still write there.
func TestMovesLeaveHeadroom(t *testing.T) {
	for _, c := range []struct{ free, size, want int64 }{{1000, 0, 900}, {500, 500, 400}, {100, 900, 0}, {50, 950, -50}, {-20, 10, -20}} {
		if got := roomForMoves(c.free, c.size); got != c.want {
			t.Errorf("%d free beside %d stored: %d, want %d", c.free, c.size, got, c.want)
		}
	}
	inBubble(t, 1, func(b *bubble) {
		b.startAll()
		n := b.nodes[0].node
		synctest.Wait() // the node must not measure its disk meanwhile
		n.space.room.Store(new(int64(1 << 30)))
		if r := n.report(b.t.Context()); *r.Room != roomForMoves(1<<30, r.Disk) {
			t.Errorf("the node offers %d bytes of 1 GiB", *r.Room)
		}
	})
}

// The store yields while clients are slower than the target, and stops when they are gone.
func TestSlowClientsReachTheStore(t *testing.T) {
	for target, want := range map[time.Duration]bool{time.Nanosecond: true, time.Minute: false} {
		inBubble(t, 1, func(b *bubble) {
			n := b.nodes[0]
			n.conf = func(c *Config) { c.RepairTarget = target }
			b.startAll()
			for range 50 {
				n.put("k", "v", "")
				time.Sleep(100 * time.Millisecond)
			}
			if got := n.node.store.Stats().Yielding; got != want {
				t.Errorf("with a target of %v, yielding is %v", target, got)
			}
			b.within(10*time.Second, "no yielding without clients", func() bool { return !n.node.store.Stats().Yielding })
		})
	}
}
