package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// A lease (3.4, S11) lets the primary answer reads without a round trip. Each Append asks for one. A store
// that acks it grants a lease: it promises no later epoch for Options.Lease. While a majority of
// every set has granted one, no later epoch can be sealed, so nothing is committed without this primary. Without
// such a majority, a lease read is a leader read.
//
// The grantor measures with Now.Mono: if that stops during a suspend, it is only bound for longer. The primary
// measures with Now.Boot, which must not stop, and from the request rather than the reply.

// Clocks may drift apart by one part in leaseDrift, so the primary shortens each lease by that much.
// Crystals drift by 1/10,000, and a clock that is being slewed by 1/2,000.
const leaseDrift = 10

// LeaseLeast and LeaseMost bound Options.Lease. An idle partition's heartbeats, at most 375 ms apart, must
// renew the lease in time. A failover that waits out a dead primary's lease must not look stuck
// (failover.Options.Stuck).
const (
	LeaseLeast = 500 * time.Millisecond
	LeaseMost  = 2 * time.Second
)

// leastBeat keeps a lease that is too short for the distance from flooding the followers with heartbeats.
const leastBeat = 50 * time.Millisecond

// busyBeat returns the interval between heartbeats unless the partition is idle. A lease counts from its request,
// so a round trip of it is gone when it is granted. The next grant must arrive within the rest, although a
// heartbeat may come half an interval late.
func (r *Replica) busyBeat() time.Duration {
	if r.opts.Lease == 0 || r.now.RoundTrip == 0 {
		return r.opts.Heartbeat
	}
	rest := r.opts.Lease - r.opts.Lease/leaseDrift - time.Duration(r.now.RoundTrip)
	return min(r.opts.Heartbeat, max(rest/2, leastBeat))
}

// leaseBinds reports whether a lease currently forbids promising a later epoch.
func (r *Replica) leaseBinds() bool { return r.now.Mono < r.grantedUntil }

// grantLease grants the lease that an Append asks for. The maximum duration must be durable first, so that the
// store honors the lease after a restart. A primary known to be deposed gets none, or it could block its
// successor forever.
func (r *Replica) grantLease(m, ack *Message) {
	if m.Asked == 0 || r.opts.Lease == 0 || r.suspect || m.Epoch < max(r.cfg.Epoch, r.newest) {
		return
	}
	if r.hard.Lease < r.opts.Lease {
		r.hard.Lease = r.opts.Lease
		r.hardDirty = true
		r.lendSeq = r.seq
	}
	if r.lendSeq > r.synced && !plant.Is(plant.StrongLeaseUnsynced) {
		return
	}
	r.grantedUntil = max(r.grantedUntil, r.now.Mono+r.opts.Lease)
	ack.Asked, ack.Lease = m.Asked, r.opts.Lease
}

// deferredSeal is a seal that waits for a lease to expire.
type deferredSeal struct {
	from hashring.SID
	m    *Message
}

// deferSeal handles a later epoch's message while a lease is in force. The new primary resends all
// messages, but keeping its seal saves it a retry interval.
func (r *Replica) deferSeal(from hashring.SID, m *Message) {
	r.heardAt = r.now.Mono
	if m.Kind == MsgSeal && (r.deferred.m == nil || m.Epoch >= r.deferred.m.Epoch) {
		r.deferred = deferredSeal{from, m}
	}
}

// resumeSeal answers the deferred seal once the lease has expired.
func (r *Replica) resumeSeal() {
	if r.deferred.m == nil {
		return
	}
	if r.leaseBinds() {
		r.wake(r.grantedUntil)
		return
	}
	h := r.deferred
	r.deferred = deferredSeal{}
	r.Receive(h.from, h.m)
}

// onRelease ends the lease early at the primary's request.
func (r *Replica) onRelease(m *Message) {
	if m.Epoch == r.hard.Promised {
		r.grantedUntil = 0
	}
}

// assertLent checks S11.
func (r *Replica) assertLent(epoch uint64) {
	if r.leaseBinds() {
		assert.Fail("S11", "promise %d, %d has a lease for %v", epoch, r.hard.Promised, r.grantedUntil-r.now.Mono)
	}
}

// leaseAsked returns Message.Asked for an Append sent now, or 0 if no lease is wanted.
func (r *Replica) leaseAsked() time.Duration {
	if r.opts.Lease == 0 || r.handing {
		return 0
	}
	return r.leaseClock()
}

func (r *Replica) leaseClock() time.Duration {
	switch {
	case plant.Is(plant.StrongLeaseMono):
		return r.now.Mono
	case plant.Is(plant.StrongLeaseOldClock):
		return r.before.Boot
	}
	return r.now.Boot
}

// recordLease records a lease that a store has granted to this primary.
func (r *Replica) recordLease(p *peer, m *Message) {
	from := m.Asked
	if plant.Is(plant.StrongLeaseFromReceipt) {
		from = r.now.Boot
	}
	if m.Lease == 0 || m.Asked > r.now.Boot && !plant.Is(plant.StrongLeaseMono) {
		return
	}
	d := min(m.Lease, r.opts.Lease)
	if !plant.Is(plant.StrongLeaseDrift) {
		d -= d / leaseDrift
	}
	p.leased = max(p.leased, from+d)
}

// leased reports whether this primary holds a lease. A step's clock is read after all its inputs have
// arrived, so a lease that is valid by that clock was valid after the read arrived.
func (r *Replica) leased() bool {
	l := r.lead
	givenUp := r.handing && !plant.Is(plant.StrongLeaseKept)
	if r.opts.Lease == 0 || !l.active || givenUp {
		return false
	}
	now, cfg := r.leaseClock(), r.cfg
	if plant.Is(plant.StrongLeaseOneSet) {
		cfg.Sets = cfg.Sets[len(cfg.Sets)-1:]
	}
	return cfg.majority(func(s hashring.SID) bool {
		p := l.peer(s)
		granted := p != nil && p.logIntact && now < p.leased
		return s == r.self || granted
	})
}

// release gives up the lease when the primary steps down or is about to. It stops using the lease before
// the grantors hear of it. The next epoch then need not wait for the expiry.
func (r *Replica) release() {
	for _, p := range r.lead.peers {
		if p.leased == 0 {
			continue
		}
		r.send(p.sid, &Message{Kind: MsgRelease, Epoch: r.lead.epoch})
		if !plant.Is(plant.StrongLeaseKept) {
			p.leased = 0
		}
	}
}
