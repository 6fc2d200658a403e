package conf

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/node"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Limits on configuration values. The value size limit is the API's. Partitions cost memory on every node
// and time in every ring change. The replica count must fit in one byte on the wire.
const (
	valueBytesMax  = 4 << 20
	partitionsMax  = 4096
	replicasMax    = 9
	expectMax      = 64
	shardsMax      = 256
	inFlightMax    = 1 << 20
	watchesMax     = 4096 // they count toward the 16,384 operations of a shard
	joinMax        = 128
	shutdownMax    = 10 * time.Minute
	labelMax       = 64
	hostMax        = 253
	bytesUnlimited = int64(1) << 50

	repairFloorMin = int64(1) << 20 // a lower rate would take weeks to rebuild a node
	repairRateMax  = int64(4) << 30
	scrubMin       = time.Minute
	scrubMax       = 90 * 24 * time.Hour

	replaceAfterMin = 10 * time.Second
)

var label = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)

// check validates every value. Each error names the source of the value.
func check(l *Loaded) error {
	c := &l.Config
	var faults []error
	fault := func(key string, err error) {
		if err == nil {
			return
		}
		place := l.Origin[key]
		if strings.HasPrefix(place, "-") || strings.HasPrefix(place, EnvPrefix) {
			faults = append(faults, &Error{Place: place, Err: err}) // a flag or variable already names the key
			return
		}
		faults = append(faults, &Error{Place: place, Key: key, Err: err})
	}
	fault("name", checkLabel(c.Name, false))
	fault("zone", checkLabel(c.Zone, true))
	if c.Data == "" {
		fault("data", errors.New("empty; want a directory"))
	}
	for _, a := range []struct{ key, addr string }{{"api", c.API}, {"gossip", c.Gossip}, {"peer", c.Peer}} {
		fault(a.key, checkListen(a.addr))
	}
	if c.Frames != "" {
		fault("frames", checkListen(c.Frames))
	}
	if c.Redis != "" {
		fault("redis", checkListen(c.Redis))
	}
	for _, name := range c.RedisDatabases {
		if !protocol.ValidBucketName(name) {
			fault("redis-databases", fmt.Errorf("%q is not a bucket name", name))
		}
	}
	fault("advertise", checkAdvertise(c.Advertise))
	fault("join", checkJoin(c.Join))
	fault("allowed-hosts", checkHosts(c.AllowedHosts))
	for _, r := range []struct {
		key          string
		v, low, high int64
	}{
		{"bootstrap-expect", int64(c.BootstrapExpect), 0, expectMax},
		{"partitions", int64(c.Partitions), 1, partitionsMax},
		{"replicas", int64(c.Replicas), 1, replicasMax},
		{"shards", int64(c.Shards), 0, shardsMax},
		{"max-value-bytes", int64(c.MaxValueBytes), 1, valueBytesMax},
		{"max-in-flight", int64(c.MaxInFlight), 1, inFlightMax},
		{"max-watches", int64(c.MaxWatches), 1, watchesMax},
		{"hint-bytes-max", c.HintBytesMax, 0, bytesUnlimited},
		{"repair-floor", cmp.Or(c.RepairFloor, repairFloorMin), repairFloorMin, repairRateMax},
		{"repair-ceiling", cmp.Or(c.RepairCeiling, repairRateMax), max(c.RepairFloor, repairFloorMin), repairRateMax},
		{"disk-reserve-bytes", c.DiskReserve, 0, bytesUnlimited},
		{"hot-key-rate", int64(c.HotKeyRate), 1, 1e9},
	} {
		if r.v < r.low || r.v > r.high {
			fault(r.key, fmt.Errorf("%d is outside %d to %d", r.v, r.low, r.high))
		}
	}
	for _, d := range []struct {
		key          string
		v, low, high time.Duration
	}{
		{"repair-p99-target", c.RepairTarget, time.Millisecond, time.Minute},
		{"scrub-every", c.ScrubEvery, scrubMin, scrubMax},
	} {
		if d.v < d.low || d.v > d.high {
			fault(d.key, fmt.Errorf("%v is outside %v to %v", d.v, d.low, d.high))
		}
	}
	if c.Memory != memory.Auto && c.Memory < memory.Least {
		fault("memory", fmt.Errorf("%v is neither auto nor at least %v", c.Memory, memory.Least))
	}
	fault("strong-lease", checkLease(c.StrongLease, node.BootTime()))
	fault("capacity", checkCapacity(c.Capacity))
	fault("hot-keys", oneOf(c.HotKeys, "relieve", "watch", "off"))
	fault("trust-mode", oneOf(c.TrustMode, "accept", "require"))
	fault("rebalance", oneOf(c.Rebalance, "auto", "manual"))
	if c.ReplaceAfter != 0 && c.ReplaceAfter < replaceAfterMin {
		fault("replace-after", fmt.Errorf("%v is neither 0s nor at least %v: a restart must not move data",
			c.ReplaceAfter, replaceAfterMin))
	}
	fault("log-level", oneOf(c.LogLevel, "debug", "info", "warn", "error"))
	fault("log-format", oneOf(c.LogFormat, "text", "json", "auto"))
	if c.ShutdownTimeout < 0 || c.ShutdownTimeout > shutdownMax {
		fault("shutdown-timeout", fmt.Errorf("%v is outside 0s to %v", c.ShutdownTimeout, shutdownMax))
	}
	if c.History < time.Second {
		fault("history", fmt.Errorf("%v is below 1s", c.History))
	}
	if c.HintAge < 0 {
		fault("hint-age", fmt.Errorf("%v is below 0s", c.HintAge))
	}
	faults = append(faults, samePort(l)...)
	return errors.Join(faults...)
}

// checkAdvertise accepts "" or a host that other nodes can dial.
func checkAdvertise(host string) error {
	ip := net.ParseIP(host)
	switch {
	case ip != nil && ip.IsUnspecified():
		return fmt.Errorf("%s is not an address that other nodes can reach", host)
	case host == "" || ip != nil || isHostName(host):
		return nil
	}
	return fmt.Errorf("%q is not a host: want a name or an address without a port (the ports come from api, gossip and peer)", host)
}

func isHostName(s string) bool { return len(s) <= hostMax && label.MatchString(s) }

// checkLease validates the lease duration; 0 disables leases. Leases need a clock that keeps running while
// the machine is suspended, or a primary could serve stale reads after it wakes.
func checkLease(d time.Duration, clock bool) error {
	switch {
	case d == 0:
		return nil
	case d < strong.LeaseLeast || d > strong.LeaseMost:
		return fmt.Errorf("%v is neither 0s nor between %v and %v", d, strong.LeaseLeast, strong.LeaseMost)
	case !clock:
		return errors.New("leases need a clock that keeps running while the machine is suspended, and this system has none; want 0s")
	}
	return nil
}

func checkCapacity(text string) error {
	if v, err := strconv.ParseFloat(text, 64); err != nil || !(v >= 0.01 && v <= hashring.MaxCapacity/100) {
		return fmt.Errorf("%q is not a number from 0.01 to %d", text, hashring.MaxCapacity/100)
	}
	return nil
}

func checkLabel(s string, mayBeEmpty bool) error {
	if s == "" && mayBeEmpty {
		return nil
	}
	if len(s) > labelMax || !label.MatchString(s) {
		return fmt.Errorf("%q: want 1 to %d letters, digits, dots, dashes or underscores, starting and ending with a letter or digit",
			s, labelMax)
	}
	return nil
}

func oneOf(v string, list ...string) error {
	if slices.Contains(list, v) {
		return nil
	}
	return fmt.Errorf("%q is not one of %s", v, strings.Join(list, ", "))
}

func checkListen(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%q: want host:port, such as 127.0.0.1:7400", addr)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil { // 0 picks a free port
		return fmt.Errorf("%q: the port is not a number from 0 to 65535", addr)
	}
	return nil
}

func checkJoin(list []string) error {
	if len(list) > joinMax {
		return fmt.Errorf("%d addresses given, at most %d allowed", len(list), joinMax)
	}
	for _, a := range list {
		host, port, err := net.SplitHostPort(a)
		if n, e := strconv.ParseUint(port, 10, 16); err != nil || e != nil || n == 0 || host == "" {
			return fmt.Errorf("%q: want the gossip address host:port of a node", a)
		}
	}
	return nil
}

func checkHosts(list []string) error {
	for _, h := range list {
		if h != "*" && !isHostName(h) {
			return fmt.Errorf("%q: want a host name without scheme and port, or *", h)
		}
	}
	return nil
}

// samePort returns an error for each listen address that is used twice.
func samePort(l *Loaded) []error {
	c := &l.Config
	seen := map[string]string{}
	var faults []error
	for _, a := range []struct{ key, addr string }{{"api", c.API}, {"gossip", c.Gossip}, {"peer", c.Peer},
		{"frames", c.Frames}, {"redis", c.Redis}} {
		if first, ok := seen[a.addr]; ok && a.addr != "" && !strings.HasSuffix(a.addr, ":0") {
			faults = append(faults, &Error{
				Place: l.Origin[a.key],
				Key:   a.key,
				Err:   fmt.Errorf("%s is already the address of %s", a.addr, first),
			})
		}
		seen[a.addr] = a.key
	}
	return faults
}

// Changed lists the keys whose values differ, in the order of node.Config.
func Changed(a, b *node.Config) []string {
	var out []string
	x, y := Values(a), Values(b)
	for _, k := range Keys() {
		if x[k.Name] != y[k.Name] {
			out = append(out, k.Name)
		}
	}
	return out
}
