package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// repairMetrics describe anti-entropy, the scrub and the repair of damaged records.
var repairMetrics = append(exchangeResults(), []metric{
	repairCounter("exchange_requests_total",
		"Requests answered for exchanges led by other nodes.",
		func(r *step.RepairStats) uint64 { return r.Served }),
	repairCounter("exchange_keys_differed_total",
		"Keys found to differ in exchanges led by this node.",
		func(r *step.RepairStats) uint64 { return r.Differed }),
	repairCounter("exchange_keys_merged_total",
		"Keys merged into this store by exchanges.",
		func(r *step.RepairStats) uint64 { return r.Merged }),
	repairCounter("replay_keys_total",
		"Changed keys that this store has learned from the histories of other owners, while catching up.",
		func(r *step.RepairStats) uint64 { return r.Replayed }),
	repairCounter("exchange_read_bytes_total",
		"Bytes of leaf rows and records read for exchanges.",
		func(r *step.RepairStats) uint64 { return r.ReadBytes }),
	repairCounter("exchange_sent_bytes_total",
		"Bytes of exchange messages sent, before compression.",
		func(r *step.RepairStats) uint64 { return r.OutBytes }),
	repairCounter("exchange_received_bytes_total",
		"Bytes of exchange messages received.",
		func(r *step.RepairStats) uint64 { return r.InBytes }),
	repairCounter("tree_checks_total",
		"Hash trees verified against their leaf rows.",
		func(r *step.RepairStats) uint64 { return r.TreeChecks }),
	repairCounter("tree_drift_leaves_total",
		"Leaves of hash trees found to differ from their rows.",
		func(r *step.RepairStats) uint64 { return r.Drift }),
	repairCounter("scrubbed_rows_total",
		"Records and leaf rows that the scrub has read.",
		func(r *step.RepairStats) uint64 { return r.Scrubbed }),
	repairCounter("damaged_records_total",
		"Records found damaged or inconsistent with their leaf row.",
		func(r *step.RepairStats) uint64 { return r.Damaged }),
	repairCounter("mended_records_total",
		"Damaged records restored from the other owners.",
		func(r *step.RepairStats) uint64 { return r.Repaired }),
	repairCounter("mended_short_total",
		"Damaged records restored from less than a read quorum because other copies were damaged too. Writes held only by"+
			" the damaged copies are lost.",
		func(r *step.RepairStats) uint64 { return r.RepairedShort }),
	repairCounter("repair_read_errors_total",
		"Slices that repair could not read.",
		func(r *step.RepairStats) uint64 { return r.ReadErrors }),
	gauge("scrub_pass_seconds",
		"How long a pass of the scrub takes at the pace that it gets; 0 until it has begun. Compare with --scrub-every.",
		func(s *Snapshot) float64 { return s.Shards.Repair.ScrubPass.Seconds() }),
	gauge("damaged_records",
		"Records currently in quarantine.",
		func(s *Snapshot) float64 { return float64(s.Shards.Repair.Quarantined) }),
	gauge("lost_records",
		"Damaged records with no intact copy on any full replica. Their partitions cannot be moved or rebuilt.",
		func(s *Snapshot) float64 { return float64(len(s.Shards.Repair.Lost)) }),
	gauge("repair_debt_keys",
		"Estimated number of keys that differ from another replica and await repair. /v1/repair lists them by partition.",
		func(s *Snapshot) float64 { return float64(s.Shards.Repair.DebtKeys) }),
	gauge("repair_behind_seconds",
		"Longest time since the start of a partition's last complete exchange with one of its replicas.",
		func(s *Snapshot) float64 { return s.Shards.Repair.Behind.Seconds() }),
	gauge("repair_debt_partitions",
		"Partitions with keys known to differ, or not compared since the start.",
		func(s *Snapshot) float64 { return float64(s.Shards.Repair.Lagging) }),
	gauge("repair_wanted",
		"Thorough exchanges pending for marks, purge rounds and refills.",
		func(s *Snapshot) float64 { return float64(s.Shards.Repair.Dirty) }),
	gauge("repair_running",
		"Exchanges that this node is leading.",
		func(s *Snapshot) float64 { return float64(s.Shards.Repair.Running) }),
	gauge("repair_unread_trees",
		"Hash trees that could not be read from the disk. Their partitions take no part in repair.",
		func(s *Snapshot) float64 { return float64(s.Shards.Repair.UnknownTrees) }),
	gauge("repair_rate_bytes",
		"Bytes per second that background work may currently use.",
		func(s *Snapshot) float64 { return float64(s.Shards.Repair.Rate) }),
	gauge("foreground_p99_seconds",
		"p99 latency of client requests in the last second on the slowest shard, as measured by the pacer.",
		func(s *Snapshot) float64 { return s.Shards.Repair.P99.Seconds() }),
}...)

func repairCounter(name, help string, read func(*step.RepairStats) uint64) metric {
	return counter(name, help, func(s *Snapshot) float64 { return float64(read(&s.Shards.Repair)) })
}

// exchangeResults returns a metric for each possible result of an exchange.
func exchangeResults() (out []metric) {
	result := func(label string, read func(*step.RepairStats) uint64) {
		out = append(out, series(prometheus.CounterValue, "exchanges_total",
			"Exchanges led by this node, by result.",
			prometheus.Labels{"result": label},
			func(s *Snapshot) float64 { return float64(read(&s.Shards.Repair)) }))
	}
	result("equal", func(r *step.RepairStats) uint64 { return r.Equal })
	result("complete", func(r *step.RepairStats) uint64 { return r.Complete - r.Equal })
	result("incomplete", func(r *step.RepairStats) uint64 { return r.Results[antientropy.ReasonNone] - r.Complete })
	for why := antientropy.ReasonNone + 1; why < antientropy.ReasonCount; why++ {
		result(why.String(), func(r *step.RepairStats) uint64 { return r.Results[why] })
	}
	return out
}
