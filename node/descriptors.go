package node

import (
	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/httpapi/h1"
)

// A process that has no file descriptor left for its next journal ends. So clients get
// what the store, Raft, gossip and peers leave over, and no more, whatever they leak.
const (
	// ownFiles are journals, Raft's log, sockets of gossip and connections of peers.
	ownFiles = 256
	// strangerFiles are connections to the ports of peers and frames before their hello.
	strangerFiles = 320
	// fewestClients is the least that is left for clients; with less a node does not start.
	fewestClients = 128
)

// otherFiles is what a node needs beside the tables of its store.
const otherFiles = ownFiles + strangerFiles + fewestClients

// clientConns is how many connections clients may have.
type clientConns struct{ http, frames int }

// shareFiles deals out the descriptors that a process has beside the tables of its store.
// Where there are plenty, peers are left an eighth.
func shareFiles(files int, withFrames bool) (c clientConns) {
	left := files - strangerFiles - max(ownFiles, files/8)
	if withFrames {
		c.frames = min(frames.DefaultMaxConns, left/4)
	}
	c.http = min(h1.DefaultMaxConns, left-c.frames)
	return c
}
