package converge

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
	"github.com/quoratedb/quorate/bench/load"
	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/internal/workload"
)

// rowKey is the encoded size of a record's key: partition, kind, bucket and the client's key.
const rowKey = 4 + 1 + 8 + 20

// held returns the size of a node's records in bytes.
func (m metrics) held() float64 { return m.must("record_bytes") + rowKey*m.must("keys") }

// emptied deletes one node's data directory and measures the refill.
func emptied(ctx context.Context, b *bench) error {
	q, err := b.start(ctx, 5, true)
	if err != nil {
		return err
	}
	defer q.Stop()
	if _, err = b.fill(ctx, q, b.o.keys); err != nil {
		return err
	}
	const lost = 4
	had, err := scrape(ctx, q, lost)
	if err != nil {
		return err
	}
	q.Kill(lost)
	if err := os.RemoveAll(q.Data(lost)); err != nil {
		return err
	}
	before, err := sumOf(ctx, q, lost)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := q.Restart(ctx, lost); err != nil {
		return err
	}
	if _, err := converged(ctx, q, b.o.keys); err != nil {
		return err
	}
	took := time.Since(began)
	after, err := sum(ctx, q)
	if err != nil {
		return err
	}
	missing := had.held()
	shipped := after.must("exchange_sent_bytes_total") - before.must("exchange_sent_bytes_total")
	b.rep.Add(harness.Row{
		Name:  "bytes sent per missing byte, one of five nodes emptied",
		Value: shipped / missing,
		Unit:  "x",
		Most:  1.2,
		Note: fmt.Sprintf("%d keys, %.0f of them on the node; refilled %.0f s after its start; includes hash messages in both directions",
			b.o.keys, had.must("keys"), took.Seconds()),
	})
	return nil
}

// spread measures the repair of differences that no hint covers. A three-node cluster has no fallback
// nodes.
func spread(ctx context.Context, b *bench) error {
	q, err := b.start(ctx, 3, false)
	if err != nil {
		return err
	}
	defer q.Stop()
	ks, err := b.fill(ctx, q, b.o.keys)
	if err != nil {
		return err
	}
	const away = 2
	q.Kill(away)
	if err := overwrite(ctx, q, ks, b.o); err != nil {
		return err
	}
	before, err := sumOf(ctx, q, away)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := q.Restart(ctx, away); err != nil {
		return err
	}
	after, at, err := settled(ctx, q, func(m metrics) bool { return m.must("exchange_keys_merged_total") >= float64(b.o.differ)*9/10 })
	if err != nil {
		return err
	}
	took := at.Sub(began)
	store := after.must("record_bytes") + (rowKey+leafRow)*after.must("keys")
	read := after.must("exchange_read_bytes_total") - before.must("exchange_read_bytes_total")
	b.rep.Add(harness.Row{
		Name:  fmt.Sprintf("bytes read to repair %d differing keys of %d, relative to the store size", b.o.differ, b.o.keys),
		Value: 100 * read / store,
		Unit:  "%",
		Most:  5,
		Note: fmt.Sprintf("three nodes, both sides counted, encoded sizes including the index; %.0f s after the node restarted",
			took.Seconds()),
	})
	return nil
}

// leafRow is the size of a key's entry in the leaf index.
const leafRow = 4 + 1 + 2 + 8 + 8 + 20

// overwrite rewrites evenly spaced keys, which land at random positions in the hash trees.
func overwrite(ctx context.Context, q *servers.Quorate, ks *load.Keyspace, o options) error {
	d, err := load.Open("frames", q.FrameAddrs()[:2], load.Opts{"bucket": bucket})
	if err != nil {
		return err
	}
	defer d.Close()
	w, err := d.Worker(ctx, 0)
	if err != nil {
		return err
	}
	defer w.Close()
	for n := range o.differ {
		key := ks.Key(n*(o.keys/o.differ), o.value)
		val := append(make([]byte, 0, o.value), key...)
		for len(val) < o.value {
			val = append(val, '!')
		}
		for try := 0; ; try++ {
			if err = w.Put(key, val); err == nil || try == 50 {
				break
			}
			if err := workload.Sleep(ctx, 100*time.Millisecond); err != nil {
				return err
			}
		}
		if err != nil {
			return fmt.Errorf("key %d: %w", n, err)
		}
	}
	return nil
}

// steady is how long the cluster must report no pending work. A node that has just restarted does not yet
// know what it is missing.
const steady = 3 * time.Second

// settled waits until no repair work is pending and returns when that state began.
func settled(ctx context.Context, q *servers.Quorate, until func(metrics) bool) (metrics, time.Time, error) {
	var since time.Time
	for began := time.Now(); ; {
		m, err := sum(ctx, q)
		switch {
		case err != nil || !m.inSync() || !until(m):
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) > steady:
			return m, since, nil
		}
		if time.Since(began) > convergeMax {
			return nil, since, fmt.Errorf("not settled within %v: %v hints, %v keys of repair debt, %v exchanges wanted (%w)",
				convergeMax, m["hints"], m["repair_debt_keys"], m["repair_wanted"], err)
		}
		if err := workload.Sleep(ctx, poll); err != nil {
			return nil, since, err
		}
	}
}
