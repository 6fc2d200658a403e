// Package memory turns the one setting --memory into the limits of a node's caches, indexes and queues.
//
// Two things keep a node within the setting. Whatever grows with the data or the load has a share of it, and Go's
// collector is told the rest, so that it runs more often rather than let garbage pass the limit. No file is mapped
// into memory, so the page cache never counts as the node's.
//
// The caches and indexes stay full, and take about half of the setting. The queues are empty unless a client, a
// peer or the disk is slow, and one fault seldom fills several, so their shares overlap.
package memory

const (
	// Least is the smallest setting. The largest request and the largest message between nodes must fit.
	Least Size = 256 << 20

	// programBytes is what is resident outside Go's heap and stacks: mostly the pages of the binary.
	programBytes = 40 << 20
	// connectionBytes estimates the buffers and the stack of a client's connection.
	connectionBytes = 24 << 10
)

// Budget holds the shares of one setting, in bytes unless noted. Each is for the whole node.
type Budget struct {
	Total int64
	// Runtime is the soft limit of Go's heap and stacks.
	Runtime int64

	// Indexes holds the hash indexes of tables, 5 bytes a key. Lookups read the others from their files.
	Indexes int64
	// OpenTables holds the lists of blocks of the tables that scans and compactions have opened.
	OpenTables int64
	// RowCache holds recently used rows. It stops growing early, because the page cache is nearly as fast.
	RowCache int64
	// WriteBuffer sizes the value log's buffers, which together are about twelve times as large.
	WriteBuffer int64
	// Memtable is goleveldb's. Two of them and the set of their keys take a little over three times as much. The value
	// log's buffers grow with a large one, and then all of these take six times as much. Its share rises once the row
	// cache has stopped growing. It is limited, because a start replays its journal.
	Memtable int64
	// StrongLogs holds the applied entries that a lagging member may still ask for.
	StrongLogs int64
	// History holds the index of the history of changes. If that is full, the history gets shorter.
	History int64
	// Tallies holds the changes of hash trees that their rows do not include yet. It needs 100 KB at most for each
	// bucket in each partition.
	Tallies int64

	// Clients holds large requests and unsent replies, and Peers the large messages being received.
	Clients, Peers int64
	// Staged holds the clients' writes that wait for a sync. Those of peers, and the requests that wait for a read, get
	// as much again.
	Staged int64
	// Watches holds the changes that watchers have not pulled yet.
	Watches int64
	// Connections is how many connections clients may have.
	Connections int
}

// Split divides a setting of at least Least. Auto stands for the default of this machine.
func Split(setting Size) Budget {
	if setting == Auto {
		setting = machineDefault()
	}
	total := int64(setting)
	return Budget{
		Total:       total,
		Runtime:     total - total/32 - programBytes,
		Indexes:     16<<20 + (total-int64(Least))*5/16,
		OpenTables:  total / 32,
		RowCache:    min(total/16, 64<<20),
		WriteBuffer: min(total/128, 4<<20),
		Memtable:    min(max(total/128, (total-1<<30)/48), 64<<20),
		StrongLogs:  total / 32,
		History:     min(total/64, 128<<20),
		Tallies:     total / 64,
		Clients:     min(total*3/16, 512<<20),
		Peers:       min(total*3/16, 256<<20),
		Staged:      total / 8,
		Watches:     min(total/16, 64<<20),
		Connections: int(total / 8 / connectionBytes),
	}
}
