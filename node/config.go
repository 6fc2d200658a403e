package node

import "time"

// Config is everything a node can be told. The same names, dotted, are the keys of
// the configuration file, the QUORATE_ environment (dots and dashes as underscores)
// and, where a flag exists, the flags. docs/CONFIG.md is generated from the tags.
type Config struct {
	Name            string        `koanf:"name" doc:"Node name, unique in the cluster." default:"n1"`
	Data            string        `koanf:"data" doc:"Data directory; formatted when missing or empty." default:"./quorate-data"`
	API             string        `koanf:"api" doc:"Address of the HTTP API and the metrics." default:"127.0.0.1:7400"`
	Gossip          string        `koanf:"gossip" doc:"Address of gossip (TCP and UDP)." default:"127.0.0.1:7401"`
	Peer            string        `koanf:"peer" doc:"Address of peer RPC and Raft." default:"127.0.0.1:7402"`
	Frames          string        `koanf:"frames" doc:"Listen address of the binary client protocol (frames), the faster way of the Go client; empty disables it. Without frames-token-file on loopback only."`
	FramesTokenFile string        `koanf:"frames-token-file" doc:"File with the secret that frames clients must know, 16 to 4096 bytes."`
	AllowedHosts    []string      `koanf:"allowed-hosts" doc:"Host names by which HTTP requests may reach the node, besides localhost and IP addresses; others are refused with 403, so that no web page reaches it by a name that is made to point here. *: any. None: any, but only localhost and IP addresses where the API listens on loopback."`
	Join            []string      `koanf:"join" doc:"Gossip addresses of other nodes, the same list for all; one's own is ignored, unreachable ones are retried for ever."`
	BootstrapExpect int           `koanf:"bootstrap-expect" doc:"Form a new cluster once this many nodes have answered that they have none, more than half of those that --join names among them; 0: 1 without --join, never with it. More than half of all nodes where their --join lists differ." default:"0"`
	Advertise       string        `koanf:"advertise" doc:"Host name or address under which other nodes and clients reach this one, for all of its ports. Without it the host of each port's own address; where that is 0.0.0.0 or ::, the address from which the join addresses are reached."`
	Zone            string        `koanf:"zone" doc:"Failure zone; replicas are spread over zones."`
	Capacity        string        `koanf:"capacity" doc:"Share of the data that this node takes, in shares of a usual node: 2 for a machine twice as large, 0.5 for half of one; 0.01 to 100." default:"1"`
	Rebalance       string        `koanf:"rebalance" doc:"auto: replicas move by themselves so that every node has its share, also one that joins. manual: only after ring apply; nodes that drain are emptied, and lost ones replaced, all the same. The node that leads the Raft group decides, so give all nodes the same." default:"auto"`
	ReplaceAfter    time.Duration `koanf:"replace-after" doc:"A node that has been silent for so long has its replicas rebuilt on others; 0s: never. At most a quarter of the nodes at a time, and never all of a zone. The node that leads the Raft group decides, so give all nodes the same." default:"15m0s"`
	Partitions      int           `koanf:"partitions" doc:"Partitions of the ring, fixed when the cluster is created; another number at a later start is ignored, with a warning." default:"256"`
	Replicas        int           `koanf:"replicas" doc:"Length of a partition's replica list, fixed when the cluster is created; another number at a later start is ignored, with a warning." default:"3"`
	LogLevel        string        `koanf:"log-level" doc:"debug, info, warn or error." default:"info"`
	LogFormat       string        `koanf:"log-format" doc:"text, json, or auto: text on a terminal." default:"auto"`
	Shards          int           `koanf:"shards" doc:"Event loops of the data path; 0: one per processor." default:"0"`
	MaxValueBytes   int           `koanf:"max-value-bytes" doc:"Largest value taken, at most 4194304." default:"1048576"`
	MaxInFlight     int           `koanf:"max-in-flight" doc:"Client requests served at a time; more are shed with 503." default:"4096"`
	HintBytesMax    int64         `koanf:"hint-bytes-max" doc:"Bytes of hints kept for unreachable stores; above it the oldest are dropped as by hint-age, an eighth above it new ones are refused." default:"1073741824"`
	HintAge         time.Duration `koanf:"hint-age" doc:"Hints older than this are dropped once the other owners have what they hold, and the partition is compared in full; 0s: never." default:"3h"`
	RepairTarget    time.Duration `koanf:"repair-p99-target" doc:"Repair, hand-off and refill slow down while the p99 of client requests is above this, or a third above what it is without them." default:"25ms"`
	RepairFloor     int64         `koanf:"repair-floor" doc:"Bytes a second that they have whatever clients suffer: what bounds the time a lost copy is missing." default:"4194304"`
	RepairCeiling   int64         `koanf:"repair-ceiling" doc:"Bytes a second that they never exceed." default:"134217728"`
	ScrubEvery      time.Duration `koanf:"scrub-every" doc:"How long it takes to hold each record and hash tree against itself once." default:"24h"`
	StrongLease     time.Duration `koanf:"strong-lease" doc:"Lend a primary of strong partitions this store's promise for so long, 500ms to 2s, so that it answers reads with consistency=lease alone; after a crash of the primary failover takes so much longer. Clocks must drift apart by less than a tenth. 0s: never." default:"0s"`
	DiskReserve     int64         `koanf:"disk-reserve-bytes" doc:"Below this much free space new values are refused with 507. Half of it is kept as a file in the data directory, so that the node can go on, and be started, on a disk that others have filled; 0: none." default:"268435456"`
	ShutdownTimeout time.Duration `koanf:"shutdown-timeout" doc:"How long a stop waits for requests in flight." default:"10s"`
	NameWait        time.Duration `koanf:"name-wait" hidden:"true" doc:"How long a newcomer waits for a taken name." default:"30s"`
	Profile         bool          `koanf:"profile" doc:"Serve /debug/pprof on the API address." default:"false"`

	// Origin says by key where a value comes from; a key that is missing, or "default", has
	// its default.
	Origin map[string]string `koanf:"-"`

	// The section of the tests, see testing.go.
	TestingPeerVia     []string      `koanf:"testing.peer-via" hidden:"true" doc:"Peer addresses and what to dial instead: ADDR=VIA."`
	TestingGossipVia   []string      `koanf:"testing.gossip-via" hidden:"true" doc:"Gossip addresses and what to dial and send to instead: ADDR=VIA."`
	TestingClockOffset time.Duration `koanf:"testing.clock-offset" hidden:"true" doc:"Added to the wall clock that stamps are made from." default:"0s"`
	TestingRaftPaused  bool          `koanf:"testing.raft-paused" hidden:"true" doc:"Cut this node's Raft streams." default:"false"`
	TestingDiskFull    bool          `koanf:"testing.disk-full" hidden:"true" doc:"Behave as if free space were below the reserve." default:"false"`
	TestingRepairOff   bool          `koanf:"testing.repair-off" hidden:"true" doc:"Keep no hash trees and compare no replicas: what anti-entropy costs is measured against it." default:"false"`
	TestingSwitches    string        `koanf:"testing.switches" hidden:"true" doc:"JSON file with any of clock-offset, raft-paused, disk-full, disk-hangs, read again and again; it beats the keys."`
}
