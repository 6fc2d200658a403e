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

// A Raft group that has lost its majority for good is founded anew, by one store, with the
// ring state that an operator has agreed to (hashring.State.Refounded). Its number is the ring
// version of that moment; 0 is the group that the cluster began with. Votes and logs belong
// to one group:
//   - the number stands in the database beside them, and what belongs to a former group is
//     dropped once the ring names a newer one;
//   - a stream is refused by whoever is in another group (Voter).

var keyGroup = []byte("quorate-group")

// enter makes d the store of the given group, if that is newer than its own.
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

// begin drops everything and begins the given group, in one batch; more adds to it.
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

// Found makes the database in dir that of the first and only voter of a new group, whose
// number is s.Group. The store's part in the former group must have been shut down. The spare gives way on a full disk.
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
	h := snapshotHeader{ID: snapshotID(s.Version, term), Index: s.Version, Term: term,
		Configuration: raft.EncodeConfiguration(voters), ConfigIndex: s.Version}
	value, err := encodeSnapshot(&h, state)
	if err != nil {
		return err
	}
	return d.begin(s.Group, func(b *leveldb.Batch) error {
		b.Put(snapshotKey(s.Version, term), value)
		b.Put(stableKey([]byte("CurrentTerm")), binary.BigEndian.AppendUint64(nil, term)) // raft's name for it
		return nil
	})
}

// Group is the Raft group of this store's votes and log.
func (r *Raft) Group() uint64 { return r.disk.group.Load() }

// Join takes a store that has no part in any group yet into the given one. False: it has
// votes or a log of another, which only a new Open drops.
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

// Voter is how Raft's streams name a store: as a member of its group. So members of a former
// group can neither vote in the present one nor be elected by it.
func Voter(sid hashring.SID, group uint64) hashring.SID {
	binary.BigEndian.PutUint64(sid[8:], binary.BigEndian.Uint64(sid[8:])^group)
	return sid
}

// Voter is this store as streams from its group name it.
func (r *Raft) Voter() hashring.SID { return Voter(r.cfg.SID, r.Group()) }
