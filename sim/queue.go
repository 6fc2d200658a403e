package sim

import "time"

// eventKind is the type of a scheduled event.
type eventKind uint8

const (
	evWake    eventKind = iota + 1 // a shard processes its inbox
	evTimer                        // a shard's deadline
	evSynced                       // a shard's commit returns
	evArrive                       // a packet reaches its node
	evLoaded                       // a long read returns
	evDial                         // a pair tries to connect
	evSilence                      // a connection's silence timer fires
	evDown                         // a node learns that a connection is gone
	evGossip                       // a node updates its liveness view
	evLearn                        // a node may learn a ring state
	evBoot                         // a node tries to get its start confirmed
	evClient                       // the next client operation
	evAnswer                       // a reply reaches its client
	evGiveUp                       // a client stops waiting
	evFault                        // a fault begins or ends
	evDo                           // a callback
)

// event is a scheduled event for the process named by n and inc. It is dropped if that has exited.
type event struct {
	at   time.Duration
	seq  uint64
	kind eventKind
	x    uint32 // shard index, or an argument that depends on kind
	inc  uint32
	n    *node
	p    any
}

// queue is a 4-ary heap of events, ordered by time and then by insertion.
type queue struct {
	heap []event
	seq  uint64
}

func (q *queue) put(e event) {
	q.seq++
	e.seq = q.seq
	h := append(q.heap, e)
	i := len(h) - 1
	for i > 0 {
		up := (i - 1) / 4
		if !before(&e, &h[up]) {
			break
		}
		h[i] = h[up]
		i = up
	}
	h[i] = e
	q.heap = h
}

func before(a, b *event) bool { return a.at < b.at || a.at == b.at && a.seq < b.seq }

func (q *queue) take() event {
	h := q.heap
	top := h[0]
	last := h[len(h)-1]
	h[len(h)-1] = event{}
	h = h[:len(h)-1]
	if len(h) > 0 {
		i := 0
		for {
			least := -1
			for c := 4*i + 1; c <= 4*i+4 && c < len(h); c++ {
				if least < 0 || before(&h[c], &h[least]) {
					least = c
				}
			}
			if least < 0 || before(&last, &h[least]) {
				break
			}
			h[i] = h[least]
			i = least
		}
		h[i] = last
	}
	q.heap = h
	return top
}
