#!/usr/bin/env bash
# hashicorp/raft 1.8.0: a server that was never let into the group votes for the lost one at its address.
#
# Expected: votes and acknowledgements count for the server ID that gave them. A machine that lost its disk and starts with a
#   new ID and an empty store has no part in the group until AddVoter lets it in.
# What happens: requests go to an address and do not say which ID is meant, and whoever listens there answers them. The leader counts
#   the answer for the ID of its configuration. So a candidate wins with the vote of a store that knows nothing, and entries are
#   committed on it.
# Why it matters here: a node whose disk was lost starts again at the same address. Of three voters, with a second one away, a third that
#   has missed commits could be elected by the empty store, and what the other two had committed was gone. quorate's Raft streams name
#   the store that is meant, and any other one refuses them (hashring/ringraft/transport.go).
#
# Needs Go and a module proxy. Exit status: 0 when the library behaves as described, 1 when not.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'EOF'
module example.com/lostvoter

go 1.24

require github.com/hashicorp/raft v1.8.0
EOF
cat >main.go <<'EOF'
package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type nothing struct{}

func (nothing) Apply(*raft.Log) any                 { return nil }
func (nothing) Snapshot() (raft.FSMSnapshot, error) { return nothing{}, nil }
func (nothing) Restore(r io.ReadCloser) error       { return r.Close() }
func (nothing) Persist(s raft.SnapshotSink) error   { return s.Close() }
func (nothing) Release()                            {}

func must(err error) {
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(2)
	}
}

type server struct {
	*raft.Raft
	id        raft.ServerID
	transport *raft.NetworkTransport
	log       *raft.InmemStore
}

// start begins a server with an empty store.
func start(id, address string) *server {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = raft.ServerID(id), hclog.NewNullLogger()
	s := &server{id: c.LocalID, log: raft.NewInmemStore()}
	var err error
	s.transport, err = raft.NewTCPTransport(address, nil, 1, time.Second, io.Discard)
	must(err)
	s.Raft, err = raft.NewRaft(c, nothing{}, s.log, s.log, raft.NewInmemSnapshotStore(), s.transport)
	must(err)
	return s
}

func (s *server) stop() {
	must(s.Shutdown().Error())
	must(s.transport.Close())
}

// leads waits until s leads, for as long as given.
func (s *server) leads(within time.Duration) bool {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if s.State() == raft.Leader && s.VerifyLeader().Error() == nil {
			return true
		}
	}
	return false
}

func main() {
	a, b, c := start("a", "127.0.0.1:0"), start("b", "127.0.0.1:0"), start("c", "127.0.0.1:0")
	must(a.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: a.id, Address: a.transport.LocalAddr()}}}).Error())
	if !a.leads(20 * time.Second) {
		must(fmt.Errorf("no leader"))
	}
	for _, s := range []*server{b, c} {
		must(a.AddVoter(s.id, s.transport.LocalAddr(), 0, 5*time.Second).Error())
	}
	must(a.Apply([]byte("1"), 5*time.Second).Error())
	b.stop()
	c.stop()
	alone := a.leads(5*time.Second) && a.Apply([]byte("2"), time.Second).Error() == nil
	fmt.Println("one of three voters is left; it leads and commits:", alone)
	d := start("d", string(c.transport.LocalAddr())) // c's machine, with a new disk
	elected := a.leads(20 * time.Second)
	committed := elected && a.Apply([]byte("3"), 5*time.Second).Error() == nil
	last, err := d.log.LastIndex()
	must(err)
	f := a.GetConfiguration()
	must(f.Error())
	fmt.Printf("a new server d listens where c did. Voters: %v\nthe one that is left leads: %v, and commits: %v; entries in d's log: %d\n",
		f.Configuration().Servers, elected, committed, last)
	if alone || !committed || last == 0 {
		fmt.Println("the behaviour has changed")
		os.Exit(1)
	}
	fmt.Println("as described: d, which is not in the group, has voted and acknowledged in c's place")
}
EOF
export GOFLAGS=-mod=mod GOWORK=off
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go list -m github.com/hashicorp/raft
go run .
