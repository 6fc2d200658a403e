package node

import (
	"math"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/internal/memory"
)

// Config holds all settings of a node. The koanf tags name the keys of the configuration file, the flags,
// and the QUORATE_ environment variables (with dots and dashes as underscores). docs/CONFIG.md is
// generated from the tags.
type Config struct {
	Name            string        `koanf:"name" doc:"Node name, unique in the cluster." default:"n1"`
	Data            string        `koanf:"data" doc:"Data directory; initialized if missing or empty." default:"./quorate-data"`
	API             string        `koanf:"api" doc:"Listen address for the HTTP API and metrics." default:"127.0.0.1:7400"`
	Gossip          string        `koanf:"gossip" doc:"Listen address for gossip (TCP and UDP)." default:"127.0.0.1:7401"`
	Peer            string        `koanf:"peer" doc:"Listen address for peer RPC and Raft." default:"127.0.0.1:7402"`
	Frames          string        `koanf:"frames" doc:"Listen address for the binary client protocol (frames), the Go client's faster transport; empty disables it. Must be a loopback address unless trust or insecure is set."`
	Redis           string        `koanf:"redis" doc:"Listen address for Redis clients; empty disables it. Must be a loopback address unless trust or insecure is set."`
	RedisDatabases  []string      `koanf:"redis-databases" doc:"Strong or last-write-wins buckets that Redis clients see as databases 0, 1 and so on. Use the same list on all nodes. If unset, database 0 is the bucket redis."`
	Trust           string        `koanf:"trust" doc:"Directory with this node's ca.crt, node.crt, node.key and gossip.keys, made by quorate trust create. It is read again every 30 s and on SIGHUP."`
	TrustMode       string        `koanf:"trust-mode" doc:"With trust: require or accept. A new cluster takes this mode, and a new node uses it until it has joined. In a cluster that still accepts plain connections, setting require has the effect of quorate trust require." default:"require"`
	Insecure        bool          `koanf:"insecure" doc:"Let a new node listen beyond loopback without trust. Anybody who reaches one of its ports can then read and change all data." default:"false"`
	AllowedHosts    []string      `koanf:"allowed-hosts" doc:"Host names accepted in HTTP requests, in addition to localhost and IP addresses. Others get 403, which prevents DNS rebinding. * accepts any name. If unset, any name is accepted unless the API listens on loopback."`
	Join            []string      `koanf:"join" doc:"Gossip addresses of other nodes; use the same list on all nodes. A node ignores its own address and retries unreachable ones indefinitely."`
	BootstrapExpect int           `koanf:"bootstrap-expect" doc:"Form a new cluster once this many nodes, including more than half of those in --join, report that they have none. 0 means 1 without --join, and join only with it. If the --join lists differ, it must be more than half of all nodes." default:"0"`
	Advertise       string        `koanf:"advertise" doc:"Host name or IP address at which other nodes and clients reach all ports of this node. Defaults to the host of each listen address or, for 0.0.0.0 and ::, the local address that routes to the join addresses."`
	Zone            string        `koanf:"zone" doc:"Failure zone; replicas are spread over zones."`
	Capacity        string        `koanf:"capacity" doc:"Relative share of the data that this node holds, from 0.01 to 100: 2 for a machine twice the usual size, 0.5 for half." default:"1"`
	Rebalance       string        `koanf:"rebalance" doc:"auto moves replicas automatically so that every node, including a new one, holds its share. manual waits for ring apply, but still empties draining nodes and replaces lost ones. The Raft leader's setting applies, so use the same value on all nodes." default:"auto"`
	ReplaceAfter    time.Duration `koanf:"replace-after" doc:"Rebuild a node's replicas on other nodes after it has been silent for this long; 0s disables it. Applies to at most a quarter of the nodes at a time, and never to a whole zone. The Raft leader's setting applies, so use the same value on all nodes." default:"15m0s"`
	Partitions      int           `koanf:"partitions" doc:"Number of partitions, fixed when the cluster is created; a different value at a later start is ignored with a warning." default:"256"`
	Replicas        int           `koanf:"replicas" doc:"Number of replicas per partition when the cluster is created; a different value at a later start is ignored with a warning." default:"3"`
	LogLevel        string        `koanf:"log-level" doc:"debug, info, warn or error." default:"info"`
	LogFormat       string        `koanf:"log-format" doc:"text, json, or auto (text on a terminal)." default:"auto"`
	Memory          memory.Size   `koanf:"memory" doc:"Resident memory of the node, at least 256MiB; it sizes all caches, indexes and queues. auto is a quarter of the machine's memory, or half of the control group's limit if that is less. Leave the rest to the page cache." default:"auto"`
	Shards          int           `koanf:"shards" doc:"Number of shards in the data path; 0 means one per processor." default:"0"`
	MaxValueBytes   int           `koanf:"max-value-bytes" doc:"Maximum size of a value, up to 4194304." default:"1048576"`
	MaxInFlight     int           `koanf:"max-in-flight" doc:"Maximum number of concurrent client requests on all ports together; further ones are refused as overloaded." default:"4096"`
	MaxWatches      int           `koanf:"max-watches" doc:"Maximum number of open watches; further ones get 503." default:"1024"`
	HintBytesMax    int64         `koanf:"hint-bytes-max" doc:"Maximum bytes of hints kept for unreachable stores. Above it the oldest hints are dropped, as with hint-age; at one eighth above it new hints are refused." default:"1073741824"`
	HintAge         time.Duration `koanf:"hint-age" doc:"Drop older hints once the other owners have their data, and let their store catch up from the history or by comparing instead; 0s disables it." default:"3h"`
	History         time.Duration `koanf:"history" doc:"How long the store keeps its history of changes, at least 1s. Within it, replicas catch up, watches resume and incremental backups run at the cost of what has changed." default:"1h"`
	HistorySize     memory.Size   `koanf:"history-size" doc:"Maximum disk space of the history of changes; auto is a tenth of the disk. It never takes more than half of the space that it could have." default:"auto"`
	RepairTarget    time.Duration `koanf:"repair-p99-target" doc:"Repair, hand-off and refill slow down while the p99 latency of client requests exceeds this, or is a third higher than without them." default:"25ms"`
	RepairFloor     int64         `koanf:"repair-floor" doc:"Bytes per second that repair, hand-off, refill, purging and the scrub may use regardless of client latency. This bounds the time to restore a lost replica. 0 means 4 MiB for each shard." default:"0"`
	RepairCeiling   int64         `koanf:"repair-ceiling" doc:"Maximum bytes per second for repair, hand-off, refill, purging and the scrub. 0 means 64 MiB for each shard, up to 512 MiB." default:"0"`
	ScrubEvery      time.Duration `koanf:"scrub-every" doc:"Time in which the scrub verifies every record and hash tree once." default:"24h"`
	StrongLease     time.Duration `koanf:"strong-lease" doc:"Duration of the leases this store grants to primaries of strong partitions, 500ms to 2s; 0s disables leases. A primary with a lease answers consistency=lease reads locally, but failover after its crash takes this much longer. Clock rates must differ by less than a tenth." default:"0s"`
	HotKeys         string        `koanf:"hot-keys" doc:"relieve detects hot keys and takes load off them, watch only detects them, and off does neither." default:"relieve"`
	HotKeyRate      int           `koanf:"hot-key-rate" doc:"Reads or writes per second at one node that make a key hot. It is cold again below half of this." default:"200"`
	DiskReserve     int64         `koanf:"disk-reserve-bytes" doc:"Refuse new values with 507 when free space falls below this; 0 disables it. Half of it, at most 256 MiB, is held as a file in the data directory, so that the node can run and restart on a disk that other programs have filled." default:"268435456"`
	ShutdownTimeout time.Duration `koanf:"shutdown-timeout" doc:"How long shutdown waits for requests in flight." default:"10s"`
	NameWait        time.Duration `koanf:"name-wait" hidden:"true" doc:"How long a new store waits for a node name that is taken." default:"30s"`
	Profile         bool          `koanf:"profile" doc:"Serve /debug/pprof on the API address." default:"false"`

	// Origin maps each key to the source of its value. A missing entry means "default".
	Origin map[string]string `koanf:"-"`

	// Reload, if set, makes the node read its trust directory again with each value received.
	Reload <-chan struct{} `koanf:"-"`

	// Settings for tests; see package testswitch.
	TestingPeerVia     []string      `koanf:"testing.peer-via" hidden:"true" doc:"Peer addresses and what to dial instead: ADDR=VIA."`
	TestingGossipVia   []string      `koanf:"testing.gossip-via" hidden:"true" doc:"Gossip addresses and what to dial and send to instead: ADDR=VIA."`
	TestingClockOffset time.Duration `koanf:"testing.clock-offset" hidden:"true" doc:"Offset added to the wall clock used for timestamps." default:"0s"`
	TestingRaftPaused  bool          `koanf:"testing.raft-paused" hidden:"true" doc:"Cut this node's Raft streams." default:"false"`
	TestingDiskFull    bool          `koanf:"testing.disk-full" hidden:"true" doc:"Behave as if free space were below the reserve." default:"false"`
	TestingRepairOff   bool          `koanf:"testing.repair-off" hidden:"true" doc:"Disable hash trees and replica comparison, as a baseline for measuring anti-entropy." default:"false"`
	TestingSwitches    string        `koanf:"testing.switches" hidden:"true" doc:"JSON file with any of clock-offset, raft-paused, disk-full and disk-hangs. It is polled and overrides the other testing keys."`
}

// hundredths converts the already validated --capacity to hundredths. The default capacity becomes 0.
func hundredths(capacity string) uint32 {
	v, err := strconv.ParseFloat(capacity, 64)
	if err != nil || v == 1 {
		return 0
	}
	return uint32(math.Round(v * 100))
}

// isExplicit reports whether the operator has set a key, even if only to its default.
func (c *Config) isExplicit(key string) bool {
	return c.Origin[key] != "" && c.Origin[key] != "default"
}
