package node

import (
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/node/testswitch"
)

// testingSettings returns the settings with which cluster tests inject faults.
func (c *Config) testingSettings() testswitch.Settings {
	return testswitch.Settings{
		PeerVia:   c.TestingPeerVia,
		GossipVia: c.TestingGossipVia,
		RepairOff: c.TestingRepairOff,
		File:      c.TestingSwitches,
		Faults: testswitch.Faults{
			ClockOffset: testswitch.Duration(c.TestingClockOffset),
			RaftPaused:  c.TestingRaftPaused,
			DiskFull:    c.TestingDiskFull,
		},
	}
}

// hangingDisk blocks commits while the switch disk-hangs is on. Other operations are unaffected.
type hangingDisk struct {
	backing
	switches *testswitch.Switches
	stop     <-chan struct{} // unblocks commits at shutdown
}

func (d hangingDisk) CommitAll(turn []store.Staged) error {
	d.switches.WaitWhileDiskHangs(d.stop)
	return d.backing.CommitAll(turn)
}

// syncer returns the store that the committer writes to.
func (n *Node) syncer() backing {
	if !n.testing.HasFile() {
		return n.store
	}
	return hangingDisk{backing: n.store, switches: n.testing, stop: n.stopData}
}
