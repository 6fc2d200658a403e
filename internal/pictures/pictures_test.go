package pictures

import (
	"fmt"
	"math"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/golden"
	"github.com/quoratedb/quorate/protocol"
)

const (
	key        = "cart/42"
	partitions = 16
	replicas   = 3
)

// colours has one entry per node.
var colours = []string{"#9ecbf0", "#f7c57e", "#9fdcbf", "#e6b3d3", "#f3ec9a"}

func TestPictures(t *testing.T) {
	e := newExample(t)
	golden.Check(t, "../../docs/ring.svg", e.drawRing())
	golden.Check(t, "../../docs/request-path.svg", e.drawRequestPath())
}

// example is a new cluster and the placement of one key in it.
type example struct {
	ring              *hashring.Ring
	hash              uint64
	partition         uint32
	owners, fallbacks []hashring.SID
}

func name(sid hashring.SID) string   { return fmt.Sprintf("n%d", sid[0]) }
func colour(sid hashring.SID) string { return colours[sid[0]-1] }

func newExample(t *testing.T) example {
	state := &hashring.State{}
	apply := func(c hashring.Command) {
		var err error
		state, err = state.Apply(state.Version+1, c)
		if err != nil {
			t.Fatal(err)
		}
	}
	apply(hashring.Command{Kind: hashring.KindInit, Init: &hashring.Init{Cluster: hashring.ClusterID{1}, Replicas: replicas}})
	first := &hashring.FirstRing{Partitions: partitions}
	for i := range colours {
		sid := hashring.SID{byte(i + 1)}
		apply(hashring.Command{
			Kind:     hashring.KindRegister,
			Register: &hashring.Register{Store: hashring.Store{SID: sid, Node: name(sid), Boot: 1}},
		})
		first.Stores = append(first.Stores, sid)
	}
	apply(hashring.Command{Kind: hashring.KindFirstRing, FirstRing: first})

	ring, hash := hashring.NewRing(state), protocol.Hash(hashring.DefaultBucket, []byte(key))
	p := ring.PartitionOf(hash)
	return example{ring, hash, p, ring.Owners(p, replicas), ring.Fallbacks(p, replicas)}
}

// polar returns the point at a position on the ring, measured in partitions clockwise from the top.
func polar(position float64, radius int) (x, y int) {
	sin, cos := math.Sincos(2 * math.Pi * position / partitions)
	return 245 + int(math.Round(sin*float64(radius))), 275 - int(math.Round(cos*float64(radius)))
}

// sector draws the part of partition p between two radii.
func (s *svg) sector(p float64, inner, outer int, fill, stroke string) {
	at := func(position float64, radius int) string { return fmt.Sprint(polar(position, radius)) }
	s.add(`<path d="M%sA%d %d 0 0 1 %sL%sA%d %d 0 0 0 %sz" fill="%s" stroke="%s" stroke-width="2.5"/>`,
		at(p, outer), outer, outer, at(p+1, outer), at(p+1, inner), inner, inner, at(p, inner), fill, stroke)
}

func (e example) drawRing() string {
	const outer, band = 195, 34
	const inner = outer - replicas*band
	s := newSVG(880, 510, fmt.Sprintf("A ring of %d partitions on %d nodes, with %d replicas", partitions, len(colours), replicas))
	for p, part := range e.ring.Partitions {
		x, y := polar(float64(p)+0.5, outer+18)
		s.text(x, y+5, grey, centred, fmt.Sprintf("p%d", p))
		for i, sid := range part.Replicas {
			s.sector(float64(p), outer-(i+1)*band, outer-i*band, colour(sid), paper)
			x, y := polar(float64(p)+0.5, outer-i*band-band/2)
			s.text(x, y+5, ink, centred, name(sid))
		}
	}
	s.sector(float64(e.partition), inner, outer, "none", ink)
	cx, cy := polar(0, 0)
	x, y := polar(float64(e.hash)/(1<<64)*partitions, inner)
	s.line(cx, cy, x, y, ink, "")
	s.add(`<circle cx="%d" cy="%d" r="5" fill="%s"/>`, x, y, ink)
	s.note(cx, cy-14, 70, panel, key)

	const left = 510
	step := func(y int, heading string, stores []hashring.SID, lines ...string) {
		s.text(left, y, ink, bold, heading)
		s.text(left, y+20, ink, "", lines...)
		for i, sid := range stores {
			s.note(left+22+52*i, y+14+18*len(lines), 44, colour(sid), name(sid))
		}
	}
	step(90, "1. Bucket and key determine the hash", nil, fmt.Sprintf("Hash(%q, %q) = %016x", hashring.DefaultBucket, key, e.hash))
	step(155, "2. The hash determines the partition",
		nil, "Partitions are equal arcs, clockwise from the top.", fmt.Sprintf("This hash lies in p%d.", e.partition))
	step(240, "3. The ring state lists its owners",
		e.owners, "Each replica list is drawn from the outside in.", "Only the Raft group changes these lists.")
	step(360, "4. The next nodes clockwise are fallbacks",
		e.fallbacks, "They keep hints for owners that are down.", "Owners and fallbacks form the preference list.")
	return s.finish()
}

// drawRequestPath draws the steps of a PUT. The nodes and the quorum come from the ring; the steps
// are written by hand, so update them together with docs/ARCHITECTURE.md.
func (e example) drawRequestPath() string {
	const client, receiver, coordinator, owner, down, fallback = 70, 220, 390, 560, 680, 800
	const lifeline = "#c4cbd3"
	_, w := e.ring.Quorum(e.partition, replicas)
	s := newSVG(880, 620, fmt.Sprintf("A PUT to an eventual bucket (n=%d, w=%d) while one owner is down", replicas, w))
	lane := func(x int, colour, style string, label ...string) {
		s.line(x, 90, x, 600, lifeline, style)
		s.note(x, 50, 108, colour, label...)
	}
	lane(client, panel, "", "client", "any port")
	lane(receiver, colour(e.fallbacks[1]), "", name(e.fallbacks[1]), "not an owner")
	lane(coordinator, colour(e.owners[0]), "", name(e.owners[0]), "owner")
	lane(owner, colour(e.owners[1]), "", name(e.owners[1]), "owner")
	lane(down, colour(e.owners[2]), dashed, name(e.owners[2]), "owner, down")
	lane(fallback, colour(e.fallbacks[0]), "", name(e.fallbacks[0]), "fallback")

	s.arrow(client, receiver, 125, "", "PUT "+key)
	s.note(receiver, 137, 230, panel, "port: parse; gate: validate, admit", fmt.Sprintf("shard: look up the owners of p%d", e.partition))
	s.arrow(receiver, coordinator, 210, "", "forward")
	s.note(coordinator, 222, 230, panel, "shard: assign a dot, merge,", "stage the record in a batch")
	s.arrow(coordinator, owner, 295, "", "replicate")
	s.arrow(coordinator, fallback, 325, "", "replicate, for "+name(e.owners[2]))
	s.note(coordinator, 338, 124, panel, "committer:", "sync the record")
	s.note(owner, 338, 124, panel, "committer:", "sync the record")
	s.note(fallback, 338, 124, panel, "committer:", "sync a hint")
	s.arrow(owner, coordinator, 411, dashed, "ack")
	s.note(coordinator, 424, 230, panel, fmt.Sprintf("shard: %d stores have synced,", w), "so acknowledge the write")
	s.arrow(coordinator, receiver, 497, dashed, "result")
	s.arrow(receiver, client, 512, dashed, "context, receipt")
	s.arrow(fallback, coordinator, 527, dashed, "ack (not waited for)")
	s.text(down+12, 560, grey, "", "once "+name(e.owners[2])+" is up:")
	s.arrow(fallback, down, 585, "", "deliver hint")
	return s.finish()
}
