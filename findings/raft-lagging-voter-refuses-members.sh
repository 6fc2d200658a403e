#!/usr/bin/env bash
# hashicorp/raft 1.8.0: a voter whose log is behind refuses its vote to a member that it has not heard of.
#
# Expected: as in the Raft dissertation (4.1), a server answers a request for its vote without looking at its own configuration,
#   so it votes for a member with a later term and a longer log.
# What happens: the vote is refused unless the candidate is in the configuration that the lagging log ends with. The same
#   request in the name of a known member is granted.
# Why it matters here: such a voter counts towards the majority and cannot help to elect every member. quorate gives a store
#   its vote only once it has the whole log (hashring/ringraft/voters.go).
#
# Needs Go and a module proxy. Exit status: 0 when the library behaves as described, 1 when not.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'EOF'
module example.com/laggingvoter

go 1.24

require github.com/hashicorp/raft v1.8.0
EOF
cat >main.go <<'EOF'
package main

import (
	"fmt"
	"io"
	"os"
	"sync/atomic"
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

// fullDisk takes no entries while full is set, so its server falls behind.
type fullDisk struct {
	*raft.InmemStore
	full atomic.Bool
}

func (d *fullDisk) StoreLogs(logs []*raft.Log) error {
	if d.full.Load() {
		return fmt.Errorf("no space")
	}
	return d.InmemStore.StoreLogs(logs)
}

type server struct {
	*raft.Raft
	id        raft.ServerID
	transport *raft.NetworkTransport
	log       *fullDisk
}

// start begins a server with an empty store.
func start(id, address string) *server {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = raft.ServerID(id), hclog.NewNullLogger()
	s := &server{id: c.LocalID, log: &fullDisk{InmemStore: raft.NewInmemStore()}}
	var err error
	s.transport, err = raft.NewTCPTransport(address, nil, 1, time.Second, io.Discard)
	must(err)
	s.Raft, err = raft.NewRaft(c, nothing{}, s.log, s.log, raft.NewInmemSnapshotStore(), s.transport)
	must(err)
	return s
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
	must(a.AddVoter(b.id, b.transport.LocalAddr(), 0, 5*time.Second).Error())
	must(a.Apply([]byte("1"), 5*time.Second).Error())
	b.log.full.Store(true)
	must(a.AddVoter(c.id, c.transport.LocalAddr(), 0, 5*time.Second).Error())
	fmt.Printf("voters: %d; b knows of %d\n", len(a.GetConfiguration().Configuration().Servers), len(b.GetConfiguration().Configuration().Servers))
	term, last := a.CurrentTerm(), a.LastIndex()
	granted := func(s *server) bool { // the request that s sends when leadership is transferred to it
		var reply raft.RequestVoteResponse
		must(s.transport.RequestVote(b.id, b.transport.LocalAddr(), &raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.id), Addr: []byte(s.transport.LocalAddr())},
			Term:      term + 1, LastLogIndex: last, LastLogTerm: term, LeadershipTransfer: true,
		}, &reply))
		fmt.Printf("b votes for %s: %v\n", s.id, reply.Granted)
		return reply.Granted
	}
	if granted(c) || !granted(a) {
		fmt.Println("the behaviour has changed")
		os.Exit(1)
	}
	fmt.Println("as described: b refuses c, a voter of the committed configuration")
}
EOF
export GOFLAGS=-mod=mod GOWORK=off
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go list -m github.com/hashicorp/raft
go run .
