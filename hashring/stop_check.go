package hashring

import "slices"

// StopCheck says what would be without a quorum if some stores stopped now.
type StopCheck struct {
	// Eventual are partitions in which fewer full owners would answer than a strict read or
	// write of some eventual bucket asks for by default.
	Eventual []uint32 `json:"eventual,omitempty"`
	// Strong are partitions whose strong buckets would not be served.
	Strong []uint32 `json:"strong,omitempty"`
	// Already are those of either that have no quorum now: it is not these stores' stop that
	// takes it from them, but stopping does not help.
	Already []uint32 `json:"already,omitempty"`
}

// Safe tells whether every partition would keep its quorum.
func (c *StopCheck) Safe() bool { return len(c.Eventual)+len(c.Strong) == 0 }

// StopCheck looks at every partition, whoever of the given stores is in it. Buckets with n=1
// are left out where lists are longer: their one copy is gone with any stop, and no order of
// restarts spares them.
func (r *Ring) StopCheck(alive func(SID) bool, stop []SID) StopCheck {
	var out StopCheck
	now := func(sid SID) bool { return alive(sid) && r.serves(sid) }
	then := func(sid SID) bool { return now(sid) && !slices.Contains(stop, sid) }
	widths, strong := r.widths(), r.hasStrongBucket()
	for p := range r.Partitions {
		eventual := !r.meets(uint32(p), widths, then)
		ordered := strong && !r.Partitions[p].Strong.meets(then)
		if eventual {
			out.Eventual = append(out.Eventual, uint32(p))
		}
		if ordered {
			out.Strong = append(out.Strong, uint32(p))
		}
		if eventual && !r.meets(uint32(p), widths, now) || ordered && !r.Partitions[p].Strong.meets(now) {
			out.Already = append(out.Already, uint32(p))
		}
	}
	return out
}

// meets tells whether the first n full owners of p that answer are a quorum, for each n that
// a bucket has and for the whole list.
func (r *Ring) meets(p uint32, widths uint32, answers func(SID) bool) bool {
	list := len(r.Partitions[p].Replicas)
	for n := 1; n <= list; n++ {
		if n < list && (n == 1 || !r.Partitions[p].hasWidth(widths, n)) {
			continue
		}
		have, staying := 0, 0
		from, to := r.Joint(p, n)
		leaving := r.Leaving(p, n)
		if part := &r.Partitions[p]; part.Resize == (Resize{n, ResizeLeave}) {
			leaving = part.ResizeStore()
		}
		for _, sid := range r.Full(p, n) {
			if answers(sid) && (sid != from || answers(to)) { // a joint place answers with both
				have++
				if sid != leaving {
					staying++
				}
			}
		}
		read, write := r.Quorum(p, n)
		if have == 0 || have < max(read, write) || !leaving.IsZero() && staying < min(write, Majority(n-1)) { // V12
			return false
		}
	}
	return true
}

// meets tells whether a majority of each set answers.
func (c *StrongConfig) meets(answers func(SID) bool) bool {
	if c == nil {
		return false
	}
	for _, set := range c.Sets {
		have := 0
		for _, sid := range set {
			if answers(sid) {
				have++
			}
		}
		if have < Majority(len(set)) {
			return false
		}
	}
	return true
}
