package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum"
)

// plan holds a key's placement and quorums at one ring version.
type plan struct {
	bucket    *hashring.Bucket
	hash      uint64
	partition uint32
	owners    []hashring.SID  // they receive every write; shared with the ring
	full      []hashring.SID  // the owners that count for quorums; shared with the ring
	roles     []hashring.Role // parallel to owners; nil when all are full
	epoch     uint64
	// The default R and W. They must come from the same ring as the owners, or a write could end up
	// needing no copy at all.
	read, write int
	// joint holds the two stores that share a moving place; n is the key's number of places.
	joint   quorum.Joint
	leaving hashring.SID // the store that is giving up its place
	n       int
	missing []hashring.SID // absent stores, one of which may have the only copy
}

func (c *Core) plan(bucket *hashring.Bucket, key []byte) plan {
	pl := plan{bucket: bucket, hash: hashring.Hash(bucket.Name, key)}
	pl.partition = c.ring.PartitionOf(pl.hash)
	pl.n = c.ring.N(bucket, pl.partition)
	n := c.ring.Counted(bucket, pl.partition)
	pl.owners, pl.full = c.ring.Owners(pl.partition, pl.n), c.ring.Full(pl.partition, n)
	if len(pl.full) < len(pl.owners) {
		pl.roles = c.ring.RolesIn(bucket, pl.partition)
		pl.joint.From, pl.joint.To = c.ring.Joint(pl.partition, n)
	}
	pl.read, pl.write = c.ring.Quorum(pl.partition, n)
	pl.leaving = c.ring.LeavingIn(bucket, pl.partition)
	pl.missing = c.ring.Missing(pl.partition, bucket)
	pl.epoch = c.ring.Partitions[pl.partition].PlanEpoch()
	return pl
}

func (pl *plan) owns(s hashring.SID) bool { return isIn(pl.owners, s) }

// leads reports whether s is a full owner, and so may coordinate writes and answer reads.
func (pl *plan) leads(s hashring.SID) bool {
	return isIn(pl.full, s) || plant.Is(plant.BuildingAnswers) && pl.owns(s)
}

// isIn is slices.Contains without the generic comparison, for the hot path.
func isIn(list []hashring.SID, s hashring.SID) bool {
	for i := range list {
		if list[i] == s {
			return true
		}
	}
	return false
}

// place returns this store's role in p for buckets with n owners, or false if it has none. A store whose
// place was reassigned while it was down is Absent, and keeps its data until it has handed it over.
func (c *Core) place(p uint32, n int) (hashring.Role, bool) {
	owners, roles := c.ring.Owners(p, n), c.ring.Roles(p, n)
	for i := range owners {
		if owners[i] == c.cfg.Self {
			return roles[i], true
		}
	}
	return hashring.Absent, isIn(c.ring.Partitions[p].Absent, c.cfg.Self)
}

// targetNow returns the store that receives the hints for sid: sid itself or its successor. If there is
// none, it returns false and the hints go to the current owners. Hints for a suspect store wait for its
// replacement.
func (c *Core) targetNow(sid hashring.SID) (hashring.SID, bool) {
	now, ok := c.ring.Successor(sid)
	if !ok {
		return hashring.SID{}, false
	}
	st, ok := c.ring.Store(now)
	return now, ok && st.State != hashring.StoreRetired
}

// fallbacks returns the stores that may hold hints for the key. It filters out unreachable ones only when
// a fallback is likely to be needed, so the common write does not allocate.
func (c *Core) fallbacks(pl *plan, patient bool) []hashring.SID {
	all := c.standIns.Of(pl.partition, pl.n)
	if patient || slices.ContainsFunc(pl.owners, func(o hashring.SID) bool { return !c.reachable(o) }) {
		return only(all, c.askable(patient))
	}
	return all
}

func only(all []hashring.SID, keep func(hashring.SID) bool) []hashring.SID {
	out := make([]hashring.SID, 0, len(all))
	for _, s := range all {
		if keep(s) {
			out = append(out, s)
		}
	}
	return out
}

// errNotFull means that the key has enough owners, but temporarily too few are full.
var errNotFull = errors.New("being built or suspect")

// missingError means that an absent store may have the key's only copy. Its replacement holds only later
// writes, so it counts as a fallback (V14).
type missingError string

func (e missingError) Error() string {
	return "node " + string(e) + " may have the only copy of the key, and was silent for so long that another one has its place: " +
		"this ends when it is back and has handed over what it holds, or is removed from the cluster"
}

func (c *Core) missing(pl *plan) missingError {
	var names []string
	for _, sid := range pl.missing {
		if st, ok := c.ring.Store(sid); ok {
			names = append(names, st.Node)
		}
	}
	return missingError(strings.Join(names, " or "))
}

// readPolicy resolves a read's quorum from the request and its bucket, counting full owners only.
func (c *Core) readPolicy(pl *plan, r *Request) (quorum.Policy, error) {
	return c.policy(pl, r, r.R, pl.bucket.R, pl.read)
}

// writePolicy is like readPolicy, for a write.
func (c *Core) writePolicy(pl *plan, r *Request) (quorum.Policy, error) {
	return c.policy(pl, r, r.W, pl.bucket.W, pl.write)
}

// policy resolves a quorum. Asking for more replicas than the key has is a client error.
func (c *Core) policy(pl *plan, r *Request, asked Count, byBucket, byDefault int) (quorum.Policy, error) {
	n := len(pl.full)
	p := quorum.Policy{N: n, Need: byBucket, PW: int(r.PW), Sloppy: pl.bucket.Sloppy, Joint: pl.joint, Leaving: pl.leaving}
	switch {
	case asked == All:
		p.Need = n
	case asked > 0:
		p.Need = int(asked)
	case byBucket == 0:
		p.Need = byDefault
	}
	if r.PW == All {
		p.PW = n
	}
	if r.Sloppy != Unset {
		p.Sloppy = r.Sloppy == Yes
	}
	switch most := max(p.Need, p.PW, 1); {
	case len(pl.missing) > 0 && most <= pl.n && (!p.Sloppy || p.PW > 0):
		return p, c.missing(pl)
	case most > pl.n:
		return p, fmt.Errorf("%d replicas were asked for and the key has %d", most, pl.n)
	case most > n:
		return p, fmt.Errorf("%d replicas are needed and %d of the key's %d are %w", most, pl.n-n, pl.n, errNotFull)
	}
	return p, nil
}

// impossible refuses a request whose policy cannot be met.
func (c *Core) impossible(to origin, r *Request, pl *plan, err error) {
	code := QuorumImpossible
	if errors.Is(err, errNotFull) || errors.As(err, new(missingError)) {
		code = QuorumUnavailable
	}
	c.refuse(to, r, pl.partition, code, err.Error())
}

// deadlineOf returns the time at which the client stops waiting.
func (c *Core) deadlineOf(r *Request) time.Duration {
	t := r.Timeout
	if t <= 0 {
		t = DefaultDeadline
	}
	return c.now.Mono + min(t, MaxDeadline)
}
