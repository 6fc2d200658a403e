package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Heartbeats of idle strong partitions, and the answers to them, go by pair of stores: one
// message has those of all partitions that a shard leads there, and the answers to what came
// from there. At rest a shard sends another store one message each strong.Options.CalmBeat,
// however many partitions they share. The replicas notice nothing: each sends and receives
// its own, so the rules are as they were.

// maxBeats go into one message, which stays a small one.
const maxBeats = 256

type beats struct {
	every time.Duration
	out   []*Message           // the last one for a store takes more
	to    map[hashring.SID]int // its place in out
	by    time.Duration        // when they leave; 0: there are none
}

func newBeats(o *strong.Options) beats {
	return beats{every: o.CalmBeat(), to: map[hashring.SID]int{}}
}

// beat keeps a calm message until the others leave. A heartbeat is due when it comes, and
// takes along the answers, which wait for the next time that heartbeats are.
func (c *Core) beat(p uint32, to hashring.SID, m *strong.Message) {
	b := &c.strong.beats
	i, ok := b.to[to]
	if !ok || len(b.out[i].Strong) == maxBeats {
		i = len(b.out)
		b.to[to] = i
		b.out = append(b.out, &Message{Kind: MsgBeats, To: to, Partition: p})
	}
	m.Partition = p
	b.out[i].Strong = append(b.out[i].Strong, m)
	switch {
	case m.Kind == strong.MsgAppend:
		b.by = c.now.Mono
	case b.by == 0:
		b.by = (c.now.Mono/b.every + 1) * b.every
	}
}

// sendBeats is at the end of a step.
func (c *Core) sendBeats() {
	b := &c.strong.beats
	if b.by == 0 || c.now.Mono < b.by {
		return
	}
	for _, m := range b.out {
		c.sendAfter(0, m)
	}
	clear(b.out)
	clear(b.to)
	b.out, b.by = b.out[:0], 0
}

func (c *Core) onBeats(m *Message) {
	for _, s := range m.Strong {
		if int(s.Partition)%c.cfg.Shards == c.cfg.Shard {
			c.strongReceive(s.Partition, m.From, s)
		}
	}
}
