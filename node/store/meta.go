package store

import (
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/history"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/quorum/version"
)

// HLCBound returns the greatest clock bound that any shard made durable before this start (E9).
func (s *Store) HLCBound() version.HLC { return s.hlcBound }

func (s *Store) readBounds() (bound version.HLC, err error) {
	prefix := layout.AppendMetaKey(nil, layout.MetaHLC)
	it := s.db.NewIterator(&util.Range{Start: prefix, Limit: layout.Upper(prefix)})
	defer it.Release()
	for it.Next() {
		h, err := layout.DecodeAt(it, true, layout.DecodeBound)
		if err != nil {
			return 0, s.damagedRow("a clock bound", err)
		}
		bound = max(bound, h)
	}
	if err := it.Error(); err != nil {
		return 0, s.damagedRow("the clock bounds", err)
	}
	return bound, nil
}

// checkCounters seeks to the counters row of every partition, and fails if one lies in a damaged table. A shard cannot
// run without its counters, so such a store must be refused when it opens, and not stop the process at every start.
func (s *Store) checkCounters() error {
	it := s.db.NewIterator(nil)
	defer it.Release()
	for next := uint32(0); it.Seek(layout.AppendHead(nil, next, 0)); {
		key, err := layout.DecodeKey(it.Key())
		if err != nil || key.Partition == layout.NoPartition { // store-wide rows come last
			break
		}
		if !it.Seek(layout.AppendCountersKey(nil, key.Partition)) {
			break
		}
		next = key.Partition + 1
	}
	if err := it.Error(); err != nil {
		return s.damagedRow("the counters", layout.ReadError(err))
	}
	return nil
}

// damagedRow wraps an error from reading a row that the store cannot run without.
func (s *Store) damagedRow(what string, err error) error {
	if errors.Is(err, step.ErrCorrupt) {
		err = &leveldisk.ErrDamaged{File: "database", Reason: what + ": " + err.Error()}
	}
	return s.explain("read "+what, err)
}

// explain converts damage to a *DamagedError, and prefixes any other error with the operation.
func (s *Store) explain(what string, err error) error {
	if d, is := leveldisk.AsDamaged(err); is {
		return &DamagedError{Dir: s.disk.Path(), File: databaseName + "/" + d.File, Offset: d.Offset, Reason: d.Reason}
	}
	return fmt.Errorf("%s: %w", what, err)
}

// checkOwner compares the database's owner row with the identity file.
func (s *Store) checkOwner(id Identity) error {
	v, err := s.db.Get(layout.AppendMetaKey(nil, layout.MetaOwner))
	if v == nil && err == nil {
		return fmt.Errorf("%w: the database in %s names no store but the identity file names %v", ErrMismatch, s.disk.Path(), id.SID)
	}
	if err != nil {
		return s.damagedRow("the owner row", err)
	}
	sid, boot, err := layout.DecodeOwner(v)
	switch {
	case err != nil:
		return s.damagedRow("the owner row", err)
	case sid != id.SID:
		return fmt.Errorf("%w: in %s the database belongs to store %v but the identity file to %v; "+
			"restore a matching pair, or move the directory away to start as a new store that the peers refill",
			ErrMismatch, s.disk.Path(), sid, id.SID)
	case boot > id.Boot:
		return fmt.Errorf("%w: in %s the database has seen start %d but the identity file only %d; "+
			"restore a matching pair, or move the directory away to start as a new store that the peers refill",
			ErrMismatch, s.disk.Path(), boot, id.Boot)
	}
	return nil
}

// putOwner records a start, which begins a run of the history.
func (s *Store) putOwner(id Identity) error {
	var note history.Note
	note.Run(drawNonce()) // the start's own nonce may be that of the one before
	var b leveldb.Batch
	b.Put(layout.AppendMetaKey(nil, layout.MetaOwner), layout.AppendOwner(nil, id.SID, id.Boot))
	b.Put([]byte(logdb.NoteKey), note.Bytes())
	return s.db.Write(&b)
}
