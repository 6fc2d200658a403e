package strongdriver

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Heartbeats of idle strong partitions, and their replies, are coalesced per pair of stores. An idle shard
// sends each store one message per strong.Options.IdleBeat, however many partitions they share. Each
// replica still sends and receives its own heartbeats, so the protocol is unaffected.

// maxBeats limits the heartbeats per message, to keep it small.
const maxBeats = 256

type beats struct {
	every time.Duration
	out   []*step.Beats        // pending messages
	to    map[hashring.SID]int // index in out of each store's last message
	by    time.Duration        // when to send them; 0: none are pending
}

func newBeats(o *strong.Options) beats {
	return beats{every: o.IdleBeat(), to: map[hashring.SID]int{}}
}

// beat queues a heartbeat or a reply to one. A heartbeat flushes the queue in this step; a reply waits for
// the next heartbeat interval.
func (c *Driver) beat(p uint32, to hashring.SID, m *strong.Message) {
	b := &c.beats
	i, ok := b.to[to]
	if !ok || len(b.out[i].Messages) == maxBeats {
		i = len(b.out)
		b.to[to] = i
		b.out = append(b.out, &step.Beats{Header: step.Header{To: to, Partition: p}})
	}
	m.Partition = p
	b.out[i].Messages = append(b.out[i].Messages, m)
	switch {
	case m.Kind == strong.MsgAppend:
		b.by = c.Mono()
	case b.by == 0:
		b.by = (c.Mono()/b.every + 1) * b.every
	}
}

// SendBeats sends the queued heartbeats if they are due.
func (c *Driver) SendBeats() {
	b := &c.beats
	if b.by == 0 || c.Mono() < b.by {
		return
	}
	for _, m := range b.out {
		for _, s := range m.Messages {
			if s.WallMS != 0 { // or the log's time would lag by the wait, and keys would expire late
				s.WallMS = c.Now().WallMS
			}
		}
		c.SendAfter(0, m)
	}
	clear(b.out)
	clear(b.to)
	b.out = b.out[:0]
	b.by = 0
}

// OnBeats passes those of a store's heartbeats to their replicas whose partitions belong to this shard.
func (c *Driver) OnBeats(m *step.Beats) {
	for _, s := range m.Messages {
		if int(s.Partition)%c.Config().Shards == c.Config().Shard {
			c.receive(s.Partition, m.From, s)
		}
	}
}
