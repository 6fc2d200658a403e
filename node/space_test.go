package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/node/status"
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
			if _, body := n.ask("GET", path, ""); !strings.Contains(body, status.NoteDiskFull) {
				t.Errorf("%s does not mention the full disk: %s", path, body)
			}
		}
		if code, body := n.ask("PUT", "/keys/k", "v"); code != 507 {
			t.Errorf("a put on a full disk got %d %s, want 507", code, body)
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

// A node offers moves only the room that leaves headroom to clients.
func TestANodeReportsItsRoomForMoves(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		b.startAll()
		n := b.nodes[0].node
		synctest.Wait() // the node must not measure its disk meanwhile
		n.space.room.Store(new(int64(1 << 30)))
		if r := (local{n}).Report(b.t.Context()); *r.Room != status.RoomForMoves(1<<30, r.Disk) {
			t.Errorf("the node offers %d bytes of 1 GiB", *r.Room)
		}
	})
}

// The store yields while clients are many or slower than the target, and stops when they are gone.
func TestBusyClientsReachTheStore(t *testing.T) {
	for _, load := range []struct {
		target    time.Duration
		perSecond int
		yields    bool
	}{{time.Nanosecond, 10, true}, {time.Minute, 10, false}, {time.Minute, 125, true}} {
		inBubble(t, 1, func(b *bubble) {
			n := b.nodes[0]
			n.conf = func(c *Config) { c.RepairTarget = load.target }
			b.startAll()
			for range 5 * load.perSecond {
				n.ask("GET", "/keys/k", "")
				time.Sleep(time.Second / time.Duration(load.perSecond))
			}
			if got := n.node.store.Stats().Yielding; got != load.yields {
				t.Errorf("%+v: yielding is %v", load, got)
			}
			b.within(10*time.Second, "no yielding without clients", func() bool { return !n.node.store.Stats().Yielding })
		})
	}
}

func TestTheReserveProvidesForTheNextCompaction(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ setting, top, reserve, spare int64 }{
		{256, 0, 256, 128},
		{256, 128, 256, 128},
		{256, 129, 384, 256},
		{256, 1000, 1152, 1024},
		{0, 1000, 0, 0},
	} {
		reserve, spare := reserves(c.setting*mib, c.top*mib)
		if reserve != c.reserve*mib || spare != c.spare*mib {
			t.Errorf("%+v: got a reserve of %d MiB, with %d in the spare file", c, reserve/mib, spare/mib)
		}
	}
}
