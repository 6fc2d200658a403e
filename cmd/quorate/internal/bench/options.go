// Package bench implements "quorate bench" and the demo's background load. It sends requests through the Go
// client and can verify that no acknowledged write is lost.
package bench

import (
	"fmt"
	"io"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/protocol"
)

// Limits on the options, so that a typo cannot exhaust the machine that generates the load.
const (
	ConcurrencyMax = 16384
	KeysMax        = 50_000_000
	rateMax        = 10_000_000
)

// Key distributions.
const (
	Uniform = "uniform"
	Zipfian = "zipfian" // theta 0.99, as in YCSB
)

// Options configures a run. Sizes are in bytes.
type Options struct {
	Addrs       []string             // base URLs, see connect.ParseAddrs
	Creds       *connect.Credentials // nil if there are none
	Bucket      string
	Prefix      string  // key prefix, the same in every run; ignored with Verify
	Concurrency int     // number of workers, which also limits the requests in flight
	Rate        float64 // total operations per second; 0 selects a closed loop
	Keys        int
	Dist        string  // Uniform or Zipfian
	Hot         float64 // the share of operations that go to the first key; the other keys follow Dist
	ReadPercent int
	ValueSize   int
	Duration    time.Duration // 0 runs until the context is done
	Warmup      time.Duration // operations in this period are verified but not measured
	R, W        int           // 0 uses the bucket's default
	Sloppy      string        // "" for the bucket's setting, "true" or "false"
	Preload     bool          // write every key once before the run; ignored with Verify
	Verify      bool

	AttemptTimeout time.Duration // one request to one node
	OpTimeout      time.Duration // one operation with all its retries
	SettleTimeout  time.Duration // the final read of all keys

	Cluster  *Cluster // lets several runs share connections and the count of retries; nil connects to Addrs
	Seed     uint64
	Progress io.Writer // receives one line per second; may be nil
}

// Default returns options that suit a laptop.
func Default() Options {
	return Options{
		Bucket:         "default",
		Prefix:         "bench-",
		Concurrency:    16,
		Keys:           10_000,
		Dist:           Uniform,
		ReadPercent:    50,
		ValueSize:      100,
		Duration:       10 * time.Second,
		Warmup:         time.Second,
		Preload:        true,
		AttemptTimeout: 2 * time.Second,
		OpTimeout:      20 * time.Second,
		SettleTimeout:  time.Minute,
	}
}

// hotKeys returns how many of the keys are hot: 0 or 1.
func (o *Options) hotKeys() int {
	if o.Hot > 0 {
		return 1
	}
	return 0
}

// Check validates the options.
func (o *Options) Check() error {
	for _, c := range []struct {
		name     string
		v        float64
		min, max float64
	}{
		{"concurrency", float64(o.Concurrency), 1, ConcurrencyMax},
		{"keys", float64(o.Keys), float64(1 + o.hotKeys()), KeysMax},
		{"hot", o.Hot, 0, 1},
		{"mix", float64(o.ReadPercent), 0, 100},
		{"value-size", float64(o.ValueSize), 0, protocol.MaxValue},
		{"rate", o.Rate, 0, rateMax},
		{"r", float64(o.R), 0, 255},
		{"w", float64(o.W), 0, 255},
		{"duration", o.Duration.Seconds(), 0, 1e9},
		{"warmup", o.Warmup.Seconds(), 0, 1e9},
		{"timeout", o.AttemptTimeout.Seconds(), 0.001, 60},
		{"op-timeout", o.OpTimeout.Seconds(), 0.001, 3600},
		{"settle-timeout", o.SettleTimeout.Seconds(), 0.001, 3600},
	} {
		if !(c.v >= c.min && c.v <= c.max) { // also rejects NaN
			return fmt.Errorf("--%s: %v is outside %v to %v", c.name, c.v, c.min, c.max)
		}
	}
	if o.Dist != Uniform && o.Dist != Zipfian {
		return fmt.Errorf("--dist: %q is neither %s nor %s", o.Dist, Uniform, Zipfian)
	}
	if o.Duration > 0 && o.Warmup >= o.Duration {
		return fmt.Errorf("--warmup: %v must be shorter than --duration %v", o.Warmup, o.Duration)
	}
	if o.Verify && o.Keys < o.Concurrency+o.hotKeys() {
		return fmt.Errorf("--keys: %d is too few for --concurrency %d; with --verify each worker needs its own key", o.Keys, o.Concurrency)
	}
	return nil
}
