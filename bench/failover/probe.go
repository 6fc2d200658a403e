package main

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

	"github.com/quoratedb/quorate/bench/servers"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// probeTimeout limits one write. A new attempt tells more than a late reply would.
	probeTimeout = 400 * time.Millisecond
	// probeGrace leaves time for the node's own timeout error to arrive.
	probeGrace = 300 * time.Millisecond
	valueBytes = 80
)

// attempt is one write by a probe.
type attempt struct {
	began, ended time.Time
	ok           bool
	why          string // the error, unless ok
}

// probe repeatedly writes one key of one partition through live nodes.
type probe struct {
	partition int
	key       string

	mu       sync.Mutex
	attempts []attempt
}

// since returns the attempts that ended after t and discards the older ones.
func (p *probe) since(t time.Time) []attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	keep := p.attempts[:0]
	for _, s := range p.attempts {
		if s.ended.After(t) {
			keep = append(keep, s)
		}
	}
	p.attempts = keep
	return append([]attempt(nil), keep...)
}

// prober runs one probe per partition.
type prober struct {
	q      *servers.Quorate
	http   *http.Client
	probes []*probe
	dead   atomic.Int64 // index of the node to avoid, or -1
	stop   context.CancelFunc
	wg     sync.WaitGroup
}

// newProber starts the probes. Together they send rate writes per second.
func newProber(ctx context.Context, q *servers.Quorate, partitions int, rate float64) *prober {
	f := &prober{q: q, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: partitions, DisableCompression: true}}}
	f.dead.Store(-1)
	ctx, f.stop = context.WithCancel(ctx)
	every := time.Duration(float64(partitions) / rate * float64(time.Second))
	for p := range partitions {
		x := &probe{partition: p, key: keyOf(p, partitions)}
		f.probes = append(f.probes, x)
		f.wg.Go(func() { f.run(ctx, x, every) })
	}
	return f
}

func (f *prober) close() {
	f.stop()
	f.wg.Wait()
	f.http.CloseIdleConnections()
}

// keyOf returns a key that belongs to the partition.
func keyOf(partition, partitions int) string {
	for i := 0; ; i++ {
		key := "probe-" + strconv.Itoa(i)
		if protocol.PartitionOf(protocol.Hash(bucket, []byte(key)), partitions) == uint32(partition) {
			return key
		}
	}
}

func (f *prober) run(ctx context.Context, p *probe, every time.Duration) {
	rng := rand.New(rand.NewPCG(uint64(p.partition), 3))
	value := bytes.Repeat([]byte{'v'}, valueBytes)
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
		s.began, s.ended = began, time.Now()
		p.mu.Lock()
		p.attempts = append(p.attempts, s)
		p.mu.Unlock()
		if wait := every - time.Since(began); s.ok && wait > 0 {
			t.Reset(wait)
		} else {
			t.Reset(time.Millisecond) // retry almost immediately, without spinning
		}
	}
}

// alive picks a random node other than the dead one.
func (f *prober) alive(rng *rand.Rand) int {
	n, dead := len(f.q.Addrs()), int(f.dead.Load())
	if dead < 0 {
		return rng.IntN(n)
	}
	i := rng.IntN(n - 1)
	if i >= dead {
		i++
	}
	return i
}

func (f *prober) write(ctx context.Context, node int, key string, value []byte) attempt {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout+probeGrace)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+f.q.Addrs()[node]+"/v1/kv/"+bucket+"/"+key, bytes.NewReader(value))
	if err != nil {
		return attempt{why: err.Error()}
	}
	req.Header.Set("Quorate-Timeout", probeTimeout.String())
	res, err := f.http.Do(req)
	if err != nil {
		return attempt{why: err.Error()}
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, 1<<16))
	_ = res.Body.Close()
	if err != nil {
		return attempt{why: err.Error()}
	}
	if res.StatusCode != http.StatusNoContent {
		var problem struct{ Code string }
		_ = json.Unmarshal(body, &problem) // on failure, report the status alone
		return attempt{why: fmt.Sprintf("%d %s", res.StatusCode, problem.Code)}
	}
	return attempt{ok: true}
}
