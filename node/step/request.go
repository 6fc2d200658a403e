package step

import (
	"strings"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Forever is the longest TTL. It disables expiry, whatever the bucket's default.
const Forever = strong.Forever

// KeepTTL, as the TTL of a put in a strong bucket, keeps the key's expiry. A new key gets the bucket's default.
const KeepTTL = strong.KeepTTL

// Request is a client's request on its way through the nodes: what the client said, what validation has parsed from
// that, and what the nodes add. A port fills in the embedded part, which is then validated in place. The core does
// not change a request.
//
// A shard reads the parsed forms and never the texts that they come from, so a forward does not carry those texts.
type Request struct {
	protocol.Request

	// ID identifies the write across resends (E16). The port generates one if the client gave none.
	ID version.RequestID
	// Idempotent is set if the ID of a put or delete in an eventual bucket comes from an Idempotency-Key. The
	// write is then remembered for RetryWindow (E16b).
	Idempotent bool
	Sum        uint32 // CRC-32C of Value

	// Eventual buckets only.
	HasContext bool
	Context    version.Context // from ContextToken; the shard checks its bucket and key hash
	ReadFirst  bool            // Context was read by this attempt of a delete, not sent by the client
	Earlier    *version.Object // what that read found, if it shows an earlier attempt of the delete; otherwise nil
	HasAfter   bool
	After      version.Context // from AfterToken

	// Strong buckets and counters only.
	Level    protocol.Level   // from Consistency
	If       strong.Condition // of a write, from IfMatch and IfNoneMatch
	StrongID strong.RequestID // of a write, from IdempotencyKey; zero: none, and it is never sent twice

	Steps   []Request     // OpAtomic
	List    ListRequest   // OpList
	Scan    *ScanRequest  // OpScan
	Watch   *WatchRequest // OpWatch
	Restore *Restore      // OpPut: instead of Value
	Batch   *RestoreBatch // OpRestore

	// Hops counts forwards; a request is forwarded once and never bounces.
	Hops uint8

	// The remaining fields never leave the node.

	// Backup marks a read for a backup or a watch. It sees a counter's stripes as keys.
	Backup bool
	// Waiter is the port's opaque handle, which is returned with the Reply.
	Waiter any
	// Client is who sent the request, or nil if that is not known.
	Client *Client
}

// ListRequest asks for one ordered page over all partitions.
type ListRequest struct {
	Prefix, Start []byte // Start is the inclusive lower bound
	End           []byte // exclusive upper bound; empty: none
	Reverse       bool   // the same keys in descending order
	After         []byte // the last key of the previous page; nil: none
	Limit         int    // 1..MaxListLimit
	Values        bool   // large values may end the page before Limit
}

// Ranged reports whether the request has an end or is in reverse.
func (l *ListRequest) Ranged() bool { return len(l.End) > 0 || l.Reverse }

// IsWrite reports whether the request may change a key, and so has an Outcome.
func (r *Request) IsWrite() bool {
	return r.Op.Writes() || r.Op == protocol.OpAtomic && r.stepsWrite()
}

// Atomic turns r into an atomic batch of steps, which must not be empty. Each step is an OpPut, OpDelete,
// OpGet or OpCheck with a key and perhaps a condition. The bucket, id and timeout are r's.
func (r *Request) Atomic(steps []Request) {
	r.Op = protocol.OpAtomic
	r.Key = steps[0].Key
	r.Steps = steps
}

// stepsWrite reports whether any step of a batch is a write.
func (r *Request) stepsWrite() bool {
	for i := range r.Steps {
		if r.Steps[i].Op.Writes() {
			return true
		}
	}
	return false
}

// ValueBytes returns the size of the values that the request writes.
func (r *Request) ValueBytes() int {
	n := len(r.Value)
	for i := range r.Steps {
		n += len(r.Steps[i].Value)
	}
	return n
}

// Carried returns the bytes of the values that a request carries to other nodes.
func (r *Request) Carried() int {
	if r.Restore != nil {
		return r.Restore.Values.Size()
	}
	return r.ValueBytes()
}

// Client identifies the host that sent a request. Ports make one for each connection.
type Client struct {
	Host string
	Hash uint64
}

// ClientAt returns the client at a network address such as "10.0.0.7:5112" or "[::1]:5112".
func ClientAt(addr string) *Client {
	if i := strings.LastIndexByte(addr, ':'); i >= 0 {
		addr = strings.Trim(addr[:i], "[]")
	}
	return &Client{Host: addr, Hash: protocol.Hash(addr, nil)}
}
