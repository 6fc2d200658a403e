package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/strong"
)

// found is an entry that was found on disk.
type found struct {
	index uint64
	location
}

// load indexes the packs during Open. A damaged pack does not fail Open, but breaks every log.
func (l *logs) load(host logHost, db *logdb.DB) error {
	l.host = host
	l.db = db
	l.parts = map[uint32]*partLog{}
	l.begins = map[uint32]uint64{}
	l.next = 1
	l.slack = packSlack
	err := l.loadBegins()
	var all map[uint32][]found
	if err == nil {
		all, err = l.loadPacks()
	}
	if errors.Is(err, step.ErrCorrupt) {
		l.host.checkDamage(err)
		l.broken = fmt.Errorf("the packs of log entries: %w", err)
		return nil
	}
	if err != nil {
		return l.host.explain("read the logs", err)
	}
	for p, entries := range all {
		lg, err := l.readLog(p, entries)
		if err != nil && !errors.Is(err, step.ErrCorrupt) {
			return l.host.explain("read the logs", err)
		}
		lg.packed, lg.err = true, err
		l.parts[p] = lg
	}
	for _, lg := range l.parts {
		for _, at := range lg.locations {
			if at.pack != nil {
				l.count(at, 1)
			}
		}
	}
	return nil
}

func (l *logs) loadBegins() error {
	prefix := layout.AppendMetaKey(nil, layout.MetaLog)
	it := l.db.NewIterator(&util.Range{Start: prefix, Limit: layout.Upper(prefix)})
	defer it.Release()
	for it.Next() {
		rest := it.Key()[len(prefix):]
		if len(rest) != 4 {
			return fmt.Errorf("%w: %w", step.ErrCorrupt, layout.ErrKey)
		}
		p := binary.BigEndian.Uint32(rest)
		n, err := layout.DecodeAt(it, true, decodeBegin)
		if err != nil {
			return err
		}
		l.begins[p], l.next = n, max(l.next, n)
	}
	return layout.ReadError(it.Error())
}

// loadPacks reads all packs, oldest first, and returns their entries by partition.
func (l *logs) loadPacks() (map[uint32][]found, error) {
	prefix := layout.AppendHead(nil, layout.NoPartition, layout.KindPack)
	it := l.db.NewIterator(&util.Range{Start: prefix, Limit: layout.Upper(prefix)})
	defer it.Release()
	all := map[uint32][]found{}
	for it.Next() {
		key, err := layout.DecodeKey(it.Key())
		if err != nil {
			return nil, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
		}
		row, err := layout.DecodeAt(it, true, func(row []byte) ([]byte, error) { return openPack(row, key.Index) })
		if err != nil {
			return nil, err
		}
		k := &pack{number: key.Index, size: len(row) - packHead}
		err = eachFrame(row, func(p uint32, at, size int) error {
			e, err := wire.DecodeStrongEntry(row[at : at+size])
			if err == nil && k.number >= l.begins[p] {
				all[p] = append(all[p], found{e.Index, location{k, uint32(at), uint32(size), strong.HeaderOf(e)}})
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		l.link(k)
		l.next = max(l.next, k.number+1)
	}
	return all, layout.ReadError(it.Error())
}

// readLog assembles a partition's log from its packed entries and its entry rows. On error the log lists
// only the packed entries.
func (l *logs) readLog(p uint32, packed []found) (*partLog, error) {
	lg := &partLog{begin: l.begins[p]}
	for i := range packed {
		lg.locations = append(lg.locations, packed[i].location)
	}
	hard, err := l.host.hard(p)
	if err != nil {
		return lg, err
	}
	if hard == nil && len(packed) > 0 {
		return lg, fmt.Errorf("%w: there is a log but no hard row", step.ErrCorrupt)
	}
	base := uint64(0)
	if hard != nil {
		base = hard.Base.Index
	}
	packed = slices.DeleteFunc(packed, func(f found) bool { return f.index <= base })
	all, err := l.entryRows(p, base, packed)
	if err != nil {
		return lg, err
	}
	// There are no duplicates: a move deletes the old copy in the same batch.
	slices.SortFunc(all, func(a, b found) int { return cmp.Compare(a.index, b.index) })
	for i := range all {
		if want := base + 1 + uint64(i); all[i].index != want {
			return lg, fmt.Errorf("%w: entry %d where %d should be", step.ErrCorrupt, all[i].index, want)
		}
	}
	lg.first, lg.locations = base+1, make([]location, len(all))
	for i := range all {
		lg.locations[i] = all[i].location
	}
	return lg, nil
}

// entryRows appends the entries after base that have their own rows. It seeks to base because a million
// deletion markers may precede it.
func (l *logs) entryRows(p uint32, base uint64, all []found) ([]found, error) {
	r := util.Range{Start: layout.AppendEntryKey(nil, p, base+1), Limit: layout.Upper(layout.AppendHead(nil, p, layout.KindEntry))}
	it := l.db.NewIterator(&r)
	defer it.Release()
	for it.Next() {
		k, err := layout.DecodeKey(it.Key())
		if err != nil {
			return nil, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
		}
		e, err := layout.DecodeAt(it, true, wire.DecodeStrongEntry)
		if err != nil {
			return nil, err
		}
		if k.Index != e.Index {
			return nil, fmt.Errorf("%w: entry %d in row %d", step.ErrCorrupt, e.Index, k.Index)
		}
		all = append(all, found{e.Index, location{head: strong.HeaderOf(e)}})
	}
	return all, layout.ReadError(it.Error())
}

// logOf returns a partition's log, reading it on first use. Errors: step.ErrCorrupt.
func (l *logs) logOf(p uint32) (*partLog, error) {
	l.mu.Lock()
	lg, err := l.parts[p], l.broken
	l.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if lg != nil {
		return lg, lg.err
	}
	lg, err = l.readLog(p, nil)
	if err != nil {
		l.host.checkDamage(err)
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if known := l.parts[p]; known != nil {
		return known, known.err
	}
	l.parts[p] = lg
	return lg, nil
}
