package eventual

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// plan holds a key's placement and quorums at one ring version.
type plan struct {
	bucket    *hashring.Bucket
	hash      uint64
	partition uint32
	owners    []hashring.SID  // they receive every write; shared with the ring
	filled    []hashring.SID  // the owners that count for quorums; shared with the ring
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

func (c *Requests) plan(bucket *hashring.Bucket, key []byte) plan {
	hash := protocol.Hash(bucket.Name, key)
	pl := c.planPartition(bucket, c.Ring().PartitionOf(hash))
	pl.hash = hash
	return pl
}

func (c *Requests) planPartition(bucket *hashring.Bucket, p uint32) plan {
	pl := plan{bucket: bucket, partition: p}
	pl.n = c.Ring().N(bucket, pl.partition)
	n := c.Ring().Counted(bucket, pl.partition)
	pl.owners = c.Ring().Owners(pl.partition, pl.n)
	pl.filled = c.Ring().Filled(pl.partition, n)
	if len(pl.filled) < len(pl.owners) {
		pl.roles = c.Ring().RolesIn(bucket, pl.partition)
		pl.joint.From, pl.joint.To = c.Ring().Joint(pl.partition, n)
	}
	pl.read, pl.write = c.Ring().Quorum(pl.partition, n)
	pl.leaving = c.Ring().LeavingIn(bucket, pl.partition)
	pl.missing = c.Ring().Missing(pl.partition, bucket)
	pl.epoch = c.Ring().Partitions[pl.partition].PlanEpoch()
	return pl
}

func (pl *plan) owns(s hashring.SID) bool { return kernel.Contains(pl.owners, s) }

// leads reports whether s is a full owner, and so may coordinate writes and answer reads.
func (pl *plan) leads(s hashring.SID) bool {
	return kernel.Contains(pl.filled, s) || plant.Is(plant.BuildingAnswers) && pl.owns(s)
}

// fallbacks returns the stores that may hold hints for the key. It filters out unreachable ones only when
// a fallback is likely to be needed, so the common write does not allocate.
func (c *Requests) fallbacks(pl *plan, patient bool) []hashring.SID {
	all := c.fallbackOrder.Of(pl.partition, pl.n)
	if patient || slices.ContainsFunc(pl.owners, func(o hashring.SID) bool { return !c.Peers.Reachable(o) }) {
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
	return "node " + string(e) + " may have the only copy of the key, and was replaced after a long silence: " +
		"the key is unavailable until that node returns and hands over its data, or is removed"
}

func (c *Requests) missing(pl *plan) missingError {
	var names []string
	for _, sid := range pl.missing {
		if st, ok := c.Ring().Store(sid); ok {
			names = append(names, st.Node)
		}
	}
	return missingError(strings.Join(names, " or "))
}

// readPolicy resolves a read's quorum from the request and its bucket, counting full owners only.
func (c *Requests) readPolicy(pl *plan, r *step.Request) (quorum.Policy, error) {
	return c.policy(pl, r, r.R, pl.bucket.R, pl.read)
}

// writePolicy is like readPolicy, for a write.
func (c *Requests) writePolicy(pl *plan, r *step.Request) (quorum.Policy, error) {
	policy, err := c.policy(pl, r, r.W, pl.bucket.W, pl.write)
	if r.W == protocol.All && !policy.Sloppy {
		policy.AllPlaces = pl.n
	}
	return policy, err
}

// policy resolves a quorum. Asking for more replicas than the key has is a client error.
func (c *Requests) policy(pl *plan, r *step.Request, asked protocol.Count, byBucket, byDefault int) (quorum.Policy, error) {
	n := len(pl.filled)
	p := quorum.Policy{N: n, Need: byBucket, PW: int(r.PW), Sloppy: pl.bucket.Sloppy, Joint: pl.joint, Leaving: pl.leaving}
	switch {
	case asked == protocol.All:
		p.Need = n
	case asked > 0:
		p.Need = int(asked)
	case byBucket == 0, needsMajority(r):
		p.Need = byDefault
	}
	if r.PW == protocol.All {
		p.PW = n
	}
	if r.Sloppy != protocol.Unset {
		p.Sloppy = r.Sloppy == protocol.Yes
	}
	most := max(p.Need, p.PW, 1)
	needsOwners := !p.Sloppy || p.PW > 0
	switch {
	case len(pl.missing) > 0 && most <= pl.n && needsOwners:
		return p, c.missing(pl)
	case most > pl.n:
		return p, fmt.Errorf("%d replicas were requested, but the key has %d", most, pl.n)
	case most > n:
		return p, fmt.Errorf("%d replicas are needed and %d of the key's %d are %w", most, pl.n-n, pl.n, errNotFull)
	}
	return p, nil
}

// impossible refuses a request whose policy cannot be met.
func (c *Requests) impossible(to kernel.Origin, r *step.Request, pl *plan, err error) {
	code := protocol.QuorumImpossible
	if errors.Is(err, errNotFull) || errors.As(err, new(missingError)) {
		code = protocol.QuorumUnavailable
	}
	c.Refuse(to, r, pl.partition, code, err.Error())
}

func contextOf(pl *plan, h version.HLC, seen version.Vector) version.Context {
	return version.Context{Bucket: uint64(pl.bucket.ID), KeyHash: pl.hash, HLC: h, Seen: seen}
}

// askable returns the predicate for the stores that a request may ask.
func (c *Requests) askable(patient bool) func(hashring.SID) bool {
	if patient {
		return c.Peers.NotGone
	}
	return c.Peers.Reachable
}

func (c *Requests) mayAsk(s hashring.SID, patient bool) bool {
	return c.Peers.Reachable(s) || patient && c.Peers.NotGone(s)
}

// patienceHelps reports whether a request without a quorum should become patient: a skipped store is not
// gone, or a store that could hold the key is late.
func (c *Requests) patienceHelps(pl *plan, failed []quorum.Failure) bool {
	for _, f := range failed {
		if f.Reason == quorum.ReasonUnreachable && c.Peers.NotGone(f.Store) {
			return true
		}
	}
	if !c.Peers.AnySuspected() {
		return false
	}
	fallbacks := c.fallbackOrder.Of(pl.partition, pl.n)
	return slices.ContainsFunc(pl.owners, c.Peers.IsLate) || slices.ContainsFunc(fallbacks, c.Peers.IsLate)
}

// needsMajority reports whether the request ignores the bucket's r and w.
func needsMajority(r *step.Request) bool { return r.Backup || r.Restore != nil }
