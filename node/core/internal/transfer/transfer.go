package transfer

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// message is a message of a stream of records.
type message = bulk.Message[[]step.Row]

// Copier runs the copies that one shard sends and receives.
type Copier struct {
	*kernel.Kernel
	stream bulk.Config[[]step.Row]

	outgoing []*outgoing // in the order in which they were asked for
	incoming []*incoming
	failures map[hashring.SID]failure // of the last stream to each store
	sent     map[uint32]uint64        // by partition, the records that the store being filled has synced
	mergedAt time.Duration            // when a batch was last merged here
}

// New returns a Copier without work.
func New(k *kernel.Kernel) *Copier {
	return &Copier{
		Kernel:   k,
		stream:   bulk.Config[[]step.Row]{Limits: k.Transfers.Limits(), Sum: sumOf},
		failures: map[hashring.SID]failure{},
		sent:     map[uint32]uint64{},
	}
}

// sumOf hashes a batch as a hash tree would, but needs no bucket's name.
func sumOf(rows []step.Row) (sum uint64) {
	for i := range rows {
		r := &rows[i]
		sum += antientropy.EntryHash(r.Bucket, protocol.Hash("", r.Key), r.Object.Hash())
	}
	return sum
}

// OnMessage handles a message of a copy, in either direction.
func (c *Copier) OnMessage(m *step.Copy) {
	if m.Body.Kind.ToSender() {
		c.onAnswer(m)
	} else {
		c.onOffer(m)
	}
}

// OnRing ends the streams of earlier stages, and forgets the positions of the copies that are over.
func (c *Copier) OnRing() {
	c.outgoing = slices.DeleteFunc(c.outgoing, func(o *outgoing) bool {
		if c.inStage(o.partition, o.epoch) {
			return false
		}
		o.stop()
		return true
	})
	c.endIncoming(func(in *incoming) bool { return !c.inStage(in.partition, in.epoch) })
	maps.DeleteFunc(c.sent, func(p uint32, _ uint64) bool { return !c.isBeingFilled(p) }) // order-free: each by itself
	c.forgetPositions()
}

// isBeingFilled reports whether p has an owner that is not full yet.
func (c *Copier) isBeingFilled(p uint32) bool {
	partition := &c.Ring().Partitions[p]
	return len(partition.Building) > 0 || partition.Moving != nil || partition.Resize.Stage == hashring.ResizeFill
}

// forgetPositions keeps a later copy from skipping records that the store has dropped meanwhile. It cannot miss its
// moment: a store gets a place again only after it has itself told the ring that it has dropped them (V10, V15).
func (c *Copier) forgetPositions() {
	if !c.Confirmed() || !c.HasPartitions() {
		return // the ring may be older than the positions
	}
	for id := c.Config().Shard; id < len(c.Ring().Partitions); id += c.Config().Shards {
		p := c.Partition(uint32(id))
		if p.CopiedTo() != "" && !c.Ring().AwaitsCopy(p.ID(), c.Self()) {
			p.SetCopiedTo("")
		}
	}
}

func (c *Copier) inStage(p uint32, epoch uint64) bool {
	return int(p) < len(c.Ring().Partitions) && c.Ring().Partitions[p].PlanEpoch() == epoch
}

// OnDown ends the streams with a store whose connection was lost.
func (c *Copier) OnDown(store hashring.SID) {
	for _, o := range c.outgoing {
		if o.to == store && o.sender != nil {
			o.fail()
		}
	}
	c.endIncoming(func(in *incoming) bool { return in.from == store })
}

// Tick probes, resends, and ends the streams whose other end is silent.
func (c *Copier) Tick() {
	c.Transfers.Receiving.Tick()
	c.endIncoming(func(in *incoming) bool { return in.receiver.Err(c.Mono()) != nil })
	for _, o := range c.outgoing {
		if o.sender != nil {
			o.drive()
		}
	}
}

func (c *Copier) send(to hashring.SID, p uint32, m *message) {
	c.Send(&step.Copy{Header: step.Header{To: to, Partition: p, ID: m.Stream}, Body: m})
}

// Pending describes the running streams, for debugging a cluster that should be idle.
func (c *Copier) Pending() (out []string) {
	for _, o := range c.outgoing {
		if o.sender != nil {
			out = append(out, fmt.Sprintf("partition %d is copied to %s", o.partition, o.to.Short()))
		}
	}
	for _, in := range c.incoming {
		out = append(out, fmt.Sprintf("partition %d is copied from %s", in.partition, in.from.Short()))
	}
	return out
}
