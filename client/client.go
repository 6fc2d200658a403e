package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/protocol"
)

// Transport selects the protocol for single-key requests.
type Transport uint8

const (
	// HTTP is the default transport.
	HTTP Transport = iota
	// Frames is the binary protocol, pipelined over one connection per node. Nodes without a frames port,
	// and requests that are not for a single key, use HTTP.
	Frames
)

const (
	// DefaultTimeout applies to calls whose context has no deadline. It is over twice the server's
	// default, so that a call survives one silent node. Where round trips are long, it is 40 of them.
	DefaultTimeout = 5 * time.Second
	// DefaultMaxAttempts is the default limit on attempts per call.
	DefaultMaxAttempts = 4
	// DefaultMaxConns is the default limit on HTTP connections, and so on concurrent requests, per node.
	DefaultMaxConns = 512
	// DefaultRetryShare is the default fraction of calls that may be retried.
	DefaultRetryShare = 0.1
	// DefaultHedgeShare is the default fraction of reads that may be sent to a second node.
	DefaultHedgeShare = 0.05
	// retryBurst is the number of retries allowed before RetryShare applies. It covers the requests in
	// flight to a node that dies when a client has 1,500 in flight in total.
	retryBurst = 500
)

// Config configures a Client. Only Endpoints is required; zero values select the defaults.
type Config struct {
	// Endpoints lists the initial nodes or a load balancer, as "http://10.0.0.1:7400" or "10.0.0.1:7400".
	// The client learns the other nodes from the ring. With https it uses TLS for all nodes.
	Endpoints []string
	Transport Transport
	// Trust is a directory with the cluster's ca.crt and, optionally, a client.crt and client.key that identify
	// this client. It makes https the default for Endpoints, and is read again every 25 s.
	Trust string
	// Token is the secret that "quorate token create" printed. It needs TLS, and takes precedence over a
	// certificate. SetToken replaces it.
	Token string
	// TokenSource, if not nil, is called for each request and takes the place of Token. It may return "". Its tokens
	// are sent only if all Endpoints are https.
	TokenSource func() string

	Timeout     time.Duration // for calls whose context has no deadline
	MaxAttempts int           // per call, at most 8; 1 disables retries
	MaxConns    int           // HTTP connections per node
	// RetryShare limits retries to a fraction of all calls. A negative value allows only the initial
	// burst.
	RetryShare float64
	// HedgeShare limits the fraction of reads that are also sent to a second node when the first exceeds
	// the 95th latency percentile. A negative value disables hedging.
	HedgeShare float64
	// NoOwnerRouting sends all requests to Endpoints. Set it behind a load balancer if the nodes are not
	// directly reachable.
	NoOwnerRouting bool
	// Zone is the zone in which this client runs, as nodes name theirs with --zone. Requests then go to that zone's owner
	// of a key while it is usable, unless they need the primary. Without it, reads prefer the owners that answer quickly.
	Zone string
	// Failover, if not nil, makes the client ask Endpoints in a fixed order. It implies NoOwnerRouting and HTTP.
	Failover *Failover

	TLS *tls.Config // for https endpoints and their frames ports, instead of Trust
	// Dial opens connections. The default is TCP with keep-alive.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	Log  *slog.Logger // nil disables logging; keys and values are never logged
	// Describe, if not nil, words the message of every *Error. It must not call that error's Error method.
	Describe func(*Error) string

	creds        *credentials
	timeoutGiven bool // otherwise Timeout grows with the distance
}

func (c *Config) fill() {
	c.creds = new(credentials)
	if c.Failover != nil {
		c.NoOwnerRouting = true
		c.Transport = HTTP
	}
	c.timeoutGiven = c.Timeout > 0
	setDefault(&c.Timeout, DefaultTimeout)
	setDefault(&c.MaxAttempts, DefaultMaxAttempts)
	c.MaxAttempts = min(c.MaxAttempts, triedMax)
	setDefault(&c.MaxConns, DefaultMaxConns)
	if c.RetryShare == 0 {
		c.RetryShare = DefaultRetryShare
	}
	if c.HedgeShare == 0 {
		c.HedgeShare = DefaultHedgeShare
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{Timeout: dialTimeout, KeepAlive: keepAlive}).DialContext
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

func setDefault[T int | time.Duration](v *T, byDefault T) {
	if *v <= 0 {
		*v = byDefault
	}
}

const (
	// dialTimeout is short because trying another node is better than waiting.
	dialTimeout = time.Second
	// openTimeout covers TCP, TLS and the frames handshake, at the longest round trip.
	openTimeout = fetchTrips * distance.Limit
	keepAlive   = 15 * time.Second
)

// Client is a client for one cluster. It is safe for concurrent use; one per process is enough.
type Client struct {
	cfg    Config
	log    *slog.Logger
	began  time.Time
	scheme string
	seeds  []*node
	link   transport // for single keys
	web    *web      // for everything else

	ring    atomic.Pointer[view]
	asked   atomic.Int64  // time of the last background ring fetch
	turn    atomic.Uint64 // calls so far, with Failover.RoundRobin
	flight  singleflight.Group
	retries *budget
	hedges  *budget // nil if hedging is disabled
	// hedgeFactor scales the delay before a hedge, in thousandths.
	hedgeFactor atomic.Int64
	slow        [protocol.OpEnd]quantile
	stats       counters
	hot         hotKeys
	trips       roundTrips

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	wg     sync.WaitGroup
	mu     sync.Mutex // guards closed and serializes install
	closed bool
}

// New validates cfg and returns a client. It does not wait for the cluster; see Ready.
func New(cfg Config) (*Client, error) {
	cfg.fill()
	c := &Client{cfg: cfg, log: cfg.Log, began: time.Now(), retries: newBudget(max(cfg.RetryShare, 0), retryBurst)}
	c.cfg.Dial = c.trips.timing(cfg.Dial)
	c.hedgeFactor.Store(1000)
	if cfg.HedgeShare > 0 {
		c.hedges = newBudget(cfg.HedgeShare, hedgeBurst)
	}
	if err := c.addSeeds(); err != nil {
		return nil, err
	}
	if err := errors.Join(c.openTrust(), c.SetToken(cfg.Token)); err != nil {
		return nil, err
	}
	if c.scheme == "https" {
		c.cfg.creds.source = cfg.TokenSource
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.web = newWeb(&c.cfg)
	switch cfg.Transport {
	case HTTP:
		c.link = newHTTPTransport(&c.cfg)
	case Frames:
		c.link = newFramesTransport(&c.cfg)
	default:
		c.cancel()
		return nil, fmt.Errorf("quorate: unknown transport %d", cfg.Transport)
	}
	c.spawn(c.reapLoop)
	if !cfg.NoOwnerRouting {
		c.refreshSoon(nil, 0)
	}
	return c, nil
}

func (c *Client) addSeeds() error {
	if len(c.cfg.Endpoints) == 0 {
		return fmt.Errorf("quorate: Endpoints is empty: name at least one node, such as http://127.0.0.1:7400")
	}
	for _, e := range c.cfg.Endpoints {
		if c.cfg.Trust != "" && !strings.Contains(e, "://") {
			e = "https://" + e
		}
		t, err := parseEndpoint(e)
		if err != nil {
			return err
		}
		if c.cfg.Trust != "" && !t.tls {
			return fmt.Errorf("quorate: with Trust, the endpoint %q must be https", e)
		}
		scheme := "http"
		if t.tls {
			scheme = "https"
		}
		switch {
		case c.scheme == "" || c.scheme == scheme:
			c.scheme = scheme
		case c.cfg.Failover != nil: // it uses no address from the ring, which would need one scheme
			c.scheme = "http" // so that no token is sent
		default:
			return errors.New("quorate: Endpoints mixes http and https")
		}
		c.seeds = append(c.seeds, &node{target: t})
	}
	return nil
}

// parseEndpoint accepts host:port or a URL without a path.
func parseEndpoint(e string) (t target, err error) {
	text := e
	if u, err := url.Parse(e); err != nil || u.Host == "" {
		text = "http://" + e
	}
	u, err := url.Parse(text)
	if err != nil || !isOrigin(u) {
		return t, fmt.Errorf("quorate: the endpoint %q is not http://host:port", e)
	}
	t.tls, t.addr = u.Scheme == "https", u.Host
	if u.Port() == "" {
		port := "80"
		if t.tls {
			port = "443"
		}
		t.addr = net.JoinHostPort(u.Hostname(), port)
	}
	t.base = u.Scheme + "://" + t.addr
	t.host = u.Host
	return t, nil
}

// isOrigin reports whether u has an HTTP scheme and a host, and nothing else.
func isOrigin(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasPath := u.Path != "" && u.Path != "/"
	return isHTTP && u.Host != "" && !hasPath && u.RawQuery == "" && u.User == nil
}

// enter registers a goroutine for Close to wait for, which must then call wg.Done. It returns false if the
// client is closed.
func (c *Client) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.wg.Add(1)
	}
	return !c.closed
}

// spawn runs f in a goroutine that Close waits for.
func (c *Client) spawn(f func()) bool {
	if !c.enter() {
		return false
	}
	go func() {
		defer c.wg.Done()
		f()
	}()
	return true
}

// reapLoop periodically closes idle connections and reads the trust directory.
func (c *Client) reapLoop() {
	tick := time.NewTicker(idleTimeout / 2)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.reloadTrust()
			if r, ok := c.link.(interface{ reap(time.Time) }); ok {
				r.reap(time.Now())
			}
		case <-c.ctx.Done():
			return
		}
	}
}

// Close fails running calls with ErrClosed, closes all connections and waits for the client's goroutines.
// It is idempotent.
func (c *Client) Close() error {
	c.mu.Lock()
	was := c.closed
	c.closed = true
	c.mu.Unlock()
	if was {
		return nil
	}
	c.cancel()
	c.link.close()
	c.web.close()
	c.wg.Wait()
	return nil
}
