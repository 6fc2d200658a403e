package terabyte

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/protocol"
)

const (
	awayWrites = 2000 // a second
	keyBytes   = 20
)

// strongCatchUp takes a member away while clients write, and counts what it is sent once it is back.
func (tb *testbed) strongCatchUp(ctx context.Context) error {
	c, err := tb.startLoaded(ctx, tb.keptShape(tb.large, protocol.ModeStrong))
	if err != nil {
		return err
	}
	defer tb.discard(c)
	if err := c.awaitSync(ctx, lastNode); err != nil {
		return err
	}
	c.Kill(lastNode)
	logf("a member is away for %v", tb.away)
	missed, sentMeanwhile, err := c.writeBesideLast(ctx, load.Options{Dur: tb.away})
	if err != nil {
		return err
	}

	var later load.Result
	var sent float64
	caughtUp := make(chan struct{})
	returned := time.Now()
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		later, sent, err = c.writeBesideLast(groupCtx, load.Options{Dur: waitMax, Until: caughtUp})
		return err
	})
	group.Go(func() error {
		defer close(caughtUp)
		if err := c.Restart(groupCtx, lastNode); err != nil {
			return err
		}
		return c.awaitSync(groupCtx, lastNode)
	})
	if err := group.Wait(); err != nil {
		return err
	}

	// The two others go on sending to each other what they sent while the third was away.
	toEachOther := sentMeanwhile / float64(missed.Ops) * float64(later.Ops)
	writes := float64(missed.Ops + later.Ops)
	missedBytes := writes * (keyBytes + smallValue)
	row := harness.Row{
		Name:  "bytes sent to a strong replica for each byte it missed",
		Value: (sent - toEachOther) / missedBytes,
		Unit:  "x",
		Most:  1.5,
	}
	tb.add(row, "%d keys; %v away; %.0f writes, %.1f MB of keys and values; it caught up in %.0f s under the same load",
		c.keys, tb.away, writes, missedBytes/mb, time.Since(returned).Seconds())
	return nil
}

// writeBesideLast writes through the first two nodes, and returns the bytes that those send to peers meanwhile.
func (c *cluster) writeBesideLast(ctx context.Context, o load.Options) (result load.Result, sent float64, err error) {
	before, err := c.totalOfFirst(ctx, lastNode, "peer_sent_bytes_total")
	if err != nil {
		return result, 0, err
	}
	spec := fmt.Sprintf("put:64:%d:uniform@%d", smallValue, awayWrites)
	result, err = c.phase(ctx, c.Addrs()[:lastNode], c.keyspace(), spec, "", o)
	if err != nil {
		return result, 0, err
	}
	after, err := c.totalOfFirst(ctx, lastNode, "peer_sent_bytes_total")
	return result, after - before, err
}
