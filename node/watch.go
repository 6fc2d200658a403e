package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/store"
)

// watch handles store failures and periodically checks clocks, free space, lost records and stalled work.
func (n *Node) watch(ctx context.Context) {
	tick := time.NewTicker(spaceEvery)
	defer tick.Stop()
	limited := limitlog.New(n.log)
	var storeJobs progress.Tracker
	for {
		select {
		case err := <-n.store.Fatal():
			n.fail(n.markIfDamaged(err))
		case d := <-n.store.Damaged():
			n.rest.Go(func() { n.stopForDamage(ctx, d) })
		case err := <-n.store.DamagedValues():
			limited.Warn("damaged value", "a stored value fails its checksum: check the disk and memory", "err", err)
		case <-n.clock.met:
			n.measureDistance()
			if n.compareClocks() {
				n.tellRing()
			}
		case <-tick.C:
			n.clock.meet()
			n.watchSpace()
			n.store.Yield(n.clientsBusy() && !n.space.low.Load())
			n.warnOfLostRecords(limited)
			n.storeTasks.Store(new(storeJobs.Observe(n.now().Mono, n.store.Jobs())))
			n.warnOfStalledTasks(limited)
		case <-ctx.Done():
			return
		}
	}
}

// warnOfLostRecords logs a warning while there are damaged records that no replica can repair.
func (n *Node) warnOfLostRecords(log *limitlog.Logger) {
	if note := status.LostNote(local{n}.ShardStats(), n.ring.Load()); note != "" {
		log.Warn("lost", "damaged records cannot be repaired", "detail", note)
	}
}

// warnOfStalledTasks logs a warning while background work makes no progress.
func (n *Node) warnOfStalledTasks(log *limitlog.Logger) {
	for _, task := range (local{n}).unfinishedTasks() {
		if task.Stalled {
			log.Warn("stalled "+task.Name, "background work is stalled", "detail", status.StalledNote(task))
		}
	}
}

// markIfDamaged records a fatal error caused by a damaged table, so that the next start does not open the
// store. The scan before opening does not read tables and would miss it.
func (n *Node) markIfDamaged(err error) error {
	err = fmt.Errorf("the store cannot continue: %w", err)
	var d *store.DamagedError
	if errors.As(err, &d) {
		err = errors.Join(err, n.store.SetDamage(d))
	}
	return err
}

// stopForDamage stops the node after a read has found damage, but only once its peers hold all its data.
// The next start sets the store aside (D4).
func (n *Node) stopForDamage(ctx context.Context, d *store.DamagedError) {
	n.log.Error("the store is damaged; it serves what it can read until its peers no longer need it",
		"file", d.File, "offset", d.Offset, "reason", d.Reason)
	if err := n.membership.AwaitReplaceable(ctx); err != nil {
		if ctx.Err() == nil {
			n.fail(err)
		}
		return
	}
	n.fail(errors.Join(d, n.store.SetDamage(d)))
}
