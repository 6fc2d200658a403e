package step

import (
	"strings"
	"time"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Forever is the longest TTL. It disables expiry, whatever the bucket's default.
const Forever = strong.Forever

// KeepTTL, as the TTL of a put in a strong bucket, keeps the key's expiry. A new key gets the bucket's default.
const KeepTTL = strong.KeepTTL

// Request is one client request, parsed and checked once by its front end. The
// core does not change it.
type Request struct {
	Op     protocol.Op
	Bucket string
	Key    []byte // 1..MaxKey bytes
	// ID identifies the write across resends (E16). The front end generates one if the client gave none.
	ID version.RequestID
	// Idempotent is set if the ID of a put or delete in an eventual bucket comes from an Idempotency-Key. The
	// write is then remembered for RetryWindow (E16b).
	Idempotent  bool
	Value       []byte
	ContentType string
	Sum         uint32 // CRC-32C of Value

	HasContext bool
	Context    version.Context // Quorate-Context of a write; bucket and key hash are checked here
	ReadFirst  bool            // Context was read by this attempt of a delete, not sent by the client
	Earlier    *version.Object // what that read found, if it shows an earlier attempt of the delete; otherwise nil
	HasAfter   bool
	After      version.Context // Quorate-Read-After

	R, W, PW  protocol.Count
	Sloppy    protocol.Tri
	TTL       time.Duration // 0: the bucket's default. An increment applies it only to a new counter
	Timeout   time.Duration // deadline from arrival, 0: DeadlineAt the present distance
	OwnerOnly bool          // Quorate-Route: owner

	// As the client sent them; see protocol.Request.
	Consistency    string
	Newest         bool
	ContextToken   string
	AfterToken     string
	IfMatch        string
	IfNoneMatch    string
	IdempotencyKey string
	RingVersion    uint64

	// Strong buckets and counters only.
	Level    protocol.Level
	If       strong.Condition // of a write
	StrongID strong.RequestID // of a write: its Idempotency-Key; zero: none, and it is never sent twice
	Delta    int64            // OpIncrement
	// Stripes, in an increment, raises the key's number of stripes. A delete is refused if the key has
	// more (E14c).
	Stripes uint8

	Steps []Request // OpAtomic

	// Hops counts forwards; a request is forwarded once and never bounces.
	Hops uint8

	List    ListRequest   // OpList
	Scan    *ScanRequest  // OpScan
	Watch   *WatchRequest // OpWatch
	Restore *Restore      // OpPut: instead of Value
	// Backup marks a read for a backup or a watch. It sees a counter's stripes as keys, and never leaves the node.
	Backup bool

	// Waiter is the front end's opaque handle. It is returned with the Reply and never leaves the node.
	Waiter any
	// Client is who sent the request, or nil if that is not known. It never leaves the node either.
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

// Client identifies the host that sent a request. Front ends make one for each connection.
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
