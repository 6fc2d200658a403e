// Package kerneltest gives the unit test of one component a kernel to stand on. Tests of several stores together
// drive whole shards instead, in node/core.
package kerneltest

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// SID returns the id of the store with this name.
func SID(name string) (s hashring.SID) {
	copy(s[:], name)
	return s
}

// State returns a ring of one partition at epoch 5. It has a store for each letter of names, of which the first three
// are owners, and the eventual buckets "sloppy" and "strict".
func State(names string) *hashring.State {
	s := &hashring.State{
		Version:  10,
		Replicas: 3,
		Feature:  hashring.FeatureMin,
		Buckets: map[string]hashring.Bucket{
			"sloppy": {ID: 2, Name: "sloppy", Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 3, Sloppy: true},
			"strict": {ID: 3, Name: "strict", Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 3},
		},
		Partitions: []hashring.Partition{{Epoch: 5}},
	}
	for i, name := range strings.Split(names, "") {
		s.Stores = append(s.Stores, hashring.Store{SID: SID(name), Node: name, State: hashring.StoreUp, Boot: 1})
		if i < s.Replicas {
			s.Partitions[0].Replicas = append(s.Partitions[0].Replicas, SID(name))
		}
	}
	return s
}

// Rig is a kernel together with its control, since a test plays the part of Step.
type Rig struct {
	*kernel.Kernel
	kernel.Control
}

// New returns the kernel of a confirmed store with an empty disk, in the middle of its first step.
func New(self string, state *hashring.State) Rig {
	cfg := step.Config{Self: SID(self), Shards: 1, Starts: 1, Rand: rand.New(rand.NewPCG(1, 2))}
	var k Rig
	k.Kernel, k.Control = kernel.New(cfg, emptyDisk{})
	k.Begin(step.Now{Mono: time.Second, WallMS: 1_700_000_000_000})
	k.InstallRing(hashring.NewRing(state))
	k.Confirm()
	return k
}

// emptyDisk has no rows of eventual buckets, and must not be asked for others.
type emptyDisk struct{ step.StrongEngine }

func (emptyDisk) Record(uint32, hashring.BucketID, []byte) (*version.Object, error)  { return nil, nil }
func (emptyDisk) Summary(uint32, hashring.BucketID, []byte) (*version.Object, error) { return nil, nil }
func (emptyDisk) Counters(uint32) (step.Counters, error)                             { return step.Counters{}, nil }
func (emptyDisk) HistoryEnd() step.HistoryPosition                                   { return step.HistoryPosition{Run: 1} }
func (emptyDisk) Buckets(uint32) []step.BucketSummary                                { return nil }

func (emptyDisk) Tally(uint32, hashring.BucketID) (step.Tally, uint64, error) {
	return step.Tally{}, 0, nil
}

func (emptyDisk) Hint(uint32, hashring.BucketID, []byte, hashring.SID) (*version.Object, uint64, error) {
	return nil, 0, nil
}
