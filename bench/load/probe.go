package load

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// ProbeTimeout limits one write. A new attempt tells more than a late reply would.
	ProbeTimeout = 400 * time.Millisecond
	// probeGrace leaves time for the node's own timeout error to arrive.
	probeGrace      = 300 * time.Millisecond
	probeValueBytes = 80
)

// Attempt is one write by a probe.
type Attempt struct {
	Began, Ended time.Time
	OK           bool
	Why          string // the error, unless OK
}

// probe repeatedly writes one key of one partition through live nodes.
type probe struct {
	partition int
	key       string

	mu       sync.Mutex
	attempts []Attempt
}

// since returns the attempts that ended after t and discards the older ones.
func (p *probe) since(t time.Time) []Attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	keep := p.attempts[:0]
	for _, s := range p.attempts {
		if s.Ended.After(t) {
			keep = append(keep, s)
		}
	}
	p.attempts = keep
	return append([]Attempt(nil), keep...)
}

// Probes writes one key of each partition over and over, and keeps the fate of every write. Unlike a phase, it shows
// when a single partition stops and resumes serving.
type Probes struct {
	addrs  []string
	bucket string
	http   *http.Client
	probes []*probe
	dead   atomic.Int64 // index of the node to avoid, or -1
	stop   context.CancelFunc
	wg     sync.WaitGroup
}

// StartProbes starts the probes. Together they send rate writes per second.
func StartProbes(ctx context.Context, addrs []string, bucket string, partitions int, rate float64) *Probes {
	f := &Probes{
		addrs:  addrs,
		bucket: bucket,
		http:   &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: partitions, DisableCompression: true}},
	}
	f.dead.Store(-1)
	ctx, f.stop = context.WithCancel(ctx)
	every := time.Duration(float64(partitions) / rate * float64(time.Second))
	for p := range partitions {
		x := &probe{partition: p, key: probeKey(bucket, p, partitions)}
		f.probes = append(f.probes, x)
		f.wg.Go(func() { f.run(ctx, x, every) })
	}
	return f
}

// Avoid sends no further writes to the node with this index; -1 stands for none.
func (f *Probes) Avoid(node int) { f.dead.Store(int64(node)) }

// Since returns, for each partition, the attempts that ended after t. It discards the older ones.
func (f *Probes) Since(t time.Time) [][]Attempt {
	out := make([][]Attempt, len(f.probes))
	for i, p := range f.probes {
		out[i] = p.since(t)
	}
	return out
}

// Close stops the probes and waits for them.
func (f *Probes) Close() {
	f.stop()
	f.wg.Wait()
	f.http.CloseIdleConnections()
}

// probeKey returns a key that belongs to the partition.
func probeKey(bucket string, partition, partitions int) string {
	for i := 0; ; i++ {
		key := "probe-" + strconv.Itoa(i)
		if protocol.PartitionOf(protocol.Hash(bucket, []byte(key)), partitions) == uint32(partition) {
			return key
		}
	}
}

func (f *Probes) run(ctx context.Context, p *probe, every time.Duration) {
	rng := rand.New(rand.NewPCG(uint64(p.partition), 3))
	value := bytes.Repeat([]byte{'v'}, probeValueBytes)
	t := time.NewTimer(time.Duration(rng.Int64N(int64(every) + 1)))
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		s := f.write(ctx, f.alive(rng), p.key, value)
		s.Began, s.Ended = began, time.Now()
		p.mu.Lock()
		p.attempts = append(p.attempts, s)
		p.mu.Unlock()
		if wait := every - time.Since(began); s.OK && wait > 0 {
			t.Reset(wait)
		} else {
			t.Reset(time.Millisecond) // retry almost immediately, without spinning
		}
	}
}

// alive picks a random node other than the dead one.
func (f *Probes) alive(rng *rand.Rand) int {
	n, dead := len(f.addrs), int(f.dead.Load())
	if dead < 0 {
		return rng.IntN(n)
	}
	i := rng.IntN(n - 1)
	if i >= dead {
		i++
	}
	return i
}

func (f *Probes) write(ctx context.Context, node int, key string, value []byte) Attempt {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout+probeGrace)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+f.addrs[node]+"/v1/kv/"+f.bucket+"/"+key, bytes.NewReader(value))
	if err != nil {
		return Attempt{Why: err.Error()}
	}
	req.Header.Set("Quorate-Timeout", ProbeTimeout.String())
	res, err := f.http.Do(req)
	if err != nil {
		return Attempt{Why: err.Error()}
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, 1<<16))
	_ = res.Body.Close()
	if err != nil {
		return Attempt{Why: err.Error()}
	}
	if res.StatusCode != http.StatusNoContent {
		var problem struct{ Code string }
		_ = json.Unmarshal(body, &problem) // on failure, report the status alone
		return Attempt{Why: fmt.Sprintf("%d %s", res.StatusCode, problem.Code)}
	}
	return Attempt{OK: true}
}
