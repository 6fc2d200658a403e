package bench

import (
	"fmt"
	"slices"
	"time"
)

// listMax limits the keys listed in a report. The counts are not limited.
const listMax = 100

// Report is the result of a run. Fields ending in S are in seconds, those ending in US in microseconds.
type Report struct {
	Addrs       []string `json:"addrs"`
	Bucket      string   `json:"bucket"`
	Loop        string   `json:"loop"` // closed or open
	Concurrency int      `json:"concurrency"`
	Rate        float64  `json:"rate,omitempty"`
	Keys        int      `json:"keys"`
	Dist        string   `json:"dist"`
	Hot         float64  `json:"hot,omitempty"` // the share of operations that went to one key
	ReadPercent int      `json:"read_percent"`
	ValueSize   int      `json:"value_size"`
	R           int      `json:"r,omitempty"`
	W           int      `json:"w,omitempty"`
	MeasuredS   float64  `json:"measured_s"` // after the warm-up
	Interrupted bool     `json:"interrupted,omitempty"`

	Ops       uint64            `json:"ops"` // started after the warm-up and succeeded
	Reads     uint64            `json:"reads"`
	Writes    uint64            `json:"writes"`
	NotFound  uint64            `json:"not_found"`
	Errors    uint64            `json:"errors"` // failed despite retries; includes the warm-up
	ErrorsBy  map[string]uint64 `json:"errors_by_reason"`
	Retries   uint64            `json:"retries"` // includes the warm-up
	RetriesBy map[string]uint64 `json:"retries_by_reason"`
	Unserved  int64             `json:"unserved,omitempty"` // open loop: due but never sent
	OpsPerS   float64           `json:"ops_per_s"`
	Read      Latency           `json:"read_latency"`
	Write     Latency           `json:"write_latency"`
	FirstErr  string            `json:"first_error,omitempty"`

	Verify *Verify `json:"verify,omitempty"`
}

// Verify is the result of checking the acknowledged writes.
type Verify struct {
	Run         string  `json:"run"`
	Strict      bool    `json:"strict"` // R+W>N without fallbacks, so reads must not be stale
	KeysWritten int     `json:"keys_written"`
	Acked       uint64  `json:"acked_writes"`
	Unknown     uint64  `json:"unknown_writes"`
	Siblings    int     `json:"keys_with_siblings"`
	SettledLate int     `json:"keys_settled_late"` // correct only when the final read was repeated
	Lost        int     `json:"lost_writes"`
	Wrong       int     `json:"wrong_values"` // corrupt, from another run or key, or never written
	Stale       uint64  `json:"stale_reads"`  // older than the writer's last ack; a fault only if Strict
	Unread      int     `json:"keys_unread"`  // the final read failed until the settle timeout
	Faults      []Fault `json:"faults"`       // the first 100, by key
}

// Fault describes a key whose value does not match what was acknowledged.
type Fault struct {
	Key      string   `json:"key"`
	Kind     string   `json:"kind"` // lost, wrong, stale or unread
	Expected uint64   `json:"expected"`
	Got      []uint64 `json:"got"`
	Detail   string   `json:"detail,omitempty"`
}

func (f Fault) String() string {
	s := fmt.Sprintf("%s %s: acknowledged number %d, read %v", f.Kind, f.Key, f.Expected, f.Got)
	if f.Detail != "" {
		s += " (" + f.Detail + ")"
	}
	return s
}

// Failed returns the reason why the run failed, or nil.
func (r *Report) Failed() error {
	if r.Interrupted {
		return fmt.Errorf("interrupted")
	}
	if v := r.Verify; v != nil && v.foundFaults() {
		stale := uint64(0)
		if v.Strict {
			stale = v.Stale
		}
		return fmt.Errorf("verify failed: %d lost, %d wrong, %d stale, %d unread, %d errors", v.Lost, v.Wrong, stale, v.Unread, r.Errors)
	}
	if r.Errors > 0 {
		return fmt.Errorf("%d operations failed after retries; first error: %s", r.Errors, r.FirstErr)
	}
	return nil
}

// report merges the workers' results.
func (b *Run) report(took time.Duration) *Report {
	o := b.o
	r := &Report{
		Addrs:       o.Addrs,
		Bucket:      o.Bucket,
		Loop:        "closed",
		Concurrency: o.Concurrency,
		Rate:        o.Rate,
		Keys:        o.Keys,
		Dist:        o.Dist,
		Hot:         o.Hot,
		ReadPercent: o.ReadPercent,
		ValueSize:   o.ValueSize,
		R:           o.R,
		W:           o.W,
		MeasuredS:   took.Seconds(),
		Errors:      b.errors.n.Load(),
		ErrorsBy:    b.errors.snapshot(),
		Retries:     b.nodes.retries.n.Load(),
		RetriesBy:   b.nodes.retries.snapshot(),
		Unserved:    b.schedule.Unserved(),
	}
	if o.Rate > 0 {
		r.Loop = "open"
	}
	if first := b.firstErr.Load(); first != nil {
		r.FirstErr = *first
	}
	read, write := newHist(), newHist()
	for _, w := range b.workers {
		read.Merge(w.read)
		write.Merge(w.write)
		r.NotFound += w.notFound
	}
	r.Read, r.Write = summary(read), summary(write)
	r.Reads, r.Writes = uint64(r.Read.Count), uint64(r.Write.Count)
	r.Ops = r.Reads + r.Writes
	if r.MeasuredS > 0 {
		r.OpsPerS = float64(r.Ops) / r.MeasuredS
	}
	return r
}

func sortFaults(fs []Fault) []Fault {
	slices.SortFunc(fs, func(a, b Fault) int {
		if a.Key < b.Key {
			return -1
		}
		return 1
	})
	return fs[:min(len(fs), listMax)]
}

func (v *Verify) foundFaults() bool {
	forbiddenStale := v.Strict && v.Stale > 0
	return v.Lost > 0 || v.Wrong > 0 || v.Unread > 0 || forbiddenStale
}
