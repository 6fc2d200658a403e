package strong

import "github.com/quoratedb/quorate/hashring"

// pace limits what a primary sends to a store that is catching up. Each batch is paid for after it was read, and the
// next one waits until the shard's pacer has granted that payment.
//
// Only the backlog is background work. What clients write meanwhile would have reached a healthy follower unpaced, so it
// earns as many free bytes. The store therefore gains on the writes at the pacer's rate, however low that is.
type pace struct {
	token  uint64 // of the payment that is not granted yet; 0: none
	credit int    // bytes of entries that may be sent without paying
}

// earn credits a new entry to the peers that cannot take it yet.
func (r *Replica) earn(e *Entry) {
	for _, p := range r.lead.peers {
		switch {
		case r.behind(p) || p.snapshot != nil:
			p.pace.credit += e.Size()
		case r.keepsUp(p):
			p.pace.credit = 0 // or its next backlog would be free
		}
	}
}

// moment is an applied index, and the log's time there.
type moment struct {
	index  uint64
	timeMS int64
}

// precedesMost reports whether most of the rows were written after m. A snapshot that began then does not pay for them.
// Completion records and the keys of a queue are added at the end of the order, so a paced copy might never reach it.
func (m moment) precedesMost(rows []Row) bool {
	newer := 0
	for _, row := range rows {
		switch {
		case row.Done != nil && row.Done.ID.StampMS > m.timeMS:
			newer++
		case row.Done == nil && row.Value.Version.Index > m.index:
			newer++
		}
	}
	return 2*newer > len(rows)
}

// urgent reports whether writes wait for p, because the members that keep up are no majority. It is then not paced.
func (r *Replica) urgent(p *peer) bool {
	l := r.lead
	keepsUp := func(s hashring.SID) bool {
		if s == r.self {
			return true
		}
		q := l.peer(s)
		return q != nil && q.logIntact && r.keepsUp(q) && l.heardSince(s, r.now.Mono-r.opts.Silence)
	}
	return p.member && r.behind(p) && !r.cfg.majority(keepsUp)
}

func (r *Replica) mayLoadRows(p *peer) bool { return p.pace.token == 0 || r.urgent(p) }

func (r *Replica) mayLoadEntries(p *peer) bool {
	return p.pace.credit >= r.opts.AppendBytes || r.mayLoadRows(p)
}

// chargeEntries pays for the part of a batch that the peer's credit does not cover.
func (r *Replica) chargeEntries(p *peer, bytes int) {
	free := min(bytes, p.pace.credit)
	p.pace.credit -= free
	r.charge(p, Charge{Bytes: bytes - free})
}

func (r *Replica) charge(p *peer, c Charge) {
	if c.Bytes > 0 && !r.urgent(p) {
		p.pace.token = r.askPacer(c)
	}
}

// askPacer returns the token that Paid will be called with.
func (r *Replica) askPacer(c Charge) uint64 {
	c.Token = r.newID()
	r.out.Charges = append(r.out.Charges, c)
	return c.Token
}

// Paid records that the pacer has granted a Charge. Charges are granted in order.
func (r *Replica) Paid(token uint64) {
	r.paid = max(r.paid, token)
	if r.lead == nil {
		return
	}
	for _, p := range r.lead.peers {
		if p.pace.token == token {
			p.pace.token = 0
		}
	}
}
