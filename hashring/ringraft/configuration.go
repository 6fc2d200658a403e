package ringraft

import (
	"fmt"

	"github.com/hashicorp/raft"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// configuration is the membership of the Raft group and the log index that wrote it.
// A change names that index, and raft refuses it when another change came first.
type configuration struct {
	servers []raft.Server
	index   uint64
}

// configuration reads the newest one, committed or not, by the rule that raft follows at
// its start: the newest entry behind the newest snapshot, else the one in the snapshot.
// raft's own GetConfiguration gives the servers without their index (always 0 in 1.8.0),
// and 0 turns the check off.
func (d *disk) configuration() (configuration, error) {
	c, behind, err := d.snapshotConfiguration()
	if err != nil {
		return c, err
	}
	it := d.db.NewIterator(&util.Range{Start: logKey(behind + 1), Limit: []byte{keyLog + 1}}, nil)
	defer it.Release()
	for ok := it.Last(); ok; ok = it.Prev() {
		index, err := logIndex(it.Key())
		if err != nil {
			return c, err
		}
		var e raft.Log
		if err := decodeEntry(index, it.Value(), &e); err != nil {
			return c, err
		}
		if e.Type != raft.LogConfiguration {
			continue
		}
		found, err := decodeConfiguration(e.Data)
		return configuration{servers: found.Servers, index: index}, err
	}
	if err := it.Error(); err != nil {
		return c, fmt.Errorf("raft configuration: %w", err)
	}
	return c, nil
}

// snapshotConfiguration gives what the newest snapshot holds, and the last index that it
// covers; nothing and 0 when there is no snapshot.
func (d *disk) snapshotConfiguration() (c configuration, covers uint64, err error) {
	metas, err := snapshots{d}.List()
	if err != nil || len(metas) == 0 {
		return c, 0, err
	}
	m := metas[0]
	return configuration{servers: m.Configuration.Servers, index: m.ConfigurationIndex}, m.Index, nil
}
