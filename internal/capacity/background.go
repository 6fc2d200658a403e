package capacity

import "math"

// Background work, as docs/TERABYTE.md describes it. These are copies of the node's constants. A test of the command
// compares the pacer's prices and the indexes' share of memory with the originals; nothing checks the others.

// What the pacer charges for a row, beside its bytes.
const (
	ScanCost  = 64
	WriteCost = 512
)

const (
	shardFloor   = 4 << 20  // the default of --repair-floor, for each shard
	shardCeiling = 64 << 20 // and that of --repair-ceiling
	ceilingMax   = 512 << 20

	// copyCPU is the processor time, in seconds, to send one small record in bulk and to receive another, with its
	// compactions. It was measured with 30 million keys.
	copyCPU = 19.4e-6

	historyTime  = 60 * 60 // --history
	historyShare = 0.1     // of the disk
	changeBytes  = 5       // in the history, beside the key of an eventual write
	entryBytes   = 50      // there, beside the key and value of a strong write

	// IndexBytes is what a key takes in the hash indexes of the tables.
	IndexBytes = 5
	// The indexes get leastIndexes of the least --memory, and indexShare of what it is raised by.
	leastMemory  = 256 << 20
	leastIndexes = 16 << 20
	indexShare   = 5.0 / 16

	scrubRowBytes = 36 // that the scrub is charged for a key, beside two copies of it and its row
	summaryBytes  = 70 // of a record whose value is in the log

	// deadShare is the most dead bytes for each live one at rest: a segment is emptied once 9/16 of it or less is live.
	deadShare = 7.0 / 9
	// countDelay is how long a value is dead before a checkpoint has counted it, in seconds.
	countDelay = 30
)

// Background describes the busiest node's background work at the average load.
type Background struct {
	// History is how far back the history of changes reaches. A replica that was away for longer is compared or copied in full.
	History float64 `json:"history_s"`
	// Scrub is the time of one pass at --repair-floor.
	Scrub float64 `json:"scrub_s"`
}

func (m model) background(nodes int) Background {
	b := Background{History: historyTime}
	if rate := m.historyRate(nodes); rate > 0 {
		b.History = m.historyBytes(nodes) / rate
	}
	w := m.w
	charged := w.Keys * m.share(nodes) * (2*w.KeyBytes + scrubRowBytes + min(w.encoded(), largeRecord))
	if w.large() {
		disk := m.disk(nodes)
		charged = w.Keys*m.share(nodes)*(2*w.KeyBytes+scrubRowBytes+summaryBytes) + disk.Records*(1+deadShare)
	}
	b.Scrub = charged / m.repairFloor()
	return b
}

// shards returns a node's shards: one for each processor.
func (m model) shards() float64 { return math.Ceil(m.c.Machine.Cores) }

func (m model) repairCeiling() float64 { return min(m.shards()*shardCeiling, ceilingMax) }

func (m model) repairFloor() float64 { return min(m.shards()*shardFloor, m.repairCeiling()) }

// historyRate returns the bytes that a node adds to its history in a second.
func (m model) historyRate(nodes int) float64 {
	w := m.w
	writes := w.Rate * (1 - w.Reads) * m.share(nodes)
	if w.Mode == Strong {
		return writes * (w.KeyBytes + w.ValueBytes + entryBytes)
	}
	return writes * (w.KeyBytes + changeBytes)
}

func (m model) historyBytes(nodes int) float64 {
	return min(m.historyRate(nodes)*historyTime, historyShare*m.c.Machine.Disk)
}

// MemoryFor returns the least --memory with which a node keeps the indexes of so many keys in memory.
func MemoryFor(keys float64) float64 {
	return leastMemory + max(0, keys*IndexBytes-leastIndexes)/indexShare
}
