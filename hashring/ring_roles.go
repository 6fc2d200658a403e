package hashring

import "slices"

// Role is a store's status in a partition.
type Role uint8

const (
	// Filled owners hold the partition's data and count toward R, W, n and purge rounds.
	Filled Role = iota
	// Building owners receive every write, but their replies count toward no quorum.
	Building
	// Out owners are suspect or retired. They receive no requests; their writes wait for a successor.
	Out
	// Joining owners are taking over another owner's place, which counts only if both reply (Ring.Joint).
	Joining
	// Absent stores lost their place after a long silence. They are not owners, and must hand over their
	// data.
	Absent
)

func (r Role) String() string { return [...]string{"full", "building", "out", "joining", "absent"}[r] }

// roleTable caches the roles of one partition's replicas. Most partitions are settled: all their owners are
// full.
type roleTable struct {
	roles []Role // by position in the list
	full  []SID  // in list order
	first []int  // first[n]: how many of the first n owners are full
	// wide holds the owners and roles for each n, including the destination of a move. It is nil if no
	// place is moving.
	wide []ownership
}

type ownership struct {
	owners []SID
	roles  []Role
}

// All settled partitions share allFull and allFirst.
var (
	allFull  [MaxReplicas]Role
	allFirst = func() (first [MaxReplicas + 1]int) {
		for n := range first {
			first[n] = n
		}
		return first
	}()
)

func newRoleTable(s *State, part *Partition) roleTable {
	list := part.Replicas
	if s.settled(part) {
		return roleTable{roles: allFull[:len(list):len(list)], full: list, first: allFirst[: len(list)+1 : len(list)+1]}
	}
	st := roleTable{roles: make([]Role, len(list)), first: make([]int, 1, len(list)+1)}
	for i, sid := range list {
		switch {
		case s.FullAt(part, i):
			st.full = append(st.full, sid)
		case s.serves(sid):
			st.roles[i] = Building
		default:
			st.roles[i] = Out
		}
		st.first = append(st.first, len(st.full))
	}
	if m := part.Moving; m != nil {
		st.wide = widen(m, list, st.roles)
	}
	return st
}

// widen appends the destination of a move to the owners of each n that includes the moving place.
func widen(m *Moving, list []SID, roles []Role) []ownership {
	wide := make([]ownership, len(list)+1)
	role := Building
	if m.Joint {
		role = Joining
	}
	for n, at := 0, slices.Index(list, m.From); n < len(wide); n++ {
		wide[n] = ownership{list[:n:n], roles[:n:n]}
		if at >= 0 && at < n {
			wide[n] = ownership{append(slices.Clone(list[:n]), m.To), append(slices.Clone(roles[:n]), role)}
		}
	}
	return wide
}

// settled reports whether all owners are full and no place is moving.
func (s *State) settled(part *Partition) bool {
	if part.Moving != nil {
		return false
	}
	for i := range part.Replicas {
		if !s.FullAt(part, i) {
			return false
		}
	}
	return len(part.Replicas) <= MaxReplicas
}

// serves reports whether a store is registered and in service.
func (s *State) serves(sid SID) bool {
	i, ok := s.StoreIndex(sid)
	return ok && s.Stores[i].State.serves()
}

func (r *Ring) roleTable(p uint32) *roleTable {
	if int(p) >= len(r.roleTables) {
		return &noRoles
	}
	return &r.roleTables[p]
}

var noRoles = roleTable{first: allFirst[:1:1]}

// Filled returns the full replicas among the first n owners of p, in list order. Only they count toward R,
// W, n, the default quorum and purge rounds, and may be the source of a stream. The caller must not modify
// the result.
func (r *Ring) Filled(p uint32, n int) []SID {
	s := r.roleTable(p)
	n = s.first[max(0, min(n, len(s.first)-1))]
	return s.full[:n:n]
}

// Roles returns the role of each of Owners(p, n). The caller must not modify the result.
func (r *Ring) Roles(p uint32, n int) []Role {
	st := r.roleTable(p)
	n = max(0, min(n, len(st.roles)))
	if st.wide != nil {
		return st.wide[n].roles
	}
	return st.roles[:n:n]
}

// Role returns a store's role in p, and whether it is an owner.
func (r *Ring) Role(p uint32, sid SID) (Role, bool) {
	if int(p) >= len(r.Partitions) {
		return Out, false
	}
	all := MaxReplicas
	for i, owner := range r.Owners(p, all) {
		if owner == sid {
			return r.Roles(p, all)[i], true
		}
	}
	return Out, false
}

// Joint returns the two stores that share a place among the first n owners of p, or zeros. The place
// counts only if both reply.
func (r *Ring) Joint(p uint32, n int) (from, to SID) {
	if int(p) >= len(r.Partitions) {
		return SID{}, SID{}
	}
	part := &r.Partitions[p]
	if m := part.Moving; m != nil && m.Joint && slices.Contains(part.Replicas[:min(n, len(part.Replicas))], m.From) {
		return m.From, m.To
	}
	return SID{}, SID{}
}

// Leaving returns the store whose place among the first n of p is being removed (V12), or zero.
func (r *Ring) Leaving(p uint32, n int) SID {
	if int(p) >= len(r.Partitions) {
		return SID{}
	}
	part := &r.Partitions[p]
	if last := len(part.Replicas); part.Leaving && n >= last {
		return part.Replicas[last-1]
	}
	return SID{}
}

// Missing returns the absent stores of p that may hold the only copy of a key in b. That happens if b has
// one owner, which never received its predecessor's data (V14). The result is almost always nil. The
// caller must not modify the result.
func (r *Ring) Missing(p uint32, b *Bucket) []SID {
	if r.Width(b, p) != 1 || int(p) >= len(r.Partitions) || uint64(b.ID) > r.Partitions[p].Sole {
		return nil
	}
	return r.Partitions[p].Absent
}

// Building reports whether sid is building p or receiving a place in it, and returns the current session.
// Streams of other sessions are obsolete (E7).
func (r *Ring) Building(p uint32, sid SID) (session uint64, building bool) {
	if role, ok := r.Role(p, sid); !ok || role != Building && role != Joining {
		return 0, false
	}
	return r.Partitions[p].Session, true
}

// Owned counts the partitions that sid is building and the partitions that list it as a replica. If there is
// a strong bucket, a replica is being built until it also counts toward every strong quorum.
func (r *Ring) Owned(sid SID) (building, owned int) {
	strong := r.hasStrongBucket()
	for p := range r.Partitions {
		part := &r.Partitions[p]
		owns := slices.Contains(part.Replicas, sid)
		if owns {
			owned++
		}
		notYetMember := owns && strong && part.Strong.awaits(sid)
		if slices.Contains(part.Building, sid) || notYetMember {
			building++
		}
	}
	return building, owned
}

// Unsettled returns the store that blocks a purge round in p and its condition, such as "building" or
// "down", or "" if none does. The caller must check liveness.
func (r *Ring) Unsettled(p uint32) (sid SID, how string) {
	if int(p) >= len(r.Partitions) {
		return SID{}, "unknown"
	}
	return r.unsettled(&r.Partitions[p])
}

// Purge returns the purge state of p, which is zero before the first round. The caller must not modify its
// clock.
func (r *Ring) Purge(p uint32) Purge {
	if int(p) >= len(r.Partitions) || r.Partitions[p].Purge == nil {
		return Purge{}
	}
	return *r.Partitions[p].Purge
}

// PurgeClock returns the purge clock of p. A sibling that the clock covers and the local object lacks was
// deleted (E6).
func (r *Ring) PurgeClock(p uint32) Clock { return r.Purge(p).Clock }

// ClockLimit returns the size limit of a partition's purge clock, in bytes.
func (r *Ring) ClockLimit() int { return clockLimit(len(r.Partitions)) }

// Successor follows the chain of replacements from sid and returns the last store, which may be sid
// itself. It returns false for an unknown store.
func (r *Ring) Successor(sid SID) (SID, bool) {
	for range len(r.Stores) + 1 {
		st, ok := r.stores[sid]
		if !ok {
			return SID{}, false
		}
		if st.Successor.IsZero() {
			return sid, true
		}
		sid = st.Successor
	}
	return SID{}, false // a cycle, which State.Check rejects
}

// Quorum returns the default R and W for the first n owners of p, counted among Filled(p, n), or 0, 0 if
// none is full. W is a majority of the full owners. R is at least a majority, and large enough to overlap
// every earlier majority write despite replacements and fills. In a list of length l, at most l -
// Majority(l-1) full owners can lack such a write; the worst case is a write acknowledged by a majority of
// l-1 just before the last owner became full.
//
// Both are a plain majority if n <= 3 or all owners are full. With n=5 and two owners replaced at once, R
// is 3 of 3, because those two and one other may have acknowledged a write.
func (r *Ring) Quorum(p uint32, n int) (read, write int) {
	full, list := len(r.Filled(p, n)), min(n, len(r.roleTable(p).roles))
	if full == 0 {
		return 0, 0
	}
	write = Majority(full)
	return max(write, min(full, list-Majority(list-1)+1)), write
}
