//go:build unix

package membership

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
)

// changeNode is what a ring change goes through in one node: lifecycle, store and shards.
type changeNode struct {
	life  *Lifecycle
	cores []*core.Core
	began time.Time
}

func newChangeNode(b *testing.B, name string) *changeNode {
	s, err := store.Open(b.TempDir(), store.Options{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = s.Close() })
	n := &changeNode{began: time.Now()}
	sid := s.Identity().SID
	for i := range 2 {
		n.cores = append(n.cores, core.New(step.Config{
			Self:   sid,
			Shard:  i,
			Shards: 2,
			Rand:   rand.New(rand.NewPCG(1, uint64(i))),
			Starts: 1,
		}, s))
		n.step(step.Confirmed{})
	}
	n.life = New(Config{Name: name, Peer: name, Store: s, Feature: hashring.FeatureMax, Log: slog.New(slog.DiscardHandler),
		OnFatal: func(err error) { b.Error(err) }, OnRing: func(r *hashring.Ring) { n.step(step.RingChanged{Ring: r}) }})
	return n
}

func (n *changeNode) step(e step.Event) {
	at := time.Since(n.began)
	for _, c := range n.cores {
		c.Step(step.Now{Mono: at, WallMS: time.Now().UnixMilli()}, []step.Event{e})
	}
}

// moved is st with some partitions' last place given to another store, as moves do.
func moved(st *hashring.State, places int) *hashring.State {
	next := *st
	next.Version++
	next.Partitions = slices.Clone(st.Partitions)
	for i := range places {
		part := &next.Partitions[(int(next.Version)*places+i)%len(next.Partitions)]
		part.Replicas = slices.Clone(part.Replicas)
		for at := int(next.Version); ; at++ {
			if to := next.Stores[at%len(next.Stores)].SID; !slices.Contains(part.Replicas, to) {
				part.Replicas[len(part.Replicas)-1] = to
				break
			}
		}
		part.Epoch++
		part.Placed = part.Epoch
	}
	return &next
}

// BenchmarkRingChange measures a node's processor time per ring change. One node gets the change from Raft
// and sends it to the other, and both save and apply it.
func BenchmarkRingChange(b *testing.B) {
	for _, size := range []struct{ partitions, stores int }{{64, 5}, {1024, 20}, {4096, 40}} {
		b.Run(fmt.Sprintf("partitions=%d/stores=%d", size.partitions, size.stores), func(b *testing.B) {
			from, to := newChangeNode(b, "a"), newChangeNode(b, "b")
			st := changeRing(b, size.partitions, size.stores, from, to)
			routes := map[string]*Lifecycle{"a": from.life, "b": to.life}
			for _, n := range []*changeNode{from, to} {
				must(b, n.life.cfg.Store.SetCluster(st.Cluster))
			}
			members := []gossip.Member{{Meta: from.life.meta(), State: gossip.Alive}, {Meta: to.life.meta(), State: gossip.Alive}}
			for _, n := range []*changeNode{from, to} {
				n.life.links.parts.Store(&components{
					gossip: fakeGossip{gossip.NewView(n.life.self.sid, members)},
					peer:   &fakePeer{routes, n.life},
					raft:   fakeRaft{},
				})
			}
			change := func() {
				from.life.rings.learn(st)
				from.life.pusher.pushAndWait(context.Background())
				if to.life.rings.version() != st.Version {
					b.Fatalf("ring %d is not known, %d is", st.Version, to.life.rings.version())
				}
				st = moved(st, 4)
			}
			change() // the first one is whole
			b.ReportAllocs()
			b.ResetTimer()
			began := processorTime(b)
			for range b.N {
				change()
			}
			b.ReportMetric((processorTime(b)-began).Seconds()*1000/float64(b.N)/2, "cpu-ms/node")
		})
	}
}

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func changeRing(b *testing.B, partitions, stores int, nodes ...*changeNode) *hashring.State {
	var st *hashring.State
	apply := func(c hashring.Command) {
		version := uint64(1)
		if st != nil {
			version = st.Version + 1
		}
		next, err := st.Apply(version, c)
		must(b, err)
		st = next
	}
	apply(hashring.Command{
		Kind: hashring.KindInit,
		Init: &hashring.Init{Cluster: hashring.SID{0xc}, Replicas: 3, Feature: hashring.FeatureMax},
	})
	first := &hashring.FirstRing{Partitions: partitions}
	for i := range stores {
		s := hashring.Store{SID: hashring.SID{byte(i + 1), 1}, Node: fmt.Sprintf("n%02d", i), API: fmt.Sprintf("10.0.0.%d:7400", i),
			Gossip: fmt.Sprintf("10.0.0.%d:7401", i), Peer: fmt.Sprintf("10.0.0.%d:7402", i), Boot: 1, FeatureMax: hashring.FeatureMax}
		if i < len(nodes) {
			s.SID = nodes[i].life.self.sid
			s.Node = nodes[i].life.cfg.Name
			s.Peer = nodes[i].life.cfg.Peer
		}
		apply(hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: s}})
		first.Stores = append(first.Stores, s.SID)
	}
	apply(hashring.Command{Kind: hashring.KindFirstRing, FirstRing: first})
	return st
}
