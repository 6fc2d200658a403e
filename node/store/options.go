package store

import (
	"cmp"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/memory"
	"github.com/quoratedb/quorate/node/store/internal/indexed"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
)

// Options configures Open. Zero fields take their defaults. Sizes are in bytes.
type Options struct {
	// WriteBuffer is a quarter of the log's write buffer, and a sixteenth of a segment (default 4 MiB).
	WriteBuffer int
	// Memtable lets goleveldb's memtable be larger than WriteBuffer, if the disk is large too. Levels 0 and 1 grow with
	// it, so each row is rewritten less often. The log's write buffer is never smaller than the memtable.
	Memtable int
	// TableSize is the size of a table (default 8 MiB).
	TableSize int
	// LargeValue is the size from which an encoded record stays in the log (default 256).
	LargeValue int
	// OpenFiles is how many tables and segments are kept open. The default is an eighth of the process's limit,
	// between 256 and 32,768.
	OpenFiles int
	// OtherFiles is how many more file descriptors the process needs (default 256). Open fails if the
	// limit is too low.
	OtherFiles int
	// CacheBytes is the size of the row cache (default 32 MiB).
	CacheBytes int
	// IndexBytes is the memory for the hash indexes of tables (default 64 MiB).
	IndexBytes int64
	// OpenTableBytes is the memory for the tables that scans and compactions keep open (default 32 MiB).
	OpenTableBytes int64
	// TallyBytes bounds the changes of tallies that wait in memory (default 8 MiB). With less than twice the size of all
	// tallies, their rows are rewritten more often.
	TallyBytes int
	// Reserve is the free disk space below which the node refuses new values (D3).
	Reserve int64
	// History is how long the history keeps a change (default an hour), HistoryBytes limits its files (default a tenth
	// of the disk), and HistoryMemory their index (default 32 MiB).
	History       time.Duration
	HistoryBytes  int64
	HistoryMemory int
}

// Within returns the options that keep a store within its shares of a node's memory.
func Within(b memory.Budget) Options {
	return Options{
		WriteBuffer:    int(b.WriteBuffer),
		Memtable:       int(b.Memtable),
		CacheBytes:     int(b.RowCache),
		TallyBytes:     int(b.Tallies),
		IndexBytes:     b.Indexes,
		OpenTableBytes: b.OpenTables,
		HistoryMemory:  int(b.History),
	}
}

const (
	// defaultLargeValue is discussed in docs/design/2026-12-25-value-log.md.
	defaultLargeValue = 256
	// diskPerMemtable keeps the largest compaction, of about 32 memtables, at 3 % of the disk.
	diskPerMemtable = 1024
	// roomyMemtables is the free space, in memtables, below which all tables are compressed: three such compactions. The
	// reserve counts on a compaction's writing no more than it reads (D3).
	roomyMemtables = 96
	// maxOpenFiles is enough for all tables and segments of a full node.
	maxOpenFiles = 32 << 10

	defaultIndexBytes     = 64 << 20
	defaultOpenTableBytes = 32 << 20
	// blockListBytes is about what goleveldb holds for an open table: a key and an offset for each of its blocks.
	blockListBytes = 128 << 10
)

func (s *Store) databaseOptions(o Options, format bool) logdb.Options {
	tree := leveldisk.Defaults()
	buffer := cmp.Or(o.WriteBuffer, tree.WriteBuffer)
	disk, _ := s.disk.TotalBytes() // on error, assume a small disk
	tree.WriteBuffer = max(buffer, int(min(uint64(o.Memtable), disk/diskPerMemtable)))
	tree.CompactionTotalSize = max(tree.CompactionTotalSize, 2*tree.WriteBuffer)
	if o.TableSize > 0 {
		tree.CompactionTableSize, tree.CompactionTotalSize = o.TableSize, o.TableSize
	}
	files := max(1, o.openFiles()/3) // each for scans, lookups and segments
	tree.OpenFilesCacheCapacity = min(files, int(cmp.Or(o.OpenTableBytes, defaultOpenTableBytes)/blockListBytes)+1)
	return logdb.Options{
		Tree: leveldisk.Options{
			Format:       format,
			DB:           tree,
			Spare:        s.disk.Spare(),
			ShortOfSpace: func() bool { return s.usableBytes() < o.Reserve+roomyMemtables*int64(tree.WriteBuffer) },
			OnFatal:      func(err error) { s.fail(s.explain("write to disk", err)) },
		},
		Indexes: indexed.Options{
			Memory:    cmp.Or(o.IndexBytes, defaultIndexBytes),
			OpenFiles: files,
			Skip:      layout.OnlyScanned(),
			KindAt:    logdb.PrefixSize - 1,
		},
		BufferSize:   max(4*buffer, tree.WriteBuffer),
		SegmentSize:  16 * buffer,
		OpenSegments: files,
		LargeValue:   cmp.Or(o.LargeValue, defaultLargeValue),
		Separable:    layout.Separable,
		Compressible: layout.Compressible,
		Embedded:     embeddedValues,
		Summarize:    layout.Summarize,
		Free:         s.usableBytes,
		Reserve:      o.Reserve,
		OnDamage:     s.onDamage,
		Follower:     s.history,
	}
}

// usableBytes returns the space that reclaiming may use, which includes the spare file (D3).
func (s *Store) usableBytes() int64 {
	free, _ := s.disk.FreeBytes() // on error, assume no free space
	return int64(min(free, 1<<62)) + s.disk.Spare().Held()
}

// FilesLeft returns how many file descriptors the tables leave to the process, at most about a million.
// Errors: ErrTooFewFiles.
func (o Options) FilesLeft() (int, error) {
	limit, err := fileLimit()
	if err != nil {
		return 0, fmt.Errorf("read the limit of open files: %w", err)
	}
	other := o.OtherFiles
	if other == 0 {
		other = otherFiles
	}
	if err := enoughFiles(limit, o.openFiles()+other); err != nil {
		return 0, err
	}
	return int(min(limit, 1<<20)) - o.openFiles(), nil
}

func (o Options) openFiles() int {
	if o.OpenFiles > 0 {
		return o.OpenFiles
	}
	limit, _ := fileLimit() // FilesLeft reports the error
	return int(min(max(limit/8, leveldisk.DefaultOpenFiles), maxOpenFiles))
}
