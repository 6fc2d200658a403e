package full

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/bench/load"
)

// round holds the results of one round. Parts that did not run are zero.
type round struct {
	New     []step  `json:"new"`
	Old     []step  `json:"old,omitempty"`
	Ready   float64 `json:"ready_seconds,omitempty"`
	Reclaim reclaim `json:"reclaim,omitzero"`
}

// step is one part of the load and the reads after it.
type step struct {
	Keys     int         `json:"keys"` // total stored after this step
	Put      load.Result `json:"put"`
	Get      load.Result `json:"get,omitzero"`
	Resident float64     `json:"resident_mib"` // of the largest node, after the writes or the reads
	// Written is the disk bytes written per value byte and replica. It includes the read phase, during
	// which compaction catches up.
	Written float64 `json:"written_per_byte"`
}

func (r *round) run(ctx context.Context, o options, n int) error {
	err := withCluster(ctx, o, fmt.Sprint("new", n), o.Bin, func(c *cluster) error {
		return r.runNew(ctx, o, c, n <= o.reclaimRounds)
	})
	if err != nil || o.old == "" || n > o.oldRounds {
		return err
	}
	return withCluster(ctx, o, fmt.Sprint("old", n), o.old, func(c *cluster) (err error) {
		r.Old, err = c.fill(ctx, o, o.oldSteps())
		return err
	})
}

func (r *round) runNew(ctx context.Context, o options, c *cluster, reclaims bool) (err error) {
	r.New, err = c.fill(ctx, o, o.steps)
	if err != nil {
		return err
	}
	restart := func() error {
		if !o.restart {
			return nil
		}
		began := time.Now()
		c.Kill(nodes - 1)
		if err := c.Restart(ctx, nodes-1); err != nil {
			return err
		}
		r.Ready = time.Since(began).Seconds()
		c.logf("ready %.2f s after kill -9", r.Ready)
		return nil
	}
	if !reclaims {
		return restart()
	}
	return r.Reclaim.measure(ctx, o, c, restart)
}

// fill loads the keys and returns the steps that it completed.
func (c *cluster) fill(ctx context.Context, o options, steps int) (out []step, err error) {
	n := o.stepKeys()
	before := load.SampleProcs(c.Pids())
	for i := range steps {
		s := step{Keys: (i + 1) * n}
		s.Put, err = c.drive(ctx, c.http, load.KeyRange(i*n, n, 1), phase("load", clients), load.Options{})
		if err != nil {
			return out, err
		}
		c.unloaded += failed(s.Put)
		if o.get > 0 {
			s.Get, err = c.drive(ctx, c.http, load.KeyRange(0, s.Keys, 1), phase("get", clients), load.Options{Dur: o.get})
			if err != nil {
				return out, err
			}
		}
		after := load.SampleProcs(c.Pids())
		if dead := slices.Index(after.RSS, 0); dead >= 0 {
			return out, fmt.Errorf("%s: node %d exited; -keep keeps its log", c.name, dead+1)
		}
		s.Resident = float64(max(slices.Max(s.Put.RSS), slices.Max(after.RSS))) / mib
		s.Written = float64(after.WriteBytes-before.WriteBytes) / float64(n) / valueBytes / nodes
		c.logf("%8d keys  PUT %6.0f/s p99.9 %5.1f ms %3.0f us  GET %6.0f/s p99.9 %5.1f ms  resident %4.0f MiB  written "+
			"%.2fx  other %.2f cores",
			s.Keys, s.Put.Good, s.Put.P999, s.Put.ServerCPU, s.Get.Good, s.Get.P999, s.Resident, s.Written, s.Put.Other)
		out, before = append(out, s), after
	}
	return out, nil
}
