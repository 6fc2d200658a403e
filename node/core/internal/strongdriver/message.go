package strongdriver

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// inlineParcel is a Message with inline space for its usual contents, to save an allocation.
type inlineParcel struct {
	step.StrongParcel
	buf [2]*strong.Message
}

// sendAll sends a replica's messages, combining those with the same recipient and batch.
func (c *Driver) sendAll(p uint32, sends []strong.Send) {
	out := c.parcels[:0]
	for i := range sends {
		s := &sends[i]
		if s.To == c.Self() {
			c.receive(p, c.Self(), s.Msg)
			continue
		}

		if s.Msg.Idle && s.Gate == 0 {
			c.beat(p, s.To, s.Msg)
			continue
		}
		m := findParcel(out, s)
		if m == nil {
			parcel := &inlineParcel{StrongParcel: step.StrongParcel{Header: step.Header{To: s.To, Partition: p}}}
			m = &parcel.StrongParcel
			m.Messages = parcel.buf[:0]
			out = append(out, step.Gated{Seq: s.Gate, Out: step.Out{Message: m}})
		}
		m.Messages = append(m.Messages, s.Msg)
	}
	for i := range out {
		gate := out[i].Seq
		if plant.Is(plant.StrongGateIgnored) {
			gate = 0
		}
		c.SendAfter(gate, out[i].Out.Message)
	}
	clear(out)
	c.parcels = out[:0]
}

func findParcel(out []step.Gated, s *strong.Send) *step.StrongParcel {
	for i := range out {
		if out[i].Seq == s.Gate && out[i].Out.Message.Head().To == s.To {
			return out[i].Out.Message.(*step.StrongParcel)
		}
	}
	return nil
}

// OnParcel handles messages between replicas. They carry their own epochs, so ring versions do not matter.
func (c *Driver) OnParcel(m *step.StrongParcel) {
	for _, s := range m.Messages {
		c.receive(m.Partition, m.From, s)
	}
}

func (c *Driver) receive(p uint32, from hashring.SID, m *strong.Message) {
	if m.Kind == strong.MsgPeekReply {
		c.onPeekReply(from, m)
		return
	}
	sp := c.partitions[p]
	if sp == nil || sp.replica == nil {
		if sp != nil && !sp.broken && c.Confirmed() && m.Epoch > sp.seen.Epoch { // this store may be a member in that epoch
			c.WantNewerRing(from)
		}
		return
	}
	m = c.trimToFit(m)
	if m != nil {
		c.beginStep(sp)
		sp.replica.Receive(from, m)
	}
}

// trimToFit returns the part of m that this store has capacity for (D3). With a full overlay it accepts
// no entries or rows. Below the disk reserve it accepts only entries without values, such as deletes. The
// primary resends whatever is not acked. A snapshot gets no answer at all, so that it frees its slot at the sender.
func (c *Driver) trimToFit(m *strong.Message) *strong.Message {
	full := c.OverlayFull()
	hasRoom := !full && !c.LowSpace()
	needsRoom := len(m.Entries) > 0 || m.Kind == strong.MsgSnapshot
	if hasRoom || !needsRoom {
		return m
	}
	if m.Kind != strong.MsgAppend {
		c.Stats().Strong.NoRoom++
		return nil
	}
	n := 0
	for !full && n < len(m.Entries) && !m.Entries[n].Value.Live() {
		n++
	}
	if n == len(m.Entries) {
		return m
	}
	c.Stats().Strong.NoRoom++
	short := *m
	short.Entries = m.Entries[:n]
	return &short
}
