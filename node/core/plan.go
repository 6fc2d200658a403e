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

// plan is where a key lives and what its bucket wants, at one ring version.
type plan struct {
	bucket    *hashring.Bucket
	hash      uint64
	partition uint32
	owners    []hashring.SID  // of the bucket's n, who get every write; shared with the ring
	full      []hashring.SID  // those of them that count; likewise
	roles     []hashring.Role // of owners; nil when all are full
	epoch     uint64
	// The default R and W, of the ring that the plan was made by: with the owners of one
	// ring and the quorum of another a write could need no copy at all.
	read, write int
	// joint are the stores that share a place of the key; n is how many places it has.
	joint   quorum.Joint
	leaving hashring.SID // whose place is being given up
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

// leads tells whether a store may coordinate writes of the key as an owner, and answer
// for it: it is full.
func (pl *plan) leads(s hashring.SID) bool {
	return isIn(pl.full, s) || plant.Is(plant.BuildingAnswers) && pl.owns(s)
}

// isIn is slices.Contains without its generic comparison: this is on every road.
func isIn(list []hashring.SID, s hashring.SID) bool {
	for i := range list {
		if list[i] == s {
			return true
		}
	}
	return false
}

// place is what this store is to a partition for buckets with n owners; false: nothing. One
// that was away so long that another has its place is out, and keeps what it holds until it
// has handed it over.
func (c *Core) place(p uint32, n int) (hashring.Role, bool) {
	owners, roles := c.ring.Owners(p, n), c.ring.Roles(p, n)
	for i := range owners {
		if owners[i] == c.cfg.Self {
			return roles[i], true
		}
	}
	return hashring.Absent, isIn(c.ring.Partitions[p].Absent, c.cfg.Self)
}

// targetNow is the store that gets what was kept for sid: sid itself, or the store that
// took its place. False: there is none any more, so its hints go to the owners of now.
// A store that is out keeps its hints waiting: whoever takes its place gets them.
func (c *Core) targetNow(sid hashring.SID) (hashring.SID, bool) {
	now, ok := c.ring.Successor(sid)
	if !ok {
		return hashring.SID{}, false
	}
	st, ok := c.ring.Store(now)
	return now, ok && st.State != hashring.StoreRetired
}

// fallbacks are the stores that may stand in. Unreachable ones are only filtered
// when one is likely to be needed: the common write allocates nothing here.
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

// errNotFull is that there would be enough owners, and too few of them are full now:
// others are being built, or suspect. It passes.
var errNotFull = errors.New("being built or suspect")

// missingError is that the key may be at a store that is absent, and nowhere else. Who has its
// place now is no more than a stand-in for it: what it holds was written since (V14).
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

// readPolicy resolves what a read and its bucket ask for, counted over full owners.
func (c *Core) readPolicy(pl *plan, r *Request) (quorum.Policy, error) {
	return c.policy(pl, r, r.R, pl.bucket.R, pl.read)
}

// writePolicy is the same for a write.
func (c *Core) writePolicy(pl *plan, r *Request) (quorum.Policy, error) {
	return c.policy(pl, r, r.W, pl.bucket.W, pl.write)
}

// policy: asking for more than there is, is the client's mistake: quorum_impossible.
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

// impossible refuses a request whose policy cannot be had.
func (c *Core) impossible(to origin, r *Request, pl *plan, err error) {
	code := QuorumImpossible
	if errors.Is(err, errNotFull) || errors.As(err, new(missingError)) {
		code = QuorumUnavailable
	}
	c.refuse(to, r, pl.partition, code, err.Error())
}

// deadlineOf is when the client stops waiting.
func (c *Core) deadlineOf(r *Request) time.Duration {
	t := r.Timeout
	if t <= 0 {
		t = DefaultDeadline
	}
	return c.now.Mono + min(t, MaxDeadline)
}
