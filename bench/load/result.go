package load

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/workload"
)

// Result holds the measurements of one run of a phase. CPU time is in microseconds per operation, summed
// over all servers.
type Result struct {
	System    string  `json:"system"`
	Phase     string  `json:"phase"`
	Round     int     `json:"round"`
	Seconds   float64 `json:"seconds"`
	Ops       uint64  `json:"ops"`
	Errs      uint64  `json:"errs"`              // operations that failed
	Shed      uint64  `json:"shed"`              // operations rejected because of overload
	Refused   uint64  `json:"refused,omitempty"` // compare-and-set operations whose condition failed
	Missing   uint64  `json:"missing"`           // reads that found nothing
	Wrong     uint64  `json:"wrong"`             // reads that found another key's value
	Rate      float64 `json:"ops_s"`
	Good      float64 `json:"good_ops_s"`             // excludes failed, shed and refused operations
	Target    float64 `json:"target_ops_s,omitempty"` // the requested rate of an open loop
	Mean      float64 `json:"mean_ms"`                // latencies exclude shed operations
	P50       float64 `json:"p50_ms"`
	P99       float64 `json:"p99_ms"`
	P999      float64 `json:"p999_ms"`
	Max       float64 `json:"max_ms"`
	ServerCPU float64 `json:"server_cpu_us_per_op"`
	ServerSys float64 `json:"server_sys_us_per_op"` // the part spent in the kernel
	ClientCPU float64 `json:"client_cpu_us_per_op"`
	Other     float64 `json:"other_cores"` // cores used by other processes
	Idle      float64 `json:"idle_cores"`
	Stolen    float64 `json:"stolen_cores"` // withheld by the host of a virtual machine
	RSS       []int64 `json:"rss_bytes"`    // of each server at the end
	WriteKiB  float64 `json:"server_write_kib_per_op"`
	FirstErr  string  `json:"first_err,omitempty"`

	// With a Ledger: keys with an acknowledged write, keys that read back an older value, and keys that
	// could not be read back.
	Acked  int `json:"acked_keys,omitempty"`
	Lost   int `json:"lost_keys,omitempty"`
	Unread int `json:"unread_keys,omitempty"`

	Curve Curve `json:"-"` // with Options.Curve
}

// newHistogram returns a histogram that is accurate to 1 % up to a minute.
func newHistogram() *workload.Histogram {
	return workload.NewHistogram(time.Nanosecond, time.Minute, 2)
}

// tally is one worker's share of a result; only its worker writes it.
type tally struct {
	h                               *workload.Histogram
	ops, errs, shed, missing, wrong uint64
	refused                         uint64
	firstErr                        string
	curve                           bool
	points                          Curve
	_                               [64]byte // tallies of two workers never share a cache line
}

func newTally() *tally { return &tally{h: newHistogram()} }

// result combines the workers' tallies with the resource usage between before and after.
func result(p Phase, tallies []*tally, before, after meter, secs float64) Result {
	r := Result{Phase: p.String(), Seconds: secs, Target: p.Rate, RSS: after.servers.RSS}
	h := newHistogram()
	for _, t := range tallies {
		h.Merge(t.h)
		r.Ops += t.ops
		r.Errs += t.errs
		r.Shed += t.shed
		r.Refused += t.refused
		r.Missing += t.missing
		r.Wrong += t.wrong
		r.Curve = append(r.Curve, t.points...)
		if r.FirstErr == "" {
			r.FirstErr = t.firstErr
		}
	}
	s, ms := h.Summary(), func(ns int64) float64 { return float64(ns) / 1e6 }
	r.Mean = s.Mean / 1e6
	r.P50 = ms(s.P50)
	r.P99 = ms(s.P99)
	r.P999 = ms(s.P999)
	r.Max = ms(s.Max)
	servers := after.servers.CPU - before.servers.CPU
	client := after.client - before.client
	r.Rate = float64(r.Ops) / secs
	r.Good = float64(r.Ops-r.Errs-r.Shed-r.Refused) / secs
	r.Idle = (after.idle - before.idle) / secs
	r.Stolen = (after.stolen - before.stolen) / secs
	r.Other = max(0, (after.busy-before.busy-servers-client)/secs)
	if n := float64(r.Ops); n > 0 {
		r.ServerCPU = servers * 1e6 / n
		r.ServerSys = (after.servers.Sys - before.servers.Sys) * 1e6 / n
		r.ClientCPU = client * 1e6 / n
		r.WriteKiB = float64(after.servers.WriteBytes-before.servers.WriteBytes) / 1024 / n
	}
	return r
}

// String formats the result on one line.
func (r Result) String() string {
	s := fmt.Sprintf("%-9s %-18s #%d %8.0f op/s  p50 %7.3f p99 %7.3f p99.9 %8.3f max %7.1f ms  server %5.1f us/op "+
		"(kernel %5.1f) client %5.1f  idle %.2f other %.2f stolen %.2f cores  rss %s MiB  written %.2f KiB/op  err %d missing %d wrong %d",
		r.System, r.Phase, r.Round, r.Rate, r.P50, r.P99, r.P999, r.Max, r.ServerCPU, r.ServerSys, r.ClientCPU,
		r.Idle, r.Other, r.Stolen, mebibytes(r.RSS), r.WriteKiB, r.Errs, r.Missing, r.Wrong)
	if r.Shed > 0 {
		s += fmt.Sprintf("  good %.0f op/s, shed %d", r.Good, r.Shed)
	}
	if r.Refused > 0 {
		s += fmt.Sprintf("  applied %.0f op/s, refused %d", r.Good, r.Refused)
	}
	if r.Acked > 0 {
		s += fmt.Sprintf("  keys acked %d lost %d unread %d", r.Acked, r.Lost, r.Unread)
	}
	if r.FirstErr != "" {
		s += "  first: " + r.FirstErr
	}
	return s
}

func mebibytes(b []int64) string {
	out := make([]int64, len(b))
	for i, v := range b {
		out[i] = v >> 20
	}
	return fmt.Sprint(out)
}
