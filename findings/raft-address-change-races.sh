#!/usr/bin/env bash
# hashicorp/raft 1.8.0: giving a voter a new address trips the race detector.
#
# Expected: AddVoter with a known id and a new address, the documented way to move a server, is safe
#   in a program that runs under -race.
# What happens: the leader replaces the follower's record under a lock, while that follower's replication
#   reads the id from it without the lock. The id is the same before and after, so nothing goes wrong, but
#   the detector reports it now and then, and fails whichever test is running.
# Why it matters here: a quorate node may restart at a new address. The caller cannot order the two
#   accesses, since the configuration entry itself starts the replication. The tests that move a voter
#   therefore run only without the detector. When this script fails, they can run under it again.
#
# Needs Go, a C compiler and a module proxy. Exit status: 0 when the library behaves as described, 1 when not.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat > go.mod <<'EOF'
module example.com/addresschange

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

func start(id string) (*raft.Raft, *raft.InmemTransport) {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = raft.ServerID(id), hclog.NewNullLogger()
	store := raft.NewInmemStore()
	_, transport := raft.NewInmemTransport(raft.ServerAddress(id))
	r, err := raft.NewRaft(c, nothing{}, store, store, raft.NewInmemSnapshotStore(), plain{transport})
	must(err)
	return r, transport
}

// plain turns pipelining off, as quorate does.
type plain struct{ raft.Transport }

func (plain) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func main() {
	a, ta := start("a")
	b, tb := start("b")
	addresses := []raft.ServerAddress{"b-old", "b-new"} // both reach b
	for _, addr := range addresses {
		ta.Connect(addr, tb)
	}
	must(a.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}}).Error())
	for !<-a.LeaderCh() {
	}
	const changes = 2000
	for i := range changes {
		a.Apply([]byte("x"), time.Second)
		must(a.AddVoter("b", addresses[i%2], 0, time.Second).Error())
	}
	must(a.Shutdown().Error())
	must(b.Shutdown().Error())
	fmt.Printf("all %d changes of the address succeeded\n", changes)
}
EOF
export GOFLAGS=-mod=mod GOWORK=off CGO_ENABLED=1
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 2; }
go list -m github.com/hashicorp/raft
GORACE="exitcode=0 log_path=$dir/report" go run -race .
if ! cat report.* 2>/dev/null | grep -A1 -E '^(Previous )?([Rr]ead|[Ww]rite) at' | grep -o 'raft\.[^ ]*' | sort -u | tee seen ||
  ! grep -q updateLastAppended seen || ! grep -q startStopReplication seen; then
  echo "the behaviour has changed"
  exit 1
fi
echo "as described: the detector reports a race between these functions"
