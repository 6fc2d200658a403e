package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// controlMax bounds the size of control responses other than the ring.
const controlMax = 8 << 20

// control sends a JSON request to any node. answer may be nil.
func (c *Client) control(ctx context.Context, o op, bucket, method, path string, ask, answer any) error {
	k := &call{req: request{op: o, bucket: bucket}}
	q := &webRequest{method: method, path: path, limit: controlMax}
	if path == ringPath {
		q.limit = ringMax
	}
	if ask != nil {
		body, err := json.Marshal(ask)
		if err != nil {
			return c.end(k, &Error{Code: protocol.Internal.String(), Outcome: NotApplied, Err: err})
		}
		q.body = body
	}
	var accept func([]byte) error
	if answer != nil {
		accept = func(body []byte) error { return json.Unmarshal(body, answer) }
	}
	k.exchange = c.web.exchange(q, accept)
	if f := c.run(ctx, k); f != nil {
		return f
	}
	return nil
}

const ringPath = "/v1/cluster/ring"

// Ring fetches the ring from a node. If it is newer than the cached one, the client routes by it.
func (c *Client) Ring(ctx context.Context) (*Ring, error) {
	r := new(Ring)
	if err := c.control(ctx, opMulti, "", "GET", ringPath, nil, r); err != nil {
		return nil, err
	}
	if !c.cfg.NoOwnerRouting {
		c.install(r, false)
	}
	return r, nil
}

// ClusterStatus summarizes the cluster's health as one node sees it.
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
	s := new(ClusterStatus)
	if err := c.control(ctx, opMulti, "", "GET", "/v1/cluster", nil, s); err != nil {
		return nil, err
	}
	return s, nil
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
	l := new(Location)
	q := url.Values{"bucket": {b.name}, "key64": {base64.RawURLEncoding.EncodeToString([]byte(key))}}
	if err := b.c.control(ctx, opMulti, b.name, "GET", "/v1/cluster/locate?"+q.Encode(), nil, l); err != nil {
		return nil, err
	}
	return l, nil
}

// Inspection describes the copy of a key on each owner and fallback.
type Inspection struct {
	Partition uint32 `json:"partition"`
	Epoch     uint64 `json:"epoch"`
	Replicas  []struct {
		Node   string   `json:"node"`
		Role   string   `json:"role"`  // owner or fallback
		State  string   `json:"state"` // present, tombstone, absent, unreachable, suspect, building
		ETag   string   `json:"etag"`
		Dots   []string `json:"dots"`
		Size   int      `json:"size"`
		InSync bool     `json:"in_sync"`
	} `json:"replicas"`
}

// Inspect returns the state of a key on every replica. It repairs nothing.
func (b *Bucket) Inspect(ctx context.Context, key string) (*Inspection, error) {
	i := new(Inspection)
	path := string(appendEscaped([]byte("/v1/inspect/"), b.name)) + "?key64=" + base64.RawURLEncoding.EncodeToString([]byte(key))
	if err := b.c.control(ctx, opMulti, b.name, "GET", path, nil, i); err != nil {
		return nil, err
	}
	return i, nil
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

type bucketJSON struct {
	Name     string `json:"name,omitempty"`
	Mode     string `json:"mode,omitempty"`
	Conflict string `json:"conflict,omitempty"`
	N        *int   `json:"n,omitempty"`
	R        *int   `json:"r,omitempty"`
	W        *int   `json:"w,omitempty"`
	Sloppy   *bool  `json:"sloppy,omitempty"`
	TTLMS    *int64 `json:"ttl_ms,omitempty"`
	CacheMS  *int64 `json:"cache_ms,omitempty"`
	Tags     bool   `json:"tags,omitempty"`
	Resizing int    `json:"resizing,omitempty"`
}

func (j *bucketJSON) config() *BucketConfig {
	b := &BucketConfig{Name: j.Name, Mode: j.Mode, Conflict: j.Conflict, N: value(j.N), R: value(j.R), W: value(j.W), Sloppy: value(j.Sloppy), Tags: j.Tags, Resizing: j.Resizing}
	b.Strict, b.TTL, b.Cache = !b.Sloppy, msDuration(value(j.TTLMS)), msDuration(value(j.CacheMS))
	return b
}

func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func unlessZero[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

// Buckets creates, lists, updates and deletes buckets.
type Buckets struct{ c *Client }

// Buckets returns the bucket management API.
func (c *Client) Buckets() *Buckets { return &Buckets{c} }

const bucketsPath = "/v1/buckets"

func bucketPath(name string) string { return string(appendEscaped([]byte(bucketsPath+"/"), name)) }

// Create creates a bucket and returns its properties. If the bucket exists, Create succeeds if the
// properties match and fails with ErrConflict otherwise.
func (b *Buckets) Create(ctx context.Context, cfg BucketConfig) (*BucketConfig, error) {
	ask := bucketJSON{Name: cfg.Name, Mode: cfg.Mode, Conflict: cfg.Conflict, N: unlessZero(cfg.N), R: unlessZero(cfg.R), W: unlessZero(cfg.W),
		TTLMS: unlessZero(ttlMS(cfg.TTL)), CacheMS: unlessZero(cfg.Cache.Milliseconds()), Tags: cfg.Tags}
	if cfg.Strict {
		ask.Sloppy = new(bool)
	}
	return b.change(ctx, cfg.Name, "POST", bucketsPath, &ask)
}

// Update changes a bucket and returns its new properties.
func (b *Buckets) Update(ctx context.Context, name string, ch BucketChange) (*BucketConfig, error) {
	ask := bucketJSON{N: ch.N, R: ch.R, W: ch.W, Sloppy: ch.Sloppy}
	if ch.TTL != nil {
		ms := ttlMS(*ch.TTL)
		ask.TTLMS = &ms
	}
	if ch.Cache != nil {
		ask.CacheMS = new(ch.Cache.Milliseconds())
	}
	return b.change(ctx, name, "PATCH", bucketPath(name), &ask)
}

func (b *Buckets) change(ctx context.Context, name, method, path string, ask *bucketJSON) (*BucketConfig, error) {
	answer := new(bucketJSON)
	if err := b.c.control(ctx, opAdmin, name, method, path, ask, answer); err != nil {
		return nil, err
	}
	return answer.config(), nil
}

// Get returns a bucket's properties.
func (b *Buckets) Get(ctx context.Context, name string) (*BucketConfig, error) {
	answer := new(bucketJSON)
	if err := b.c.control(ctx, opMulti, name, "GET", bucketPath(name), nil, answer); err != nil {
		return nil, err
	}
	return answer.config(), nil
}

// List returns all buckets, sorted by name.
func (b *Buckets) List(ctx context.Context) ([]BucketConfig, error) {
	var answer struct {
		Buckets []bucketJSON `json:"buckets"`
	}
	if err := b.c.control(ctx, opMulti, "", "GET", bucketsPath, nil, &answer); err != nil {
		return nil, err
	}
	out := make([]BucketConfig, len(answer.Buckets))
	for i := range answer.Buckets {
		out[i] = *answer.Buckets[i].config()
	}
	return out, nil
}

// Delete removes a bucket and all its keys.
func (b *Buckets) Delete(ctx context.Context, name string) error {
	return b.c.control(ctx, opAdmin, name, "DELETE", bucketPath(name), nil, nil)
}
