package bootstrap

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// model simulates the first start of a cluster with an adversarial network and clock. The seed determines
// the run.
type model struct {
	r     *rand.Rand
	k     int
	nodes []*modelNode
	wires []wire // on their way, delivered in any order
	begun []hashring.SID
	drawn uint32 // ids of sets
	trace []string
}

// modelNode is one node. Its volatile state is in life.
type modelNode struct {
	store Store
	list  []int // places of its --join addresses, itself included
	up    bool
	life  *life
}

type life struct {
	seen    map[int]hashring.ClusterID // by place, as gossip last told
	set     hashring.SID               // asked for at present
	given   map[hashring.SID]*Founders // who promised to it
	settled bool                       // enough did; founding is one more step
	holding Promise                    // the initiator of this one was asked, for
	waits   *wire                      // this ask
}

type wireKind int

const (
	askPromise wireKind = iota
	answerPromise
	askGaveUp
	answerGaveUp
)

type wire struct {
	kind     wireKind
	from, to int
	life     *life // of who asked: an answer to a dead process is lost
	p        Promise
	founders *Founders
	yes      bool
}

// shape is what a run is drawn from.
type shape struct {
	nodes, k, listed int
	free             bool // every node has a list of its own
}

func sid(i int) hashring.SID { return hashring.SID{1, byte(i)} }

func newModel(seed uint64, s shape) *model {
	m := &model{r: rand.New(rand.NewPCG(seed, 1)), k: s.k}
	places := m.r.Perm(s.nodes) // so that the lowest store id is anywhere
	for i := range s.nodes {
		n := &modelNode{store: Store{SID: sid(places[i])}}
		for at := range s.nodes {
			if at == i || !s.free && at < s.listed || s.free && m.r.IntN(3) == 0 {
				n.list = append(n.list, at)
			}
		}
		m.nodes = append(m.nodes, n)
		m.start(i)
	}
	return m
}

func (m *model) start(i int) {
	n := m.nodes[i]
	n.up, n.life = true, &life{seen: map[int]hashring.ClusterID{i: n.store.Cluster}}
	m.say("%d starts, promised to %s", i, n.store.Promise.Set.Short())
}

func (m *model) say(format string, args ...any) {
	m.trace = append(m.trace, fmt.Sprintf(format, args...))
}

func (m *model) founders(i int) Founders {
	n := m.nodes[i]
	f := Founders{Count: len(n.list)}
	for _, at := range n.list {
		if _, ok := n.life.seen[at]; ok {
			f.Known = append(f.Known, m.nodes[at].store.SID)
		}
	}
	return f
}

func (m *model) place(s hashring.SID) int {
	return slices.IndexFunc(m.nodes, func(n *modelNode) bool { return n.store.SID == s })
}

// step lets one thing happen.
func (m *model) step(calm bool) {
	i := m.r.IntN(len(m.nodes))
	n := m.nodes[i]
	switch what := m.r.IntN(100); {
	case !n.up:
		if calm || what < 20 {
			m.start(i)
		}
	case what < 2 && !calm:
		n.up = false
		m.say("%d is killed", i)
	case what < 20:
		m.gossip(i, m.r.IntN(len(m.nodes)))
	case what < 40:
		m.look(i)
	case len(m.wires) > 0:
		at := m.r.IntN(len(m.wires))
		w := m.wires[at]
		if calm || m.r.IntN(10) > 0 { // else it comes again, perhaps much later
			m.wires = slices.Delete(m.wires, at, at+1)
		}
		if calm || m.r.IntN(10) > 0 { // else it is lost
			m.deliver(w)
		}
	}
}

// gossip shows two nodes each other, and some of what the other has seen.
func (m *model) gossip(i, j int) {
	a, b := m.nodes[i], m.nodes[j]
	if !a.up || !b.up {
		return
	}
	a.life.seen[j], b.life.seen[i] = b.store.Cluster, a.store.Cluster
	for at, c := range b.life.seen {
		if _, ok := a.life.seen[at]; !ok && m.r.IntN(2) == 0 {
			a.life.seen[at] = c
		}
	}
}

// look makes one attempt to join or found a cluster.
func (m *model) look(i int) {
	n := m.nodes[i]
	if !n.store.Cluster.IsZero() {
		return
	}
	var empty []hashring.SID
	for at := range m.nodes { // in order: the model replays from its seed
		c, ok := n.life.seen[at]
		if ok && !c.IsZero() {
			if m.nodes[at].up && m.nodes[at].store.Cluster == c && n.store.Join(c) {
				m.say("%d joins %s", i, c.Short())
			}
			return
		}
		if ok {
			empty = append(empty, m.nodes[at].store.SID)
		}
	}
	slices.SortFunc(empty, hashring.SID.Compare)
	if len(empty) < m.k || empty[0] != n.store.SID {
		return
	}
	if n.life.settled {
		n.life.settled = false
		if n.store.Found(n.life.set) {
			m.begun = append(m.begun, n.life.set)
			m.say("%d founds %s", i, n.life.set.Short())
		}
		return
	}
	m.drawn++
	m.initiate(i, Promise{
		Set:       hashring.SID{2, byte(m.drawn >> 16), byte(m.drawn >> 8), byte(m.drawn)},
		Initiator: n.store.SID,
		Members:   empty,
	}, Promise{})
}

func (m *model) initiate(i int, p, released Promise) {
	n := m.nodes[i]
	if !n.store.Initiate(p, released) {
		if n.store.Cluster.IsZero() && !released.Given() {
			m.hold(i, &wire{from: i, to: i, life: n.life, p: p})
		}
		return
	}
	p = n.store.Promise
	if n.life.set != p.Set {
		n.life.set, n.life.given = p.Set, map[hashring.SID]*Founders{}
	}
	p.Members = nil // an initiator asks whom it sees
	for at := range m.nodes {
		if _, ok := n.life.seen[at]; ok && at != i {
			m.send(wire{kind: askPromise, from: i, to: at, life: n.life, p: p})
		}
	}
	m.count(i)
}

// count checks whether there are enough promises. Founding is a separate step, so other events may
// intervene.
func (m *model) count(i int) {
	n := m.nodes[i]
	n.life.settled = Enough(m.k, n.store.SID, m.founders(i), n.life.given)
}

func (m *model) send(w wire) {
	if len(m.wires) < 500 {
		m.wires = append(m.wires, w)
	}
}

// hold asks the initiator of the node's promise whether it has given up.
func (m *model) hold(i int, w *wire) {
	n := m.nodes[i]
	n.life.holding, n.life.waits = n.store.Promise, w
	if at := m.place(n.store.Promise.Initiator); at >= 0 {
		m.send(wire{kind: askGaveUp, from: i, to: at, life: n.life, p: n.store.Promise})
	}
}

func (m *model) deliver(w wire) {
	n := m.nodes[w.to]
	if !n.up {
		return
	}
	switch w.kind {
	case askPromise:
		if n.store.Cluster.IsZero() && n.store.Bound(w.p.Set, w.p.Initiator) {
			m.hold(w.to, &w)
		}
		m.take(w, Promise{})
	case answerPromise:
		if n.life != w.life || n.life.set != w.p.Set {
			return
		}
		n.life.given[m.nodes[w.from].store.SID] = w.founders
		m.count(w.to)
	case askGaveUp:
		m.send(wire{kind: answerGaveUp, from: w.to, to: w.from, life: w.life, p: w.p, yes: n.store.GaveUp(&w.p)})
	case answerGaveUp:
		if n.life != w.life || !w.yes || n.life.waits == nil || n.life.holding.Set != w.p.Set {
			return
		}
		ask := *n.life.waits
		n.life.waits = nil
		if ask.from == w.to {
			m.initiate(w.to, ask.p, w.p)
		} else {
			m.take(ask, w.p)
		}
	}
}

func (m *model) take(w wire, released Promise) {
	n := m.nodes[w.to]
	before := n.store.Promise.Set
	if !n.store.Take(w.p, released) {
		return
	}
	if before != w.p.Set {
		m.say("%d promises to %s of %d", w.to, w.p.Set.Short(), w.from)
	}
	founders := m.founders(w.to)
	m.send(wire{kind: answerPromise, from: w.to, to: w.from, life: w.life, p: w.p, founders: &founders})
}

// run plays one start and returns the clusters that came of it.
func (m *model) run(steps int) int {
	for range steps {
		m.step(false)
	}
	return len(m.begun)
}

// drawShape generates a start for which the rules guarantee one cluster: a common list with any K, or any
// lists with K above half.
func drawShape(r *rand.Rand) shape {
	s := shape{nodes: 1 + r.IntN(12)}
	s.free = r.IntN(4) == 0
	if s.free {
		s.k = s.nodes/2 + 1 + r.IntN(s.nodes-s.nodes/2)
		return s
	}
	s.k, s.listed = 1+r.IntN(s.nodes), 1+r.IntN(s.nodes)
	return s
}

// twoClusters looks for a start that makes two clusters, and tells how it went.
func twoClusters(starts int) string {
	for seed := range uint64(starts) {
		s := drawShape(rand.New(rand.NewPCG(seed, 2)))
		if m := newModel(seed, s); m.run(800) > 1 {
			return fmt.Sprintf("seed %d, %+v: %d clusters\n%s", seed, s, len(m.begun), strings.Join(m.trace, "\n"))
		}
	}
	return ""
}

// modelStarts is how many starts a test plays; more by hand: -starts 1000000.
var modelStarts = flag.Int("starts", 4000, "starts that the model plays")

func TestOneStartMakesOneCluster(t *testing.T) {
	if got := twoClusters(*modelStarts); got != "" {
		t.Fatalf("one start must make at most one cluster: %s", got)
	}
}

// Once nothing fails any more, everybody is in one cluster.
func TestAStartComesToAnEnd(t *testing.T) {
	for seed := range uint64(500) {
		s := drawShape(rand.New(rand.NewPCG(seed, 3)))
		m := newModel(seed, s)
		m.run(300)
		done := func() bool {
			return !slices.ContainsFunc(m.nodes, func(n *modelNode) bool { return n.store.Cluster.IsZero() })
		}
		for range 300_000 {
			if done() {
				break
			}
			m.step(true)
		}
		if !done() {
			t.Fatalf("seed %d, %+v: no cluster\n%s", seed, s, strings.Join(m.trace, "\n"))
		}
	}
}
