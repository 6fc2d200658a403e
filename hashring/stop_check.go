package hashring

import "slices"

// StopCheck lists the partitions that would have no quorum if some stores stopped now.
type StopCheck struct {
	// Eventual lists the partitions with too few reachable full owners for the default strict quorum of
	// some eventual bucket.
	Eventual []uint32 `json:"eventual,omitempty"`
	// Strong lists the partitions whose strong buckets would be unavailable.
	Strong []uint32 `json:"strong,omitempty"`
	// Already lists those partitions of Eventual and Strong that have no quorum even now.
	Already []uint32 `json:"already,omitempty"`
}

// Safe reports whether every partition would keep its quorum.
func (c *StopCheck) Safe() bool { return len(c.Eventual)+len(c.Strong) == 0 }

// StopCheck checks all partitions, including those without any of the given stores. It ignores buckets
// with n=1 in longer lists, because no restart order keeps a single copy available.
func (r *Ring) StopCheck(alive func(SID) bool, stop []SID) StopCheck {
	var out StopCheck
	now := func(sid SID) bool { return alive(sid) && r.serves(sid) }
	then := func(sid SID) bool { return now(sid) && !slices.Contains(stop, sid) }
	widths, strong := r.BucketWidths(), r.hasStrongBucket()
	for p := range r.Partitions {
		eventual := !r.meets(uint32(p), widths, then)
		ordered := strong && !r.Partitions[p].Strong.meets(then)
		if eventual {
			out.Eventual = append(out.Eventual, uint32(p))
		}
		if ordered {
			out.Strong = append(out.Strong, uint32(p))
		}
		eventualAlready := eventual && !r.meets(uint32(p), widths, now)
		strongAlready := ordered && !r.Partitions[p].Strong.meets(now)
		if eventualAlready || strongAlready {
			out.Already = append(out.Already, uint32(p))
		}
	}
	return out
}

// StopEach returns, for every store, how many partitions StopCheck would list if it alone stopped. It walks
// the partitions once, not once for each store.
func (r *Ring) StopEach(alive func(SID) bool) map[SID]int {
	up, out := map[SID]bool{}, map[SID]int{}
	for i := range r.Stores {
		sid := r.Stores[i].SID
		up[sid] = alive(sid) && r.serves(sid)
	}
	var stopped SID
	answers := func(sid SID) bool { return sid != stopped && up[sid] }
	widths, strong := r.BucketWidths(), r.hasStrongBucket()
	survives := func(p uint32, without SID) bool {
		stopped = without
		return r.meets(p, widths, answers) && (!strong || r.Partitions[p].Strong.meets(answers))
	}
	already := 0
	for p := range uint32(len(r.Partitions)) {
		if !survives(p, SID{}) {
			already++
			continue
		}
		involved := slices.Clip(r.Owners(p, MaxReplicas))
		if strong {
			involved = append(involved, r.Partitions[p].Strong.Members()...)
		}
		for i, sid := range involved {
			if slices.Index(involved, sid) == i && !survives(p, sid) {
				out[sid]++
			}
		}
	}
	for i := range r.Stores {
		out[r.Stores[i].SID] += already
	}
	return out
}

// meets reports whether the reachable full owners of p form a quorum for every bucket's n and for the
// whole list.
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
		for _, sid := range r.Filled(p, n) {
			if answers(sid) && (sid != from || answers(to)) { // a joint place needs both stores
				have++
				if sid != leaving {
					staying++
				}
			}
		}
		read, write := r.Quorum(p, n)
		// While an owner leaves, a write must also reach a majority of those that stay (V12).
		tooFewStay := !leaving.IsZero() && staying < min(write, Majority(n-1))
		if have == 0 || have < max(read, write) || tooFewStay {
			return false
		}
	}
	return true
}

// meets reports whether a majority of each set answers.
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
