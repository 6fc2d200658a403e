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

// configuration reads the latest configuration, committed or not, as raft does at startup: from the last
// configuration entry after the newest snapshot, or else from the snapshot. raft's GetConfiguration is not
// enough: in 1.8.0 it always returns index 0, which disables the check.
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

// snapshotConfiguration returns the configuration and last index of the newest snapshot, or zero values if
// there is none.
func (d *disk) snapshotConfiguration() (c configuration, covers uint64, err error) {
	metas, err := snapshots{d}.List()
	if err != nil || len(metas) == 0 {
		return c, 0, err
	}
	m := metas[0]
	return configuration{servers: m.Configuration.Servers, index: m.ConfigurationIndex}, m.Index, nil
}
