package ringraft

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/syndtr/goleveldb/leveldb"
)

// When a Raft group permanently loses its majority, one store founds a new group from a ring state that an
// operator has approved (hashring.State.Refounded). The group's number is that state's version; the
// original group is 0. Votes and logs are valid in one group only:
//   - the database records their group, and drops them once the ring names a newer one;
//   - a store refuses streams from other groups (Voter).

var keyGroup = []byte("quorate-group")

// enter switches d to the given group if that is newer than its own.
func (d *disk) enter(group uint64) error {
	own, err := d.GetUint64(keyGroup)
	if err != nil {
		return err
	}
	if own < group {
		own = group
		if err := d.begin(group, nil); err != nil {
			return err
		}
	}
	d.group.Store(own)
	return nil
}

// begin deletes all data and records the given group in one batch. more, if not nil, adds to the batch.
func (d *disk) begin(group uint64, more func(*leveldb.Batch) error) error {
	var b leveldb.Batch
	it := d.db.NewIterator(nil, nil)
	defer it.Release()
	for it.Next() {
		b.Delete(it.Key())
	}
	if err := it.Error(); err != nil {
		return fmt.Errorf("raft group %d: %w", group, err)
	}
	b.Put(stableKey(keyGroup), binary.BigEndian.AppendUint64(nil, group))
	if more != nil {
		if err := more(&b); err != nil {
			return err
		}
	}
	if err := d.write(&b); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.first, d.last = 0, 0
	d.group.Store(group)
	return nil
}

// Found resets the database in dir so that sid is the only voter of the new group s.Group. The store's
// Raft must be shut down. If the disk is full, Found takes space from spare.
func Found(dir string, sid hashring.SID, peerAddr string, s *hashring.State, spare *leveldisk.Spare) (err error) {
	o := leveldisk.Options{Spare: spare}
	db, storage, err := leveldisk.Open(dir, o)
	if errors.Is(err, leveldisk.ErrMissing) {
		o.Format = true
		db, storage, err = leveldisk.Open(dir, o)
	}
	if err != nil {
		return fmt.Errorf("raft store %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, db.Close(), storage.Close()) }()
	d := &disk{db: db, bound: writeBound, fatal: func(error) {}}
	state, err := hashring.EncodeState(s)
	if err != nil {
		return err
	}
	voters := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: serverID(sid), Address: raft.ServerAddress(peerAddr)}}}
	const term = 1
	h := snapshotHeader{
		ID:            snapshotID(s.Version, term),
		Index:         s.Version,
		Term:          term,
		Configuration: raft.EncodeConfiguration(voters),
		ConfigIndex:   s.Version,
	}
	value, err := encodeSnapshot(&h, state)
	if err != nil {
		return err
	}
	return d.begin(s.Group, func(b *leveldb.Batch) error {
		b.Put(snapshotKey(s.Version, term), value)
		b.Put(stableKey([]byte("CurrentTerm")), binary.BigEndian.AppendUint64(nil, term)) // raft's key for the term
		return nil
	})
}

// Group returns the Raft group that this store's votes and log belong to.
func (r *Raft) Group() uint64 { return r.disk.group.Load() }

// Join moves a store without Raft state into the given group. It returns false if the store has votes or a
// log from an older group, which only Open drops.
func (r *Raft) Join(group uint64) bool {
	if r.Group() >= group {
		return true
	}
	if r.HasState() || r.disk.Set(keyGroup, binary.BigEndian.AppendUint64(nil, group)) != nil {
		return false
	}
	r.disk.group.Store(group)
	return true
}

// Voter returns a store's id on Raft streams. The id depends on the group, so members of a former group
// can neither vote nor be elected in the current one.
func Voter(sid hashring.SID, group uint64) hashring.SID {
	binary.BigEndian.PutUint64(sid[8:], binary.BigEndian.Uint64(sid[8:])^group)
	return sid
}

// Voter returns this store's id on the streams of its group.
func (r *Raft) Voter() hashring.SID { return Voter(r.cfg.SID, r.Group()) }
