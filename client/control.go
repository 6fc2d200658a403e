package client

import (
	"context"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const ringPath = "/v1/cluster/ring"

// Ring fetches the ring from a node. If it is newer than the cached one, the client routes by it.
func (c *Client) Ring(ctx context.Context) (*Ring, error) {
	r, err := fetchBody[Ring](ctx, c, read(ringPath))
	if err != nil {
		return nil, err
	}
	if !c.cfg.NoOwnerRouting {
		c.install(r, false)
	}
	return r, nil
}

// ClusterStatus summarizes the cluster's health as one node sees it. Admin.Status returns the whole document.
type ClusterStatus struct {
	Cluster     string `json:"cluster"`
	RingVersion uint64 `json:"ring_version"`
	RaftLeader  string `json:"raft_leader"` // "" if unknown
	Voters      int    `json:"voters"`
	Nodes       []struct {
		Name       string `json:"name"`
		SID        string `json:"sid"`
		State      string `json:"state"`      // up, building, starting, refused, suspect, draining, down or stopped
		Alive      bool   `json:"alive"`      // according to gossip
		DownSince  string `json:"down_since"` // RFC 3339; "" if running or unknown
		Zone       string `json:"zone"`
		Version    string `json:"version"`
		API        string `json:"api"`
		Partitions int    `json:"partitions"`
		Keys       uint64 `json:"keys"`
		Bytes      uint64 `json:"bytes"`
		Hints      uint64 `json:"hints"`
		Note       string `json:"note"`
	} `json:"nodes"`
	Partitions struct {
		Total       int `json:"total"`
		OK          int `json:"ok"`
		Degraded    int `json:"degraded"`
		BelowQuorum int `json:"below_quorum"`
		Lost        int `json:"lost"`
	} `json:"partitions"`
	Hints struct {
		Pending uint64 `json:"pending"`
		Bytes   uint64 `json:"bytes"`
	} `json:"hints"`
	Repair struct {
		DebtKeys uint64 `json:"debt_keys"`
	} `json:"repair"`
}

// Cluster fetches the cluster status from a node.
func (c *Client) Cluster(ctx context.Context) (*ClusterStatus, error) {
	return fetchBody[ClusterStatus](ctx, c, read("/v1/cluster"))
}

// Location names the nodes responsible for a key, whether or not the key exists.
type Location struct {
	Partition uint32   `json:"partition"`
	Epoch     uint64   `json:"epoch"`
	Primary   string   `json:"primary"` // for strong buckets; "" until one is chosen
	Replicas  []string `json:"replicas"`
	Fallbacks []string `json:"fallbacks"` // in order of preference
}

// Locate returns the nodes responsible for a key.
func (b *Bucket) Locate(ctx context.Context, key string) (*Location, error) {
	doc, err := b.c.Admin().Locate(ctx, b.name, key)
	if err != nil {
		return nil, err
	}
	return &Location{
		Partition: doc.Body.Partition,
		Epoch:     doc.Body.Epoch,
		Primary:   value(doc.Body.Primary),
		Replicas:  doc.Body.Replicas,
		Fallbacks: doc.Body.Fallbacks,
	}, nil
}

// Inspection describes the copy of a key on each owner and fallback.
type Inspection = protocol.Inspection

// Inspect returns the state of a key on every replica. It repairs nothing.
func (b *Bucket) Inspect(ctx context.Context, key string) (*Inspection, error) {
	doc, err := b.c.Admin().Inspect(ctx, b.name, key)
	if err != nil {
		return nil, err
	}
	return &doc.Body, nil
}

// Ready waits until a node returns the ring or ctx ends. Calling it is optional; it is meant for a
// service's own readiness check.
func (c *Client) Ready(ctx context.Context) error {
	for wait := minBackoff; ; wait = min(2*wait, maxBackoff) {
		r, err := c.Ring(ctx)
		if err == nil && len(r.Partitions) > 0 {
			return nil
		}
		if !c.pause(ctx, jitter(wait)) {
			if err == nil {
				err = context.Cause(ctx)
			}
			return err
		}
	}
}

// BucketConfig holds a bucket's properties. Mode, Conflict and Tags cannot change after creation. In Create,
// zero values select the cluster's defaults.
type BucketConfig struct {
	Name     string
	Mode     string // "eventual" or "strong"
	Conflict string // "siblings" or "lww"
	N        int    // owners per key
	R, W     int    // 0 means a majority of the owners
	Sloppy   bool   // fallbacks count toward quorums; Create reads Strict instead
	Strict   bool   // the opposite of Sloppy; set it to create a strict bucket
	TTL      time.Duration
	Cache    time.Duration // reads of a hot key with R=1 may be answered from memory up to this age; at most a minute
	Tags     bool          // strong buckets only: the part of a key in braces places it; see Bucket.Atomic
	Resizing int           // partitions still converting to N; Create ignores it
}

// BucketChange lists the properties for Buckets.Update to change. Nil fields stay unchanged.
type BucketChange struct {
	N      *int // eventual buckets only; data moves in the background, see BucketConfig.Resizing
	R, W   *int
	Sloppy *bool
	TTL    *time.Duration
	Cache  *time.Duration
}

func bucketConfig(b *protocol.Bucket) *BucketConfig {
	return &BucketConfig{
		Name:     b.Name,
		Mode:     b.Mode,
		Conflict: b.Conflict,
		N:        b.N,
		R:        b.R,
		W:        b.W,
		Sloppy:   b.Sloppy,
		Strict:   !b.Sloppy,
		TTL:      msDuration(b.TTLMS),
		Cache:    msDuration(b.CacheMS),
		Tags:     b.Tags,
		Resizing: b.Resizing,
	}
}

func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// unlessZero returns an optional member of a document, which is absent for the zero value.
func unlessZero[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

// Buckets creates, lists, updates and deletes buckets, for applications. Admin does the same with the API's documents.
type Buckets struct{ c *Client }

// Buckets returns the bucket management API.
func (c *Client) Buckets() *Buckets { return &Buckets{c} }

const bucketsPath = "/v1/buckets"

func bucketPath(name string) string { return bucketsPath + "/" + escape(name) }

// Create creates a bucket and returns its properties. If the bucket exists, Create succeeds if the
// properties match and fails with ErrConflict otherwise.
func (b *Buckets) Create(ctx context.Context, cfg BucketConfig) (*BucketConfig, error) {
	settings := protocol.BucketSettings{
		Name:     unlessZero(cfg.Name),
		Mode:     unlessZero(cfg.Mode),
		Conflict: unlessZero(cfg.Conflict),
		N:        unlessZero(cfg.N),
		R:        unlessZero(cfg.R),
		W:        unlessZero(cfg.W),
		TTLMS:    unlessZero(ttlMS(cfg.TTL)),
		CacheMS:  unlessZero(cfg.Cache.Milliseconds()),
		Tags:     unlessZero(cfg.Tags),
	}
	if cfg.Strict {
		settings.Sloppy = new(bool)
	}
	return b.config(ctx, change(http.MethodPost, bucketsPath, settings).in(cfg.Name).sentOnce())
}

// Update changes a bucket and returns its new properties.
func (b *Buckets) Update(ctx context.Context, name string, ch BucketChange) (*BucketConfig, error) {
	settings := protocol.BucketSettings{N: ch.N, R: ch.R, W: ch.W, Sloppy: ch.Sloppy}
	if ch.TTL != nil {
		settings.TTLMS = new(ttlMS(*ch.TTL))
	}
	if ch.Cache != nil {
		settings.CacheMS = new(ch.Cache.Milliseconds())
	}
	return b.config(ctx, change(http.MethodPatch, bucketPath(name), settings).in(name).sentOnce())
}

// Get returns a bucket's properties.
func (b *Buckets) Get(ctx context.Context, name string) (*BucketConfig, error) {
	return b.config(ctx, read(bucketPath(name)).in(name))
}

// config runs a request whose response is a bucket.
func (b *Buckets) config(ctx context.Context, r route) (*BucketConfig, error) {
	bucket, err := fetchBody[protocol.Bucket](ctx, b.c, r)
	if err != nil {
		return nil, err
	}
	return bucketConfig(bucket), nil
}

// List returns all buckets, sorted by name.
func (b *Buckets) List(ctx context.Context) ([]BucketConfig, error) {
	doc, err := b.c.Admin().Buckets(ctx)
	if err != nil {
		return nil, err
	}
	configs := make([]BucketConfig, len(doc.Body.Buckets))
	for i := range configs {
		configs[i] = *bucketConfig(&doc.Body.Buckets[i])
	}
	return configs, nil
}

// Delete removes a bucket and all its keys.
func (b *Buckets) Delete(ctx context.Context, name string) error {
	return b.c.Admin().DeleteBucket(ctx, name)
}
