package hashring

import (
	"encoding/hex"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/internal/access"
)

// SID identifies a store, which is one data directory. It is chosen at random when the directory is
// formatted. Acknowledgements and votes are always counted by SID.
type SID [16]byte

func (s SID) String() string { return hex.EncodeToString(s[:]) }

// Short returns the first 8 hex digits, for display.
func (s SID) Short() string { return hex.EncodeToString(s[:4]) }

// IsZero reports whether s names no store.
func (s SID) IsZero() bool { return s == SID{} }

// MarshalText returns 32 hex digits.
func (s SID) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

func (s *SID) UnmarshalText(b []byte) error {
	if len(b) != 2*len(s) {
		return fmt.Errorf("a store id has 32 hex digits, not %d", len(b))
	}
	_, err := hex.Decode(s[:], b)
	return err
}

// ParseSID reads the 32 hex digits of String.
func ParseSID(text string) (s SID, err error) { return s, s.UnmarshalText([]byte(text)) }

// ClusterID is chosen at bootstrap and sent in every handshake. Zero means no cluster yet.
type ClusterID = SID

// BucketID is the ring version at which the bucket was created; never reused.
type BucketID uint64

// Mode is a bucket's consistency mode, fixed at creation.
type Mode string

const (
	Eventual Mode = "eventual"
	Strong   Mode = "strong"
)

// Conflict is how an eventual bucket merges concurrent writes, fixed at creation.
type Conflict string

const (
	Siblings Conflict = "siblings" // keep all, the client decides
	LWW      Conflict = "lww"      // keep the greatest (HLC, dot)
)

// StoreState is a store's state as committed by the Raft group. It is distinct from gossip's liveness
// view.
type StoreState string

const (
	StoreUp       StoreState = "up"
	StoreSuspect  StoreState = "suspect"
	StoreDown     StoreState = "down"
	StoreDraining StoreState = "draining"
	StoreRetired  StoreState = "retired"
)

// Store is one registered store and the node that runs on it.
type Store struct {
	SID    SID    `json:"sid"`
	Node   string `json:"node"`
	API    string `json:"api"`
	Gossip string `json:"gossip"`
	Peer   string `json:"peer"`
	Frames string `json:"frames,omitempty"` // address of the binary client protocol; empty if disabled
	Zone   string `json:"zone,omitempty"`
	Boot   uint64 `json:"boot"` // highest registered boot count (D6)
	// Nonce is a random number chosen at that boot. A copy of the directory can reach the same boot count,
	// but not the same nonce. 0 means none.
	Nonce uint64     `json:"nonce,omitempty"`
	State StoreState `json:"state"`
	// FeatureMax is the highest feature level that the store's binary supports. State.Feature never
	// exceeds that of any unretired store.
	FeatureMax uint16 `json:"feature_max"`
	// Successor is the store that took this one's place (ReplaceStore); only a
	// retired store has one. Hints for this store go there.
	Successor SID `json:"successor,omitzero"`
	// Capacity is the store's share of the data as a percentage of the default share, at most MaxCapacity;
	// 0 means 100.
	Capacity uint32 `json:"capacity,omitempty"`
	// SilentMS is the cluster time (E8), in Unix ms, at which the store fell silent, or 0 if it has
	// responded recently.
	SilentMS int64 `json:"silent_ms,omitempty"`
}

// Partition is one equal arc of the ring.
type Partition struct {
	Epoch    uint64 `json:"epoch"`
	Primary  SID    `json:"primary"`  // the strong primary; zero while Strong is nil
	Replicas []SID  `json:"replicas"` // ordered, distinct stores
	// Building lists the replicas that do not hold the partition's data yet, in list order. They receive
	// every write but count toward no quorum.
	Building []SID `json:"building,omitempty"`
	// Session is the ring version at which the current stage began, or 0 if no store is building, moving
	// or leaving. Streams between the stores carry it (E7).
	Session uint64 `json:"session,omitempty"`
	// Purge is the result of purge rounds, or nil before the first one.
	Purge *Purge `json:"purge,omitempty"`
	// Placed is the epoch at which the replicas or their roles last changed. Requests to eventual buckets
	// carry it. It is 0, meaning Epoch, until the first such change.
	Placed uint64 `json:"placed,omitempty"`
	// Strong is the configuration for strong buckets, or nil until one is created.
	Strong *StrongConfig `json:"strong,omitempty"`
	// Loss is the ring version at which an operator last gave up the last full owner (Force), or 0.
	// Acknowledged writes may be lost, and deleted keys may reappear. It is never reset.
	Loss uint64 `json:"loss,omitempty"`
	// Moving is the move in progress, or nil (PROTOCOLS.md, 2.2).
	Moving *Moving `json:"moving,omitempty"`
	// Leaving means that the last place of the list is being removed (V12). It still counts, but a write
	// also needs a majority of the others.
	Leaving bool `json:"leaving,omitempty"`
	// Absent lists the stores that lost their place after a long silence, or were receiving a place when
	// the last full owner was lost (V7). They may hold the only copy of an acknowledged write, so purge
	// rounds wait until each has handed over its data or is retired. Sorted by SID.
	Absent []SID `json:"absent,omitempty"`
	// Sole is the ring version at which a store in Absent last lost the first place, or 0. That store may
	// have the only copy of earlier writes to buckets with n=1.
	Sole uint64 `json:"sole,omitempty"`
	// Left lists the stores that had or were receiving a place and have not yet dropped the partition's
	// data. They cannot get a place until they do, because they may hold data that has since been purged.
	// Sorted by SID.
	Left []SID `json:"left,omitempty"`
	// Resize is zero unless a bucket's n is being changed (V15).
	Resize Resize `json:"resize,omitzero"`
}

// Moving describes a move in progress. From is in the replica list; To is not yet. States share it, so it
// must not be modified.
type Moving struct {
	From SID `json:"from"`
	To   SID `json:"to"`
	// Joint means that the place counts only if both stores reply. Until then, To receives every write but
	// does not count.
	Joint bool `json:"joint,omitempty"`
}

// StrongConfig is a partition's configuration for strong buckets (PROTOCOLS.md, 3.1). Its primary is
// Partition.Primary. States share it, so it must not be modified.
type StrongConfig struct {
	// Epoch is the partition's epoch as of the last change of this configuration
	// (T1 to T5). Epochs of strong mode strictly grow, with gaps (S1).
	Epoch uint64 `json:"epoch"`
	// Incarnation is the first number of the versions written in Epoch, unless their bucket's is higher (S16).
	Incarnation uint64 `json:"incarnation"`
	// Boot is the primary's registered boot count when Epoch began. No later start of the store leads Epoch: a
	// copy of its directory could start once more, and issue the same versions again.
	Boot       uint64  `json:"boot,omitempty"`
	Recoveries uint64  `json:"recoveries,omitempty"` // how often a recovery (T5) has replaced the sets
	Sets       [][]SID `json:"sets"`                 // [V], or joint [V, V']; ordered, distinct stores
	Activated  bool    `json:"activated"`            // the primary of Epoch has committed its barrier
	// Learners receive the log but count toward no quorum. Sorted by SID.
	Learners []SID `json:"learners,omitempty"`
	// PossibleLoss means that an operator has forced a recovery (T5). It is never reset.
	PossibleLoss bool `json:"possible_loss,omitempty"`
	// Lost lists the stores that a recovery excluded, sorted by SID. They may hold committed entries that
	// the recovery discarded, so they must be wiped and get a new id before they rejoin this partition.
	Lost []SID `json:"lost,omitempty"`
}

// PlanEpoch returns the epoch that requests to eventual buckets carry.
func (p *Partition) PlanEpoch() uint64 {
	if p.Placed != 0 {
		return p.Placed
	}
	return p.Epoch
}

// Purge is the partition state that purge rounds advance (PROTOCOLS.md, 2.1). Every owner has seen all
// writes that Clock covers, so a covered sibling that arrives late is always rejected (E6). States share
// it, so it must not be modified.
type Purge struct {
	Generation uint64 `json:"generation"` // rounds committed
	Clock      Clock  `json:"clock"`
	TimeMS     int64  `json:"time_ms"` // unix ms: objects that expired before it are tombstones (E8)
}

// Bucket is a named set of keys with one mode and its defaults.
type Bucket struct {
	ID       BucketID      `json:"id"`
	Name     string        `json:"name"`
	Mode     Mode          `json:"mode"`
	Conflict Conflict      `json:"conflict"` // empty in strong buckets
	N        int           `json:"n"`        // owners per key: at most State.Replicas, and exactly that in strong buckets
	R        int           `json:"r"`        // 0 means a majority of the current owners
	W        int           `json:"w"`        // 0 means a majority of the current owners
	Sloppy   bool          `json:"sloppy"`   // fallbacks may count
	TTL      time.Duration `json:"ttl"`      // 0 means no expiry
	// Cache is the age up to which R=1 reads of a hot key may be answered from memory (H3): whole milliseconds,
	// at most MaxCache. 0 means never.
	Cache time.Duration `json:"cache,omitempty"`
	// Tags makes the part of a key in braces select its partition (A1). Strong buckets only, and fixed at
	// creation.
	Tags bool `json:"tags,omitempty"`
	// Incarnation is the least first number of a strong bucket's new versions (S16). Apply issues it when the bucket
	// is created, and when a restore begins.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Restore is zero unless a backup was restored into the bucket.
	Restore Restore `json:"restore,omitzero"`
}

// Restore describes the newest restore into a bucket.
type Restore struct {
	Source string `json:"source"` // the backup and its bucket, at most MaxRestoreSource bytes
	// Incarnation identifies the restore, and never decreases. It is in microseconds: a strong bucket's own
	// incarnation is more than a thousand times as high (R5).
	Incarnation uint64 `json:"incarnation"`
	Merge       bool   `json:"merge,omitempty"` // deleted keys are restored too
	Left        uint32 `json:"left"`            // partitions of the backup that are not restored yet
	// Reached has, for the first few of those, how many of their records are restored already.
	Reached [4]uint64 `json:"reached,omitzero"`
}

// Runs reports whether r is the restore with this incarnation, and has not finished.
func (r *Restore) Runs(incarnation uint64) bool { return r.Incarnation == incarnation && r.Left > 0 }

// Limits of a Restore. JSON numbers above MaxIncarnation lose precision in many languages.
const (
	MaxRestoreSource = 128
	MaxIncarnation   = 1 << 53
)

// MaxCache is the greatest Bucket.Cache.
const MaxCache = time.Minute

// State is the Raft group's only data. Treat it as immutable.
type State struct {
	Version    uint64            `json:"version"` // grows with every change
	Cluster    ClusterID         `json:"cluster"`
	Feature    uint16            `json:"feature"`         // nodes emit no format newer than this level
	Replicas   int               `json:"replicas"`        // length of a replica list, if there are enough stores
	Fewer      int               `json:"fewer,omitempty"` // the target of a pending decrease of Replicas, or 0
	Stores     []Store           `json:"stores"`          // sorted by SID
	Partitions []Partition       `json:"partitions"`      // empty until the first ring
	Buckets    map[string]Bucket `json:"buckets"`
	// Group is the ring version at which the Raft group was last recovered (Refounded), or 0 for the
	// original group. Votes and logs of former groups are invalid.
	Group uint64 `json:"group,omitempty"`
	// RecoveredFrom is the ring version from which the first such recovery started; versions between it
	// and Group may be lost. It is 0 if there was no recovery.
	RecoveredFrom uint64 `json:"recovered_from,omitempty"`
	// TrustRequired means that nodes refuse plain connections (X3).
	TrustRequired bool `json:"trust_required,omitempty"`
	// Paused means that an operator has stopped new moves from starting.
	Paused bool `json:"paused,omitempty"`
	// Accepted means that an operator has approved a rebalance that would not start automatically. It is
	// cleared when the ring is balanced or a store joins.
	Accepted bool `json:"accepted,omitempty"`
	// HomeZone is the zone that should have the primaries (Z4), or "" if they are spread over all stores.
	HomeZone string `json:"home_zone,omitempty"`
	// Resizing is the bucket whose n is being changed (V15); 0: none.
	Resizing BucketID `json:"resizing,omitempty"`
	// Incarnation is the newest one that an epoch or a bucket has been given (S16), or 0.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// FormerStarts has the nonces that later starts have replaced in Stores, oldest first, at most MaxFormerStarts.
	FormerStarts []uint64 `json:"former_starts,omitempty"`
	// Tokens say what clients may do. Sorted by name.
	Tokens []access.Token `json:"tokens,omitempty"`
}
