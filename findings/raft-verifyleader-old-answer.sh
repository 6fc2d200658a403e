#!/usr/bin/env bash
# hashicorp/raft: VerifyLeader is satisfied by the answer to a heartbeat that was sent before the call.
#
# Expected: VerifyLeader asks a majority after it was called, so a read that follows it sees everything that was
#   committed before the call (this is what "ReadIndex" asks for).
# What happens: a heartbeat that is already on its way counts. Its follower may have answered, and then voted for
#   somebody else, before VerifyLeader was called. The program cuts off every message from the moment of the call on,
#   and VerifyLeader still reports success.
# Why it matters here: a store that serves linearizable reads behind VerifyLeader trusts timeouts and not messages.
#   quorate uses Barrier for its ring state, and numbers its own confirmation rounds.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
export GOFLAGS=-mod=mod
cat >go.mod <<'MOD'
module finding

go 1.24

require github.com/hashicorp/raft v1.8.0
MOD
cat >main.go <<'GO'
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// gate is a transport that can let one more heartbeat through, keep its answer
// back, and refuse to send anything else.
type gate struct {
	*raft.InmemTransport
	mu       sync.Mutex
	closing  bool          // the next heartbeat is the last message
	closed   bool          // nothing is sent any more
	answered chan struct{} // the last heartbeat has its answer
	release  chan struct{} // hand the answer to the leader
	sent     atomic.Int64  // messages that were let through
}

func (g *gate) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (g *gate) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	heartbeat := req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
	g.mu.Lock()
	last := g.closing && heartbeat && !g.closed
	if g.closed || g.closing && !last {
		g.mu.Unlock()
		return errors.New("cut off")
	}
	g.closed = last
	g.mu.Unlock()
	g.sent.Add(1)
	err := g.InmemTransport.AppendEntries(id, to, req, resp)
	if last {
		close(g.answered)
		<-g.release
	}
	return err
}

type nothing struct{}

func (nothing) Apply(*raft.Log) any                 { return nil }
func (nothing) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none") }
func (nothing) Restore(r io.ReadCloser) error       { return r.Close() }

func main() {
	var servers []raft.Server
	var gates []*gate
	for i := range 3 {
		addr, t := raft.NewInmemTransport(raft.ServerAddress(fmt.Sprint("n", i)))
		gates = append(gates, &gate{InmemTransport: t, answered: make(chan struct{}), release: make(chan struct{})})
		servers = append(servers, raft.Server{ID: raft.ServerID(addr), Address: addr})
	}
	var nodes []*raft.Raft
	for i, g := range gates {
		for j, other := range gates {
			if i != j {
				g.Connect(servers[j].Address, other.InmemTransport)
			}
		}
		conf := raft.DefaultConfig()
		conf.LocalID, conf.LogOutput = servers[i].ID, io.Discard
		store := raft.NewInmemStore()
		if err := raft.BootstrapCluster(conf, store, store, raft.NewInmemSnapshotStore(), g, raft.Configuration{Servers: servers}); err != nil {
			panic(err)
		}
		r, err := raft.NewRaft(conf, nothing{}, store, store, raft.NewInmemSnapshotStore(), g)
		if err != nil {
			panic(err)
		}
		nodes = append(nodes, r)
	}
	leader := -1
	for end := time.Now().Add(30 * time.Second); leader < 0 && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for i, r := range nodes {
			if r.State() == raft.Leader && r.Barrier(time.Second).Error() == nil {
				leader = i
			}
		}
	}
	if leader < 0 {
		panic("no leader within 30 s")
	}
	g := gates[leader]
	g.mu.Lock()
	g.closing = true
	g.mu.Unlock()
	<-g.answered // a follower has answered a heartbeat, and nothing is sent any more
	before := g.sent.Load()
	verified := nodes[leader].VerifyLeader()
	time.Sleep(50 * time.Millisecond) // the call has been taken up by the leader's loop
	close(g.release)
	err := verified.Error()
	fmt.Println("messages sent to followers after the call:", g.sent.Load()-before)
	fmt.Println("VerifyLeader:", err)
	if err != nil {
		fmt.Println("CHANGED: VerifyLeader wants an answer to a message of its own")
		os.Exit(1)
	}
}
GO
echo "github.com/hashicorp/raft v1.8.0, $(go version | cut -d' ' -f3)"
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go run .
