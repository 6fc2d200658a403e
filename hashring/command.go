package hashring

import (
	"time"

	"github.com/quoratedb/quorate/internal/access"
)

// Limits of the ring state. It must stay small, because every node holds it in memory and every Raft
// snapshot contains it.
const (
	// MaxPartitions limits partitions. Each takes 100 to 250 bytes of state and runs its own exchanges.
	MaxPartitions = 4096
	// MaxStores includes retired stores. Their boot counts are kept forever, so that an old disk cannot
	// rejoin.
	MaxStores = 1024
	// MaxCapacity is 100 times the default capacity of a store, in hundredths.
	MaxCapacity = 100 * usualCapacity
	// MaxBuckets is small because buckets select a mode and defaults; they are not meant to separate
	// tenants.
	MaxBuckets = 1024
	// MaxReplicas limits the length of a replica list. More copies would add round trips and no benefit.
	MaxReplicas = 15
	// MaxName limits bucket names (API.md), in bytes. It also limits node and zone names, which must fit
	// the gossip metadata.
	MaxName = 63
	// MaxPlaces limits a batch so that it always fits MaxCommandBytes.
	MaxPlaces = 512
	// MaxClockBytes limits one partition's encoded purge clock to about 1,400 actors. MaxPurgeBytes limits
	// all clocks together, divided equally among partitions, because every copy of the state contains
	// them. A round that exceeds the limit is refused: tombstones remain, and no data is lost.
	MaxClockBytes = 16 << 10
	MaxPurgeBytes = 3 << 20
	// MaxAddress fits a DNS name of 253 bytes and a port.
	MaxAddress = 260
	// DefaultBucket exists from the start.
	DefaultBucket = "default"
)

// CommandKind says which field of a Command is set.
type CommandKind string

// Command kinds. The values are stored in the Raft log.
const (
	KindInit          CommandKind = "init"
	KindRegister      CommandKind = "register"
	KindFirstRing     CommandKind = "first_ring"
	KindCreateBucket  CommandKind = "create_bucket"
	KindUpdateBucket  CommandKind = "update_bucket"
	KindDeleteBucket  CommandKind = "delete_bucket"
	KindSetStoreState CommandKind = "set_store_state"
	KindSetFeature    CommandKind = "set_feature"
	KindReplaceStore  CommandKind = "replace_store"
	KindGrow          CommandKind = "grow"
	KindFilled        CommandKind = "filled"
	KindPurge         CommandKind = "purge"
	KindStrong        CommandKind = "strong"
	KindForce         CommandKind = "force"
	KindPlaces        CommandKind = "places"
	KindSetReplicas   CommandKind = "set_replicas"
	KindRebalance     CommandKind = "rebalance"
	KindSetHomeZone   CommandKind = "set_home_zone"
	KindSilence       CommandKind = "silence"
	KindCreateToken   CommandKind = "create_token"
	KindRevokeToken   CommandKind = "revoke_token"
	KindRequireTrust  CommandKind = "require_trust"
)

// Command is one change to the ring state. Besides Seed, only the field that Kind names is set.
type Command struct {
	Kind          CommandKind    `json:"kind"`
	Seed          Seed           `json:"seed,omitzero"`
	Init          *Init          `json:"init,omitempty"`
	Register      *Register      `json:"register,omitempty"`
	FirstRing     *FirstRing     `json:"first_ring,omitempty"`
	CreateBucket  *Bucket        `json:"create_bucket,omitempty"` // ID must be zero; defaults: all replicas, eventual, siblings
	UpdateBucket  *UpdateBucket  `json:"update_bucket,omitempty"`
	DeleteBucket  *DeleteBucket  `json:"delete_bucket,omitempty"`
	SetStoreState *SetStoreState `json:"set_store_state,omitempty"`
	SetFeature    *SetFeature    `json:"set_feature,omitempty"`
	ReplaceStore  *ReplaceStore  `json:"replace_store,omitempty"`
	Grow          *Grow          `json:"grow,omitempty"`
	Filled        *FilledPlaces  `json:"filled,omitempty"`
	Purge         *PurgeRounds   `json:"purge,omitempty"`
	Strong        *StrongChanges `json:"strong,omitempty"`
	Force         *Force         `json:"force,omitempty"`
	Places        *Places        `json:"places,omitempty"`
	SetReplicas   *SetReplicas   `json:"set_replicas,omitempty"`
	Rebalance     *Rebalance     `json:"rebalance,omitempty"`
	SetHomeZone   *SetHomeZone   `json:"set_home_zone,omitempty"`
	Silence       *Silence       `json:"silence,omitempty"`
	CreateToken   *access.Token  `json:"create_token,omitempty"`
	RevokeToken   *RevokeToken   `json:"revoke_token,omitempty"`
	RequireTrust  *RequireTrust  `json:"require_trust,omitempty"`
}

// Init creates the cluster with its id, replica count and feature level.
type Init struct {
	Cluster  ClusterID `json:"cluster"`
	Replicas int       `json:"replicas"` // 1..MaxReplicas
	Feature  uint16    `json:"feature"`
	// TrustRequired sets State.TrustRequired from the start.
	TrustRequired bool `json:"trust_required,omitempty"`
}

// Register admits a new store or records the restart of a known one (D6). Store.State is ignored: a new or
// down store becomes up, and a suspect or draining store keeps its state.
type Register struct {
	Store Store `json:"store"`
	// Expects is the registered boot count that the proposer saw. A mismatch fails with ErrStaleEpoch; 0
	// skips the check.
	Expects uint64 `json:"expects"`
	// ExpectsNonce is the registered nonce that the proposer saw and recognised from one of its own boots
	// (D6), or 0 if there is none. A mismatch always fails with ErrStaleEpoch.
	ExpectsNonce uint64 `json:"expects_nonce,omitempty"`
}

// FirstRing assigns the partitions to the given stores using Claim.
type FirstRing struct {
	Partitions int   `json:"partitions"` // 1..MaxPartitions
	Stores     []SID `json:"stores"`     // registered, distinct
}

// UpdateBucket changes the fields that are not nil.
type UpdateBucket struct {
	Name    string         `json:"name"`
	N       *int           `json:"n,omitempty"` // partitions follow one by one (V15)
	R       *int           `json:"r,omitempty"`
	W       *int           `json:"w,omitempty"`
	Sloppy  *bool          `json:"sloppy,omitempty"`
	TTL     *time.Duration `json:"ttl,omitempty"`
	Cache   *time.Duration `json:"cache,omitempty"`
	Restore *Restore       `json:"restore,omitempty"`
}

// DeleteBucket deletes a bucket. Its id is never reused.
type DeleteBucket struct {
	Name string `json:"name"`
}

// SetStoreState changes a store's state. Retired is final.
//   - Marking a store suspect or retired raises the epoch of each partition that lists it.
//   - A suspect store can only be replaced or retired (D4).
//   - The last full owner of a partition cannot be retired.
type SetStoreState struct {
	SID   SID        `json:"sid"`
	State StoreState `json:"state"`
	// Boot is the registered boot count that the proposer saw. A mismatch fails with ErrStaleEpoch. 0
	// skips the check.
	Boot uint64 `json:"boot,omitempty"`
	// Alone refuses the command while another store is being drained (State.OtherDrain).
	Alone bool `json:"alone,omitempty"`
}
