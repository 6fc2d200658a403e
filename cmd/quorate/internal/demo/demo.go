package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quoratedb/quorate/cmd/quorate/internal/bench"
	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/internal/process"
	"github.com/quoratedb/quorate/sim/live"
)

// The load is light: enough to show that requests keep succeeding, without slowing the machine down.
const (
	loadRate    = 50
	loadWorkers = 8
	loadKeys    = 200
	loadReads   = 70
	statusLive  = time.Second
	statusPlain = 5 * time.Second
)

// demo is the state of a running demo.
type demo struct {
	o        Options
	plans    []nodePlan
	children []*child
	isolated map[int]bool // isolated nodes
	links    *live.Links  // nil if the nodes connect to each other directly
	exits    chan exit
	creds    *connect.Credentials // nil unless the demo is secure
	admin    string               // the trust directory of creds
	secret   string               // of the token in the examples
	console  *console
	web      *webConsole
	wg       sync.WaitGroup // background goroutines
	died     []string
	moving   atomic.Pointer[string] // the part of the status line about moves
}

// first returns the nodes that bootstrap the cluster.
func (d *demo) first() []nodePlan { return d.plans[:d.o.Nodes] }

// url returns the base URL of an API address.
func (d *demo) url(api string) string { return d.creds.Scheme() + "://" + api }

// urls returns the base URLs of the first nodes.
func (d *demo) urls() (all []string) {
	for _, p := range d.first() {
		all = append(all, d.url(p.api))
	}
	return all
}

// Timeouts of one request to one node.
const (
	quickTimeout = time.Second      // the user may have paused the node
	setupTimeout = 20 * time.Second // changes of the ring while the cluster is forming
)

// nodes returns the way to the nodes with these base URLs.
func (d *demo) nodes(timeout time.Duration, urls ...string) connect.Nodes {
	return connect.Nodes{Addrs: urls, Creds: d.creds, Timeout: timeout}
}

// Run runs a demo until the user quits, the duration elapses or ctx is done. It returns after all nodes
// have exited.
func Run(ctx context.Context, o Options, stderr io.Writer) error {
	o.redis = true
	return run(ctx, o, stderr, func(d *demo) error { return d.live(ctx) })
}

// WithNodes starts the nodes of a demo without its load, and calls use with their base URLs. It returns
// after all nodes have exited.
func WithNodes(ctx context.Context, o Options, stderr io.Writer, use func(addrs []string) error) error {
	return run(ctx, o, stderr, func(d *demo) error { return use(d.urls()) })
}

// run starts the nodes, calls use once they are ready, and cleans up.
func run(ctx context.Context, o Options, stderr io.Writer, use func(*demo) error) (err error) {
	if err := o.Check(); err != nil {
		return err
	}
	if err := portsFree(ctx, o.plan("")[:o.Nodes]); err != nil {
		return err
	}
	dir, clean, err := workDir(o.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, clean()) }()
	d := &demo{
		o:       o,
		plans:   o.plan(dir),
		exits:   make(chan exit, NodesMax),
		console: &console{w: stderr, live: o.Term.Live, colours: o.Term.Colours},
	}
	if o.Secure {
		if err := d.secure(dir); err != nil {
			return err
		}
	}
	if o.isolates() {
		if err := d.openLinks(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, d.links.Close()) }()
	}
	for _, p := range d.first() {
		d.addChild(p)
	}
	defer func() { err = errors.Join(err, d.stop()) }()
	d.console.line("starting %d nodes in %s", o.Nodes, dir)
	if err := d.startAll(ctx); err != nil {
		return err
	}
	return use(d)
}

func (d *demo) startAll(ctx context.Context) error {
	for _, c := range d.children {
		if err := c.Start(); err != nil {
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, c := range d.children {
		g.Go(func() error { return d.awaitReady(ctx, c) })
	}
	return g.Wait()
}

// stop shuts all nodes down gracefully and waits for them.
func (d *demo) stop() error {
	d.console.line("stopping %d nodes", len(d.children))
	err := process.StopAll(d.children, stopTimeout)
	d.wg.Wait()
	return err
}

// live runs the load, the script and the keyboard commands once the nodes are ready.
func (d *demo) live(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if d.o.Secure {
		secret, err := d.createToken(ctx, demoToken, demoRule, demoRedisRule)
		if err != nil {
			return err
		}
		d.secret = secret
	}
	d.createRedisBucket(ctx)
	load, err := d.newLoad(ctx)
	if err != nil {
		return err
	}
	defer load.Close()
	d.web, err = d.serveConsole(ctx)
	if err != nil {
		return err
	}
	visitor, err := d.nodes(quickTimeout, d.urls()...).Open()
	if err != nil {
		return err
	}
	defer visitor.Close()
	samples := visitor.Bucket("default")
	d.wg.Go(func() { writeSiblings(ctx, samples) })
	seeded := make(chan error, 1)
	go func() {
		_, err := load.Do(ctx)
		seeded <- err
	}()
	d.wg.Go(func() { crowd(ctx, samples) })
	fmt.Fprint(d.o.Term.Out, d.welcome())
	d.loop(ctx, load)
	d.console.end()
	cancel()
	if err := <-seeded; err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	n := load.Counts()
	d.console.line("load: %d operations, %d retries on another node, %d errors", n.Ops, n.Retries, n.Errors)
	if d.died != nil {
		return fmt.Errorf("exited unexpectedly: %s", strings.Join(d.died, ", "))
	}
	return nil
}

// newLoad prepares the background load. Its preload writes the sample data.
func (d *demo) newLoad(ctx context.Context) (*bench.Run, error) {
	o := bench.Default()
	o.Addrs = d.urls()
	o.Creds = d.creds
	o.Prefix = "demo-"
	o.Keys = loadKeys
	o.Concurrency = loadWorkers
	o.Rate = loadRate
	o.ReadPercent = loadReads
	o.Dist = bench.Zipfian
	o.Duration = 0
	o.Warmup = 0
	return bench.New(ctx, o)
}

// welcome returns the table of nodes and the example requests.
func (d *demo) welcome() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-5s %-24s %-17s %-17s %s\n", "NODE", "API", "GOSSIP", "PEER", "PID")
	for i, p := range d.first() {
		fmt.Fprintf(&b, "%-5s %-24s %-17s %-17s %d\n", p.name, d.url(p.api), p.gossip, p.peer, d.children[i].Pid())
	}
	b.WriteString(term.Wrap("\nLogs: "+filepath.Join(filepath.Dir(d.plans[0].log), "n*.log")+"\n", 2))
	b.WriteString(d.web.welcome())
	b.WriteString("\nAny node accepts any request:\n" + d.curls())
	b.WriteString("\nRedis clients work too:\n" + d.redisCLI())
	fmt.Fprintf(&b, "\nThe load has a hot key, %s. To watch it being relieved:\n%s", crowdKey, d.quorate("hotkeys"))
	if d.o.Secure {
		fmt.Fprintf(&b, "\nThe token allows only %s and %s:\n%s", demoRule, demoRedisRule, d.quorate("token list"))
	}
	if d.o.Term.In != nil {
		b.WriteString("\n" + keyHelp + "\n")
		if d.links != nil {
			b.WriteString(isolateHelp + "\n")
		}
	}
	if d.links != nil {
		b.WriteString("\n" + linksNote + "\n")
	}
	return b.String() + "\n"
}

// curls returns example requests, each for a different node if there are enough nodes.
func (d *demo) curls() string {
	at := func(i int) string { return d.url(d.plans[i%d.o.Nodes].api) }
	return d.curl("-X PUT --data-binary 'hello'", at(0)+"/keys/greeting") + d.curl(at(1)+"/keys/greeting") +
		d.curl(at(2)+"/v1/inspect/default/greeting")
}
