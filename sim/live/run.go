package live

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/sim/check"
)

// run is one check.
type run struct {
	o       *Options
	id      string // makes the bucket names unique
	dir     string
	began   time.Time
	cluster *cluster // nil with Options.Addrs
	servers []server
	http    *http.Client
	active  []*active
	history *history
	nemesis *nemesis
	members *membership
	logMu   sync.Mutex
	stuck   []string // failures to settle
	lists   lists
}

// active is a running workload.
type active struct {
	workload
	bucket string
	pool   *pool
}

func (r *run) now() check.Time { return time.Since(r.began) }

// logf writes a progress line with the time since the load began.
func (r *run) logf(format string, args ...any) {
	r.logMu.Lock()
	defer r.logMu.Unlock()
	at := 0.0
	if !r.began.IsZero() {
		at = time.Since(r.began).Seconds()
	}
	fmt.Fprintf(r.o.Talk, "%7.1fs  %s\n", at, fmt.Sprintf(format, args...))
}

// Run performs a check. Violations are in the report; an error means that the check could not finish. All
// processes that it started have exited when it returns.
func Run(ctx context.Context, o Options) (report *Report, err error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if o.Talk == nil {
		o.Talk = io.Discard
	}
	r := &run{o: &o, id: fmt.Sprintf("%06x", rand.Uint32N(1<<24)), http: newHTTP(&o), history: newHistory()}
	temporary := o.Dir == ""
	r.dir, err = workDir(o.Dir)
	if err != nil {
		return nil, err
	}
	if len(o.Addrs) == 0 {
		r.cluster, err = newCluster(&o, r.dir)
		if err != nil {
			return nil, err
		}
	}
	report, err = r.execute(ctx)
	if r.cluster != nil {
		err = errors.Join(err, r.cluster.stop())
	}
	r.http.CloseIdleConnections()
	if err == nil && report.Clean() && temporary {
		report.Dir = ""
		return report, os.RemoveAll(r.dir)
	}
	if err != nil {
		return nil, fmt.Errorf("%w (logs are in %s)", err, r.dir)
	}
	return report, nil
}

func workDir(dir string) (string, error) {
	if dir == "" {
		return os.MkdirTemp("", "quorate-check-")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	if held, err := os.ReadDir(dir); err != nil || len(held) > 0 {
		return "", errors.Join(err, fmt.Errorf("--dir %s is not empty", dir))
	}
	return dir, nil
}

func (r *run) execute(ctx context.Context) (*Report, error) {
	if err := r.setUp(ctx); err != nil {
		return nil, err
	}
	r.load(ctx)
	defer r.members.stop()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	state := r.finish(ctx)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	r.logf("checking %d operations", len(r.history.ops))
	report := r.verify(state)
	if report.Clean() {
		r.dropBuckets(ctx)
		if r.o.Dir == "" {
			return report, nil
		}
	}
	report.Dir = r.dir
	return report, r.save(report)
}

// Timeouts before and after the load, sized for a busy machine.
const (
	readyTimeout  = 90 * time.Second
	settleTimeout = 3 * time.Minute
	poll          = 100 * time.Millisecond
)

func (r *run) setUp(ctx context.Context) error {
	if r.cluster != nil {
		r.logf("starting %d nodes in %s", r.o.Nodes, r.dir)
		if err := r.cluster.start(ctx); err != nil {
			return err
		}
		for _, n := range r.cluster.children {
			r.servers = append(r.servers, server{name: n.Name, base: "http://" + n.api, process: n})
		}
	}
	for _, a := range r.o.Addrs {
		r.servers = append(r.servers, server{name: a, base: a})
	}
	if err := r.ready(ctx); err != nil {
		return err
	}
	for _, w := range workloads {
		for _, name := range r.o.Workloads {
			if w.name == name {
				a := &active{workload: w, bucket: "check-" + r.id + "-" + w.name, pool: &pool{}}
				if err := r.makeBucket(ctx, a); err != nil {
					return err
				}
				r.active = append(r.active, a)
			}
		}
	}
	return nil
}

// ready waits until every node is ready, and learns their names.
func (r *run) ready(ctx context.Context) error {
	deadline := time.Now().Add(readyTimeout)
	for i := range r.servers {
		s := &r.servers[i]
		for {
			a := send(ctx, r.http, *s, &request{method: http.MethodGet, path: "/readyz", timeout: time.Second})
			if a.outcome == check.OK {
				break
			}
			if s.process != nil && !s.process.State().Alive() {
				return fmt.Errorf("%s is not running:\n%s", s.process.Name, strings.Join(r.cluster.dead(), "\n"))
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s was not ready within %v: %s", s.base, readyTimeout, cmp.Or(a.code, "no answer"))
			}
			if !sleep(ctx, poll) {
				return context.Cause(ctx)
			}
		}
		a := send(ctx, r.http, *s, &request{method: http.MethodGet, path: "/v1/cluster/ring", timeout: 2 * time.Second})
		if a.servedBy == "" {
			return fmt.Errorf("%s did not report its name", s.base)
		}
		s.name = a.servedBy
	}
	return nil
}

// control sends a request to each node in turn until one accepts it.
func (r *run) control(ctx context.Context, method, path string, body []byte) error {
	var last answer
	for deadline := time.Now().Add(readyTimeout); ; {
		for _, s := range r.servers {
			last = send(ctx, r.http, s, &request{method: method, path: path, body: body, timeout: 5 * time.Second})
			if last.outcome == check.OK {
				return nil
			}
		}
		if time.Now().After(deadline) || !sleep(ctx, poll) {
			return fmt.Errorf("%s %s: %s: %s", method, path, last.code, bytes.TrimSpace(last.body))
		}
	}
}

// makeBucket creates a workload's bucket.
func (r *run) makeBucket(ctx context.Context, a *active) error {
	body := map[string]any{"name": a.bucket}
	maps.Copy(body, a.workload.bucket)
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return r.control(ctx, http.MethodPost, "/v1/buckets", text)
}

// dropBuckets deletes the run's buckets from an external cluster.
func (r *run) dropBuckets(ctx context.Context) {
	if r.cluster != nil {
		return
	}
	for _, a := range r.active {
		if err := r.control(ctx, http.MethodDelete, "/v1/buckets/"+a.bucket, nil); err != nil {
			r.logf("could not delete bucket %s: %v", a.bucket, err)
		}
	}
}

const progressEvery = 10 * time.Second

// load runs the clients and the faults for the configured duration.
func (r *run) load(ctx context.Context) {
	var schedule []Fault
	if r.cluster != nil {
		schedule = Schedule(r.o.Seed, r.o.Nodes, r.o.Duration, r.o.Faults)
	}
	r.logf("seed %d, %d clients at %.0f operations a second, %d faults to come", r.o.Seed, r.o.Clients, r.o.Rate, len(schedule))
	r.began = time.Now()
	r.members = r.changeMembers(ctx, schedule)
	ctx, cancel := context.WithTimeout(ctx, r.o.Duration)
	defer cancel()
	var wg sync.WaitGroup
	for i := range r.o.Clients {
		c := &client{id: i + 1, run: r, rng: rand.New(rand.NewPCG(r.o.Seed, uint64(i)+2)), http: r.http, servers: r.servers}
		wg.Go(func() { c.work(ctx) })
	}
	r.nemesis = &nemesis{c: r.cluster, began: r.began, logf: r.logf, schedule: schedule}
	if r.cluster != nil {
		wg.Go(func() { r.nemesis.run(ctx) })
	}
	wg.Go(func() {
		for sleep(ctx, progressEvery) {
			total, by := r.history.counts()
			r.logf("%d operations: %s", total, counts(by))
		}
	})
	wg.Wait()
}

// names returns the names of the writes that produced values, and records corrupt ones.
func (r *run) names(k check.KeyRef, s server, values [][]byte) (out []string) {
	for _, v := range values {
		nameOf := nameOf
		if r.is(k.Bucket, appending) {
			nameOf = r.lists.nameOf
		}
		name, err := nameOf(v)
		if err != nil {
			r.history.damage(fmt.Sprintf("%s/%s from %s: %v", k.Bucket, k.Key, s.name, err))
			continue
		}
		out = append(out, name)
	}
	return out
}
