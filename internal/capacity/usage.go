package capacity

import "math"

// Resource names something that a node can run out of.
type Resource string

// The resources.
const (
	DiskSpace     Resource = "disk space"
	Processor     Resource = "processor"
	Memory        Resource = "memory"
	DiskIOPS      Resource = "disk IOPS"
	DiskBandwidth Resource = "disk bandwidth"
	Network       Resource = "network"
)

// Usage is what the busiest node needs in one situation.
type Usage struct {
	Nodes int     `json:"nodes"` // that are running
	Rate  float64 `json:"ops_per_s"`
	Keys  float64 `json:"keys"`
	Disk  Disk    `json:"disk_bytes"`
	// Cores is what the node needs. It uses CoresUsed, because a node with time to spare works in smaller
	// batches.
	Cores     float64 `json:"cores"`
	CoresUsed float64 `json:"cores_used"`
	Memory    float64 `json:"memory_bytes"` // the least --memory that holds the indexes of all keys
	Syncs     float64 `json:"fsyncs_per_s"`
	DiskReads float64 `json:"disk_reads_per_s"` // that miss the page cache
	// LogWrites is what commits write, and BackgroundWrites what checkpoints, compaction and reclaiming add.
	LogWrites        float64 `json:"log_write_bytes_per_s"`
	BackgroundWrites float64 `json:"background_write_bytes_per_s"`
	ReadBytes        float64 `json:"disk_read_bytes_per_s"`
	// PeerBytes is what the node sends to other nodes; it receives as much. ClientBytes is the larger
	// direction of its traffic with clients.
	PeerBytes   float64 `json:"peer_bytes_per_s"`
	ClientBytes float64 `json:"client_bytes_per_s"`
	// Read and Write are nil if the node cannot keep up.
	Read  *Latency `json:"read_latency"`
	Write *Latency `json:"write_latency"`

	Loads []Load `json:"loads"`
	Limit Load   `json:"limit"` // the load closest to its maximum, or furthest above it
}

// Disk divides the space that a node needs.
type Disk struct {
	Records    float64 `json:"records"`
	Index      float64 `json:"index"`
	Tombstones float64 `json:"tombstones"`
	Journal    float64 `json:"journal"`
	StrongLogs float64 `json:"strong_logs"`
	History    float64 `json:"history"`
	Dead       float64 `json:"dead"`    // overwritten and deleted data that awaits compaction or reclaiming
	Reserve    float64 `json:"reserve"` // hints, the reserve, and the share that moves leave free
	Total      float64 `json:"total"`
}

// Latency is in seconds.
type Latency struct {
	P50 float64 `json:"p50_s"`
	P99 float64 `json:"p99_s"`
}

// Load is the share of a resource that a node needs, and the share that a plan allows.
type Load struct {
	Resource Resource `json:"resource"`
	Share    float64  `json:"share"`
	Max      float64  `json:"max"`
}

// Fits reports whether the load is within its maximum.
func (l Load) Fits() bool { return l.Share <= l.Max }

// model holds the inputs of a plan.
type model struct {
	w Workload
	c Cluster
	k Costs
}

// situation is a state of the cluster.
type situation struct {
	nodes      int
	rate       float64
	rebuilding bool
}

// share returns the share of the keys that the busiest node holds. Nodes differ by at most one partition.
func (m model) share(nodes int) float64 {
	partitions := float64(m.c.Partitions)
	return math.Ceil(partitions*float64(min(m.w.Replicas, nodes))/float64(nodes)) / partitions
}

// rates returns the operations of the cluster, multiplied by the busiest node's part of the work.
func (m model) rates(s situation) (reads, writes float64) {
	rate := s.rate * m.share(s.nodes) / float64(min(m.w.Replicas, s.nodes))
	return rate * m.w.Reads, rate * (1 - m.w.Reads)
}

// rebuilt returns the records per second that a node sends, and also receives, at the repair floor.
func (m model) rebuilt(s situation) float64 {
	if !s.rebuilding {
		return 0
	}
	return m.repairFloor() / m.paced()
}

// paced returns what the pacer charges a node for sending one record and receiving another.
func (m model) paced() float64 {
	return 2*(m.w.KeyBytes+m.w.ValueBytes+RecordBytes) + ScanCost + WriteCost
}

// overwrites returns the share of the writes that do not add a key.
func (m model) overwrites() float64 {
	written := m.w.Rate * (1 - m.w.Reads) * (m.w.KeyBytes + m.w.ValueBytes)
	if written == 0 {
		return 0
	}
	return max(0, 1-m.w.Growth/day/written)
}

func (m model) usage(s situation) Usage {
	u := Usage{Nodes: s.nodes, Rate: s.rate, Keys: m.w.Keys * m.share(s.nodes), Disk: m.disk(s.nodes)}
	u.Memory = MemoryFor(u.Keys)
	m.addProcessor(&u, s)
	m.addDiskWrites(&u, s)
	m.addDiskReads(&u, s)
	m.addNetwork(&u, s)
	has := m.c.Machine
	u.Loads = []Load{
		{DiskSpace, u.Disk.Total / has.Disk, 1},
		{Processor, u.Cores / has.Cores, busyMax},
		{Memory, u.Memory / has.Memory, 1},
		{DiskIOPS, (u.Syncs + u.DiskReads) / has.IOPS, busyMax},
		{DiskBandwidth, (u.LogWrites + u.BackgroundWrites + u.ReadBytes) / has.DiskBandwidth, busyMax},
		{Network, (u.PeerBytes + u.ClientBytes) / has.Network, busyMax},
	}
	u.Limit = u.Loads[0]
	busy := 0.0
	for _, l := range u.Loads {
		if l.Share/l.Max > u.Limit.Share/u.Limit.Max {
			u.Limit = l
		}
		if l.Resource != DiskSpace && l.Resource != Memory {
			busy = max(busy, l.Share)
		}
	}
	if k := m.k.of(m.w.Mode); busy < 1 {
		u.Read = m.latency(k.Read, readPath(m.w, s.nodes), busy)
		u.Write = m.latency(k.Write, writePath(m.w, s.nodes), busy)
	}
	return u
}

// latency grows with the load of the busiest resource.
func (m model) latency(o OpCosts, p path, busy float64) *Latency {
	network := p.trips * m.c.Machine.RoundTrip
	return &Latency{
		P50: o.P50 + o.WaitP50*queued(busy) + network,
		P99: o.P99 + o.WaitP99*queued(busy) + network,
	}
}

// queued returns the mean length of an M/M/1 queue whose server is busy for this share of the time.
func queued(busy float64) float64 { return busy / (1 - busy) }

// disk depends on the average rate, not on the current one.
func (m model) disk(nodes int) Disk {
	w := m.w
	keys, writes := w.Keys*m.share(nodes), w.Rate*(1-w.Reads)*m.share(nodes)
	d := Disk{
		Records:    keys * w.ValueBytes,
		Index:      keys * w.indexRow(),
		Tombstones: writes * w.Deletes * purgeTime * w.indexRow(),
		Journal:    journalBytes,
		History:    m.historyBytes(nodes),
	}
	if w.Mode == Strong {
		d.StrongLogs = float64(m.c.Partitions) * m.share(nodes) * strongLogBytes
	}
	if m.overwrites() > 0 {
		d.Dead = keys * w.treeRow() / 3 // the tree is compacted when a quarter of it is dead
	}
	if w.large() {
		logged := w.logged(m.k.of(w.Mode))
		d.Records = keys * logged / w.logCopies()
		if m.overwrites() > 0 || w.Mode == Strong {
			d.Dead += deadShare*d.Records + min(d.Records, writes*m.overwrites()*logged*countDelay)
		}
	}
	used := d.Records + d.Index + d.Tombstones + d.Journal + d.StrongLogs + d.History + d.Dead
	d.Total = (used+hintBytes)/fillMax + reserveBytes
	d.Reserve = d.Total - used
	return d
}

func (m model) addProcessor(u *Usage, s situation) {
	k := m.k.of(m.w.Mode)
	reads, writes := m.rates(s)
	readBatched, readAlone := k.Read.cpu(readPath(m.w, s.nodes), m.w.ValueBytes)
	writeBatched, writeAlone := k.Write.cpu(writePath(m.w, s.nodes), m.w.ValueBytes)
	copied := copyCPU + k.Write.PerByte*m.w.ValueBytes*path{copies: 1, stores: 1}.handled()
	u.Cores = m.k.Idle + reads*readBatched + writes*writeBatched + m.rebuilt(s)*copied
	u.CoresUsed = u.Cores + spent(reads*(readAlone-readBatched)+writes*(writeAlone-writeBatched), m.c.Machine.Cores-u.Cores)
}

// knee says how sharply batching sets in as the spare processor time runs out.
const knee = 1.5

// spent returns the cores that a node spends on small batches, if it would spend wanted without any
// batching and has spare. It is a smooth minimum of the two.
func spent(wanted, spare float64) float64 {
	if wanted <= 0 || spare <= 0 {
		return 0
	}
	return math.Pow(math.Pow(wanted, -knee)+math.Pow(spare, -knee), -1/knee)
}

func (m model) addDiskWrites(u *Usage, s situation) {
	k := m.k.of(m.w.Mode)
	_, writes := m.rates(s)
	writes *= writePath(m.w, s.nodes).stores
	// Writes that arrive during a commit share the next one, and commits take longer on a busy node.
	cycle := m.k.Sync + (k.Commit-m.k.Sync)*min(1, u.Cores/m.c.Machine.Cores)
	u.Syncs = writes / (writes*cycle + math.Exp(-writes*cycle))
	rows := writes + m.rebuilt(s)
	u.LogWrites = rows*m.w.logged(k) + u.Syncs*pageBytes
	u.BackgroundWrites = rows * m.w.treeRow() * treeWrites(u.Keys*m.w.treeRow())
	if m.w.large() { // reclaiming copies the live part of each segment that it frees
		kept := (1 - m.overwrites()) / m.w.logCopies()
		u.BackgroundWrites += writes * m.w.logged(k) * (1 - kept) / deadShare
	}
}

// treeWrites returns how often a row is written to a tree of the given size: to its journal, to a first
// table, and about five times for each further level.
func treeWrites(size float64) float64 { return 2 + 5*math.Log10(max(1, size/(16<<20))) }

// addDiskReads assumes that all keys are equally popular, and that the page cache keeps the tree first.
func (m model) addDiskReads(u *Usage, s situation) {
	reads, writes := m.rates(s)
	reads = reads*readPath(m.w, s.nodes).stores + m.rebuilt(s)
	writes *= writePath(m.w, s.nodes).stores
	cache, tree := max(0, m.c.Machine.Memory-u.Memory), u.Keys*m.w.treeRow()
	u.DiskReads = (reads + writes) * missed(cache, tree) // a write reads the key's version first
	u.ReadBytes = u.DiskReads * pageBytes
	if m.w.large() {
		values := reads * missed(max(0, cache-tree), u.Disk.Records)
		u.DiskReads += values
		u.ReadBytes += values * (m.w.ValueBytes + pageBytes)
	}
	// The scrub reads everything once a day, and compaction and reclaiming read what they write.
	stored := u.Disk.Records + u.Disk.Index
	u.ReadBytes += (stored/day + u.BackgroundWrites) * missed(cache, stored)
}

// missed returns the share of the reads of size bytes that a cache does not hold.
func missed(cache, size float64) float64 {
	if size <= cache {
		return 0
	}
	return 1 - cache/size
}

func (m model) addNetwork(u *Usage, s situation) {
	k := m.k.of(m.w.Mode)
	reads, writes := m.rates(s)
	u.PeerBytes = reads*k.Read.wire(readPath(m.w, s.nodes), m.w) + writes*k.Write.wire(writePath(m.w, s.nodes), m.w) +
		m.rebuilt(s)*(m.w.KeyBytes+m.w.ValueBytes+RecordBytes)
	u.ClientBytes = (reads+writes)*httpBytes + max(reads, writes)*m.w.ValueBytes
}

// DiskOf returns the size of the disk of a node that stores size bytes and reports room for moves.
func DiskOf(size, room float64) float64 { return max(size, (size+room)/fillMax) + reserveBytes }
