package client

import (
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"

	"github.com/quoratedb/quorate/protocol"
)

// Admin shows and changes the cluster. Each method makes one request of the HTTP API, which any node serves, and
// returns the document that package protocol declares for it. Errors are of type *Error.
//
// A change is retried after an unknown outcome only if repeating it does no harm. The methods for which that is not
// so say that they are "sent once", and fail with ErrOutcomeUnknown instead.
type Admin struct{ c *Client }

// Admin returns the administration API.
func (c *Client) Admin() *Admin { return &Admin{c} }

// Status returns the cluster's health as the answering node sees it.
func (a *Admin) Status(ctx context.Context) (*Document[protocol.ClusterStatus], error) {
	return fetch[protocol.ClusterStatus](ctx, a.c, read("/v1/cluster"))
}

// Ring returns which nodes own which partitions. Unlike Client.Ring, it does not change the client's routing.
func (a *Admin) Ring(ctx context.Context) (*Document[protocol.Ring], error) {
	return fetch[protocol.Ring](ctx, a.c, read(ringPath))
}

// Locate returns the nodes that are responsible for a key, whether or not the key exists.
func (a *Admin) Locate(ctx context.Context, bucket, key string) (*Document[protocol.Location], error) {
	which := url.Values{"bucket": {bucket}, "key64": {base64.RawURLEncoding.EncodeToString([]byte(key))}}
	return fetch[protocol.Location](ctx, a.c, read("/v1/cluster/locate?"+which.Encode()).in(bucket))
}

// Inspect returns the state of a key on every replica. It repairs nothing.
func (a *Admin) Inspect(ctx context.Context, bucket, key string) (*Document[protocol.Inspection], error) {
	path := "/v1/inspect/" + escape(bucket) + "?key64=" + base64.RawURLEncoding.EncodeToString([]byte(key))
	return fetch[protocol.Inspection](ctx, a.c, read(path).in(bucket))
}

// HotKeys returns the busiest keys, clients and buckets of the whole cluster.
func (a *Admin) HotKeys(ctx context.Context) (*Document[protocol.HotKeyReport], error) {
	return fetch[protocol.HotKeyReport](ctx, a.c, read("/v1/hotkeys"))
}

// Buckets returns all buckets that the caller may use.
func (a *Admin) Buckets(ctx context.Context) (*Document[protocol.BucketList], error) {
	return fetch[protocol.BucketList](ctx, a.c, read(bucketsPath))
}

// Bucket returns a bucket's properties, or ErrBucketNotFound.
func (a *Admin) Bucket(ctx context.Context, name string) (*Document[protocol.Bucket], error) {
	return fetch[protocol.Bucket](ctx, a.c, read(bucketPath(name)).in(name))
}

// CreateBucket creates the bucket that settings names. If that exists, it succeeds if the properties match, and
// fails with ErrConflict otherwise.
func (a *Admin) CreateBucket(ctx context.Context, settings protocol.BucketSettings) (*Document[protocol.Bucket], error) {
	return fetch[protocol.Bucket](ctx, a.c, change(http.MethodPost, bucketsPath, settings).in(value(settings.Name)))
}

// UpdateBucket changes the properties that are not nil in settings.
func (a *Admin) UpdateBucket(ctx context.Context, name string, settings protocol.BucketSettings) (*Document[protocol.Bucket], error) {
	return fetch[protocol.Bucket](ctx, a.c, change(http.MethodPatch, bucketPath(name), settings).in(name))
}

// DeleteBucket removes a bucket and all its keys. It is sent once.
func (a *Admin) DeleteBucket(ctx context.Context, name string) error {
	_, err := a.c.fetchBytes(ctx, change(http.MethodDelete, bucketPath(name), nil).in(name).sentOnce())
	return err
}

// Tokens returns all tokens, without their secrets.
func (a *Admin) Tokens(ctx context.Context) (*Document[protocol.TokenList], error) {
	return fetch[protocol.TokenList](ctx, a.c, read("/v1/tokens"))
}

// CreateToken creates a token. Only its result has the secret, so it is sent once.
func (a *Admin) CreateToken(ctx context.Context, request protocol.TokenRequest) (*Document[protocol.Token], error) {
	return fetch[protocol.Token](ctx, a.c, change(http.MethodPost, "/v1/tokens", request).sentOnce())
}

// RevokeToken revokes the token with this name, also on open connections. It is sent once.
func (a *Admin) RevokeToken(ctx context.Context, name string) error {
	_, err := a.c.fetchBytes(ctx, change(http.MethodDelete, "/v1/tokens/"+escape(name), nil).sentOnce())
	return err
}

// RequireTrust makes all nodes refuse plain connections and clients without credentials. It cannot be undone.
func (a *Admin) RequireTrust(ctx context.Context) (*Document[protocol.TrustSetting], error) {
	setting := protocol.TrustSetting{Mode: protocol.TrustRequire}
	return fetch[protocol.TrustSetting](ctx, a.c, change(http.MethodPost, "/v1/cluster/trust", setting))
}

// Readiness returns the checks of the answering node, or ErrUnavailable if one fails. Like Metrics and Profile, it
// concerns one node: use a client that has only that node's address, and NoOwnerRouting or Failover.
func (a *Admin) Readiness(ctx context.Context) (*Document[protocol.Probe], error) {
	return fetch[protocol.Probe](ctx, a.c, read("/readyz?verbose"))
}

// Metrics returns the answering node's metrics in Prometheus's text format.
func (a *Admin) Metrics(ctx context.Context) ([]byte, error) {
	return a.c.fetchBytes(ctx, read("/metrics"))
}

// Profile returns a profile of the answering node, such as "heap"; name and debug are those of runtime/pprof. It
// fails with status 404 unless the node runs with --profile.
func (a *Admin) Profile(ctx context.Context, name string, debug int) ([]byte, error) {
	return a.c.fetchBytes(ctx, read("/debug/pprof/"+escape(name)+"?debug="+strconv.Itoa(debug)))
}

// BackupSource returns the JSON that describes the cluster to a backup or a restore. It is meant for "quorate backup".
func (a *Admin) BackupSource(ctx context.Context) ([]byte, error) {
	return a.c.fetchBytes(ctx, read("/v1/snapshots"))
}

// BackupCall sends an encoded message to a bucket's call "scan", "read" or "restore", and returns the encoded reply.
// All three are safe to repeat. It is meant for "quorate backup", which knows the encoding.
func (a *Admin) BackupCall(ctx context.Context, bucket, call string, message []byte) ([]byte, error) {
	r := readWith("/v1/snapshots/"+escape(bucket)+"/"+escape(call), nil).in(bucket)
	r.binary = message
	return a.c.fetchBytes(ctx, r)
}
