// Package load benchmarks a key-value cluster. It measures throughput, latency percentiles and the
// servers' CPU time.
//
// Each worker is a goroutine that sends one request at a time. Keys are 20 bytes long, and each value
// starts with its key, so every read is verified. The same loop drives every system, which makes their
// results comparable. The package reads /proc and runs only on Linux.
package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// A Worker issues one request at a time; it is used by one goroutine.
type Worker interface {
	// Put writes val under key, with the system's own durability guarantee.
	Put(key, val []byte) error
	// Get returns the value, valid until the next call, or nil when there is none.
	// stale asks for the weakest read the system offers.
	Get(key []byte, stale bool) ([]byte, error)
	Close()
}

// ErrShed means that an overloaded server rejected a request without processing it. Shed requests are
// counted separately from failures.
var ErrShed = errors.New("shed: the server is overloaded")

// A Swapper is a Worker that supports compare-and-set.
type Swapper interface {
	// Swap writes val if key still has the version that the driver last saw. Otherwise it returns refused
	// and learns the current version from the same request.
	Swap(key, val []byte) (refused bool, err error)
}

// A Deleter is a Worker that can delete a key.
type Deleter interface {
	Delete(key []byte) error
}

// An Incrementer is a Worker that can add one to a counter, atomically.
type Incrementer interface {
	Increment(key []byte) error
}

// A Driver creates workers for one system.
type Driver interface {
	// Worker creates worker number id. Cancelling ctx aborts its request in progress.
	Worker(ctx context.Context, id int) (Worker, error)
	Close()
}

type driver struct {
	open    func(addrs []string, o Opts) (Driver, error)
	options []string
}

var drivers = map[string]driver{
	"http":      {newHTTP, []string{"put", "get", "sget", "method", "retry", "route", "bucket", "ca", "token"}},
	"etcd":      {newEtcd, []string{"conns"}},
	"cassandra": {newCassandra, nil},
	"redis":     {newRedis, []string{"wait"}},
	"frames":    {newFrames, []string{"bucket", "conns", "mode"}},
	"client":    {newClient, []string{"bucket", "transport", "route", "mode"}},
}

// Drivers returns the sorted names that Open accepts.
func Drivers() []string {
	names := make([]string, 0, len(drivers))
	for n := range drivers {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

// Open creates the named driver for the servers at addrs. The addresses must be on loopback, so that a
// typo cannot flood someone else's machine.
func Open(name string, addrs []string, o Opts) (Driver, error) {
	d, ok := drivers[name]
	if !ok {
		return nil, fmt.Errorf("unknown driver %q, want one of %s", name, strings.Join(Drivers(), ", "))
	}
	for k := range o {
		if !slices.Contains(d.options, k) {
			return nil, fmt.Errorf("driver %s has no option %q, only %s", name, k, strings.Join(d.options, ", "))
		}
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("driver %s: no addresses", name)
	}
	for _, a := range addrs {
		if err := loopback(a); err != nil {
			return nil, err
		}
	}
	return d.open(addrs, o)
}

func loopback(addr string) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("address %q: %w", addr, err)
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return fmt.Errorf("address %q is not on the loopback", addr)
	}
	return nil
}

// Opts are a driver's options by name.
type Opts map[string]string

// ParseOpts parses "k=v;k=v".
func ParseOpts(s string) (Opts, error) {
	o := Opts{}
	for kv := range strings.SplitSeq(s, ";") {
		if kv == "" {
			continue
		}
		k, v, ok := strings.Cut(kv, "=")
		if !ok {
			return nil, fmt.Errorf("option %q is not k=v", kv)
		}
		o[k] = v
	}
	return o, nil
}

func (o Opts) or(name, def string) string {
	if v := o[name]; v != "" {
		return v
	}
	return def
}
