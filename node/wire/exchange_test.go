package wire

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// genExchange draws a message of kind k with the fields that antientropy's table gives it.
func genExchange(t *rapid.T, k antientropy.Kind) *antientropy.Message {
	n64 := rapid.Uint64()
	m := &antientropy.Message{Kind: k, Exchange: n64.Draw(t, "exchange"), Step: rapid.Uint32().Draw(t, "step"), Epoch: n64.Draw(t, "epoch"),
		Generation: n64.Draw(t, "generation"), Thorough: rapid.Bool().Draw(t, "thorough")}
	if k.IsReply() || k == antientropy.MsgEnd {
		m.Reason = antientropy.Reason(rapid.IntRange(0, int(antientropy.ReasonCount)-1).Draw(t, "reason"))
	}
	switch k {
	case antientropy.MsgOpen, antientropy.MsgOpenReply, antientropy.MsgDigestsReply:
		m.Digests = genDigests(t)
	case antientropy.MsgDigests:
		m.Level, m.Nodes = uint8(rapid.IntRange(0, antientropy.LeafTier).Draw(t, "level")), genNodes(t)
	case antientropy.MsgCompare:
		m.Nodes = genNodes(t)
		m.After = genPos(t)
		m.Upto = genPos(t)
		m.Theirs = rapid.Bool().Draw(t, "theirs")
		m.Rows = genExchangeRows(t, false)
	case antientropy.MsgCompareReply:
		m.Rows, m.Upto = genExchangeRows(t, false), genPos(t)
	case antientropy.MsgLook:
		m.Rows, m.Moving = genExchangeRows(t, true), genPlaces(t)
	case antientropy.MsgLookReply:
		m.Rows = genExchangeRows(t, false)
		m.Want = genPlaces(t)
		m.Moving = genPlaces(t)
		m.Limit = rapid.Uint16().Draw(t, "limit")
	case antientropy.MsgFetch:
		m.Nodes = genNodes(t)
		m.Digests = genDigests(t)
		m.After = genPos(t)
	case antientropy.MsgFetchReply:
		m.Rows = genExchangeRows(t, false)
		m.Upto = genPos(t)
		m.Moving = genPlaces(t)
	case antientropy.MsgPush:
		m.Rows = genExchangeRows(t, false)
	}
	return m
}

func genNodes(t *rapid.T) []uint16 {
	nodes := rapid.SliceOfNDistinct(rapid.Uint16Max(antientropy.Leaves-1), 0, 20, rapid.ID).Draw(t, "nodes")
	if len(nodes) == 0 {
		return nil
	}
	slices.Sort(nodes)
	return nodes
}

func genDigests(t *rapid.T) (out []antientropy.Digest) {
	for range rapid.IntRange(0, 20).Draw(t, "digests") {
		d := antientropy.Digest{Keys: rapid.Uint32().Draw(t, "keys")}
		if d.Keys != 0 {
			d.Sum = rapid.Uint64().Draw(t, "sum")
		}
		out = append(out, d)
	}
	return out
}

func genPos(t *rapid.T) antientropy.Pos {
	return antientropy.Pos{
		Leaf:   rapid.Uint16Max(antientropy.Leaves).Draw(t, "leaf"),
		Bucket: hashring.BucketID(rapid.Uint64().Draw(t, "pos bucket")),
		Key:    bytesOf(t, "pos key", 0, 20),
	}
}

func genPlaces(t *rapid.T) []uint16 {
	return slices.Clip(append([]uint16(nil), rapid.SliceOfN(rapid.Uint16(), 0, 5).Draw(t, "places")...))
}

func genExchangeRows(t *rapid.T, clocks bool) (rows []antientropy.Row) {
	for range rapid.IntRange(0, 4).Draw(t, "exchange rows") {
		r := antientropy.Row{Bucket: hashring.BucketID(rapid.Uint64().Draw(t, "row bucket")), Key: bytesOf(t, "row key", 1, 20),
			Version: rapid.Uint64().Draw(t, "version"), Object: maybeObject(t)}
		if clocks && r.Object != nil {
			o := &version.Object{Context: r.Object.Context}
			for i := range r.Object.Siblings {
				o.Siblings = append(o.Siblings, version.Sibling{Dot: r.Object.Siblings[i].Dot})
			}
			r.Object = o
		}
		rows = append(rows, r)
	}
	return rows
}

func genRound(t *rapid.T, answer bool) *step.RoundMessage {
	n64 := rapid.Uint64()
	ask := n64.Draw(t, "ask")
	if rapid.Bool().Draw(t, "confirmation") {
		c := &antientropy.Confirmation{Ask: ask}
		if answer {
			c.Boot = n64.Draw(t, "boot")
			c.Epoch = n64.Draw(t, "epoch")
			c.Generation = n64.Draw(t, "generation")
			c.Seen = genVector(t, 0)
		}
		return &step.RoundMessage{Confirmation: c, Survey: rapid.Bool().Draw(t, "survey")}
	}
	r := &antientropy.Report{Ask: ask}
	if answer {
		r.Boot = n64.Draw(t, "boot")
		r.Epoch = n64.Draw(t, "epoch")
		r.Generation = n64.Draw(t, "generation")
		r.Cut = genVector(t, 0)
		r.Hints = n64.Draw(t, "hints")
		r.Marks = n64.Draw(t, "marks")
		r.WallMS = rapid.Int64().Draw(t, "wall")
	}
	return &step.RoundMessage{Report: r}
}

// The size estimate that antientropy uses for pacing and statistics is close to the encoded size.
func TestExchangeSize(t *testing.T) {
	var m antientropy.Message
	m.Kind = antientropy.MsgPush
	for range 100 {
		m.Rows = append(m.Rows, antientropy.Row{Bucket: 12, Key: []byte("a-key-of-usual-length"), Object: sample(100)})
	}
	got, counted := len(unsplit.appendExchange(nil, 3, &m)), int(m.Size())
	if got > counted*11/10 || got < counted*3/4 {
		t.Errorf("%d bytes, counted as %d", got, counted)
	}
}
