package protocol

// The JSON documents of the data path. A key is in the member "key" if it is UTF-8, and otherwise in "key64"
// as base64url. Values are base64.

// Problem is the body of every error response: RFC 9457 plus this API's extension members.
type Problem struct {
	Type         string         `json:"type"`
	Title        string         `json:"title"`
	Status       int            `json:"status"`
	Detail       string         `json:"detail"`
	Instance     string         `json:"instance"`
	Code         string         `json:"code"`
	Outcome      string         `json:"outcome,omitempty"`
	Retryable    bool           `json:"retryable"`
	RetryAfterMS int64          `json:"retry_after_ms,omitempty"`
	Quorum       *ProblemQuorum `json:"quorum,omitempty"`
	RingVersion  uint64         `json:"ring_version,omitempty"`
	Epoch        uint64         `json:"epoch,omitempty"`
	Partition    *uint32        `json:"partition,omitempty"`
	Owners       []string       `json:"owners,omitempty"`
	ETag         string         `json:"etag,omitempty"`
	Operation    *int           `json:"operation,omitempty"` // of an atomic batch, counted from 0
	Context      string         `json:"context,omitempty"`   // the Quorate-Context header
	Siblings     []SiblingDoc   `json:"siblings,omitempty"`  // newest first
	Checks       []Check        `json:"checks,omitempty"`    // of /readyz
}

// ProblemQuorum counts the replicas that answered a failed request, and names those that did not.
type ProblemQuorum struct {
	N         int              `json:"n"`
	Need      int              `json:"need"`
	Acks      int              `json:"acks"`
	Owners    int              `json:"owners"`
	Fallbacks int              `json:"fallbacks"`
	Failed    []ProblemReplica `json:"failed"`
}

// ProblemReplica says why one replica did not count.
type ProblemReplica struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// Check is one line of /readyz?verbose.
type Check struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail,omitempty"` // one sentence for people
}

// SiblingDoc is one of a key's concurrent values.
type SiblingDoc struct {
	ETag        string `json:"etag"`
	ContentType string `json:"content_type"`
	Value       []byte `json:"value"`
	HLC         string `json:"hlc"`                  // decimal; as a number it would not fit a double
	ExpiresMS   int64  `json:"expires_ms,omitempty"` // Unix milliseconds
}

// MultiGet is the body of POST /v1/kv/{bucket}:get.
type MultiGet struct {
	Keys   []string `json:"keys,omitempty"`
	Keys64 []string `json:"keys64,omitempty"` // their results follow those of Keys
	Atomic bool     `json:"atomic,omitempty"`
}

// Batch is the body of POST /v1/kv/{bucket}:batch.
type Batch struct {
	Operations []BatchOperation `json:"operations"`
	Atomic     bool             `json:"atomic,omitempty"`
}

// BatchOperation is one operation of a Batch. Pointers tell an absent member from an empty one.
type BatchOperation struct {
	Op          string  `json:"op"` // put or delete; in an atomic batch also get or check
	Key         *string `json:"key,omitempty"`
	Key64       string  `json:"key64,omitempty"`
	Value       *string `json:"value,omitempty"` // as text, so that invalid base64 fails only this operation
	ContentType string  `json:"content_type,omitempty"`
	TTLMS       *int64  `json:"ttl_ms,omitempty"` // 0: no expiry; absent: the bucket's default
	Context     *string `json:"context,omitempty"`
	IfMatch     *string `json:"if_match,omitempty"`
	IfNoneMatch *string `json:"if_none_match,omitempty"`
	// IdempotencyKey defaults to the key in the request's header plus the operation's index.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
}

// BatchReply answers a MultiGet or a Batch. Its results are in request order.
type BatchReply struct {
	Results []BatchResult `json:"results"`
}

// BatchResult is the result that one key or operation would have had as a separate request.
type BatchResult struct {
	Key         *string      `json:"key,omitempty"`
	Key64       string       `json:"key64,omitempty"`
	Status      int          `json:"status"`
	ETag        string       `json:"etag,omitempty"`
	Context     string       `json:"context,omitempty"`
	Receipt     string       `json:"receipt,omitempty"`
	Consistency string       `json:"consistency,omitempty"` // the Quorate-Consistency header of a strong read
	Stale       string       `json:"stale,omitempty"`       // the Quorate-Stale header
	TTLMS       int64        `json:"ttl_ms,omitempty"`      // the Quorate-TTL header
	ContentType string       `json:"content_type,omitempty"`
	Value       []byte       `json:"value,omitzero"`
	Count       int          `json:"siblings_count,omitempty"` // when above 1
	Siblings    []SiblingDoc `json:"siblings,omitempty"`       // here, and not in Problem
	Problem     *Problem     `json:"problem,omitempty"`        // with status 400 and above
}

// ListEntry is one key of a listing.
type ListEntry struct {
	Key         *string      `json:"key,omitempty"`
	Key64       string       `json:"key64,omitempty"`
	ETag        string       `json:"etag,omitempty"`     // only a watch's delete in an eventual bucket has none
	HLC         string       `json:"hlc,omitempty"`      // eventual buckets only
	Siblings    int          `json:"siblings,omitempty"` // when above 1
	ContentType string       `json:"content_type,omitempty"`
	Value       []byte       `json:"value,omitzero"`       // when there is one
	Values      []SiblingDoc `json:"values,omitempty"`     // when there are several
	ExpiresMS   int64        `json:"expires_ms,omitempty"` // of Value, in Unix milliseconds
	Counter     bool         `json:"counter,omitempty"`    // Value is a counter in decimal
	Stripes     uint8        `json:"stripes,omitempty"`    // of a striped counter
	// Context covers the values shown, so a write with it replaces only those. Eventual buckets only.
	Context string `json:"context,omitempty"`
}

// ListStatus says how a page or a stream of a listing ends.
type ListStatus struct {
	// Cursor continues the listing. It is absent at its end.
	Cursor string `json:"cursor,omitempty"`
	// Complete takes the place of Cursor at the end. It is true if no page of the listing was partial.
	Complete *bool `json:"complete,omitempty"`
	// Partial is true if some partition could not be read for this response.
	Partial bool `json:"partial,omitempty"`
}

// Incomplete reports whether keys are missing because a partition could not be read.
func (s *ListStatus) Incomplete() bool { return s.Partial || s.Complete != nil && !*s.Complete }

// ListPage is one page of a listing.
type ListPage struct {
	Keys []ListEntry `json:"keys"`
	ListStatus
	// R is always 1: one replica of each partition was read.
	R int `json:"r"`
	// NowMS is the cluster time by which expired values were omitted, in Unix milliseconds. Only pages with
	// values have it.
	NowMS int64 `json:"now_ms,omitempty"`
}

// ListEnd is the last line of a streamed listing. A stream without it was truncated.
type ListEnd struct {
	End bool `json:"end"`
	ListStatus
	Problem *Problem `json:"problem,omitempty"` // why the stream ends early
}

// WatchChange is the data of a watch's put or delete event.
type WatchChange struct {
	ListEntry
	Partition uint32 `json:"partition"`
	Index     uint64 `json:"index,omitempty"` // strong buckets: in the partition's log; absent for an initial key
}

// WatchProgress is the data of a watch's progress or synced event.
type WatchProgress struct {
	Unavailable int `json:"unavailable"` // partitions whose changes are held up
}

// Increment is the body of POST /v1/counter/{bucket}/{key}.
type Increment struct {
	Delta   *int64 `json:"delta"`
	Stripes *int64 `json:"stripes,omitempty"`
}

// Counter is the value of a counter.
type Counter struct {
	Value *int64 `json:"value"`
}
