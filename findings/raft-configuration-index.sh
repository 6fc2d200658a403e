#!/usr/bin/env bash
# hashicorp/raft 1.8.0: the index of the configuration is always 0.
#
# Expected: GetConfiguration().Index() is the log index of the newest configuration, to be
#   passed as prevIndex to AddVoter, RemoveServer or DemoteVoter, which then refuse the
#   change when another one came first (as their documentation says).
# What happens: it is 0, before and after any change, and so is latest_configuration_index in
#   Stats(). 0 as prevIndex means "do not check", so the change is made whatever came first.
# Why it matters here: quorate replaces the voters of its Raft group step by step. A step
#   planned on an old configuration could remove a voter that is needed. It therefore reads
#   configuration and index from its own log store (hashring/ringraft/configuration.go). When
#   this script fails, the library has changed, and that file may no longer be needed.
#
# Needs Go and a module proxy. Exit status: 0 when the library behaves as described, 1 when not.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat > go.mod <<'EOF'
module example.com/configurationindex

go 1.24

require github.com/hashicorp/raft v1.8.0
EOF
cat > main.go <<'EOF'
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

func main() {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = "a", hclog.NewNullLogger()
	store := raft.NewInmemStore()
	addr, transport := raft.NewInmemTransport("a")
	r, err := raft.NewRaft(c, nothing{}, store, store, raft.NewInmemSnapshotStore(), transport)
	must(err)
	must(r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: addr}}}).Error())
	for !<-r.LeaderCh() {
	}
	add := r.AddNonvoter("b", "b", 0, time.Second)
	must(add.Error())
	planned := r.GetConfiguration() // a change will be planned on this one
	must(planned.Error())
	fmt.Printf("the configuration was written at index %d; Index() says %d, Stats() says %s\n",
		add.Index(), planned.Index(), r.Stats()["latest_configuration_index"])
	must(r.AddNonvoter("c", "c", 0, time.Second).Error()) // meanwhile another change is made
	stale := r.RemoveServer("b", planned.Index(), time.Second).Error()
	fmt.Printf("a change planned on the former configuration, with its Index() as prevIndex: error %v\n", stale)
	real := r.RemoveServer("c", add.Index(), time.Second).Error()
	fmt.Printf("the same with the true index: error %v\n", real)
	must(r.Shutdown().Error())
	if planned.Index() != 0 || stale != nil || real == nil {
		fmt.Println("the behaviour has changed")
		os.Exit(1)
	}
	fmt.Println("as described: the index is 0, and the stale change is made")
}
EOF
export GOFLAGS=-mod=mod GOWORK=off
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go list -m github.com/hashicorp/raft
go run .
