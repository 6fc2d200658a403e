package node

import (
	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/resp"
)

// A node that cannot open its next journal exits. Clients are therefore limited to the file descriptors
// that the store, Raft, gossip and peers do not need.
const (
	// ownFiles covers journals, the Raft log, the poller, gossip sockets and peer connections.
	ownFiles = 256
	// handshakeFiles covers peer and frames connections that have not sent their hello yet.
	handshakeFiles = 320
	// fewestClients is the minimum left for clients. With fewer, a node does not start.
	fewestClients = 128
)

// otherFiles is what a node needs in addition to its store's tables.
const otherFiles = ownFiles + handshakeFiles + fewestClients

// clientConns is how many connections clients may have.
type clientConns struct{ http, frames, redis int }

// shareFiles divides the descriptors that the store's tables leave over. If there are plenty, it reserves
// an eighth for peers.
func shareFiles(files int, withFrames, withRedis bool) (c clientConns) {
	left := files - handshakeFiles - max(ownFiles, files/8)
	if withFrames {
		c.frames = min(frames.DefaultMaxConns, left/4)
	}
	if withRedis {
		c.redis = min(resp.DefaultMaxConns, left/4)
	}
	c.http = min(httpapi.DefaultMaxConns, left-c.frames-c.redis)
	return c
}
