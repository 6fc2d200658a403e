package protocol

// HotKeyReport is the response of GET /v1/hotkeys. It merges the counts of all nodes. All rates are per second.
type HotKeyReport struct {
	Requests float64      `json:"requests"` // for all keys
	Bytes    float64      `json:"bytes"`    // likewise
	Keys     []HotKey     `json:"keys"`     // first the hot ones, then those that have just cooled, then other busy ones
	Clients  []HotClient  `json:"clients"`
	Buckets  []HotBucket  `json:"buckets"`
	Advice   []HotAdvice  `json:"advice"`
	Nodes    []HotKeyNode `json:"nodes"` // sorted by name
}

// RateBounds bounds a rate per second: it is at least Rate and at most Rate + Error.
type RateBounds struct {
	Rate  float64 `json:"rate"`
	Error float64 `json:"error"`
}

// States of a HotKey.
const (
	KeyHot    = "hot"    // at one node or more
	KeyCooled = "cooled" // it was hot a short while ago
	KeyNormal = "normal"
)

// HotKey is one of the busiest keys.
type HotKey struct {
	Bucket string  `json:"bucket"`
	Key    *string `json:"key,omitempty"`    // nil if the key is not UTF-8
	Key64  string  `json:"key64,omitempty"`  // the key in base64url, if it is not UTF-8
	Stripe *uint8  `json:"stripe,omitempty"` // the row is this stripe of the key's counter

	RateBounds            // of reads and writes together
	Share      float64    `json:"share"` // of all requests, from 0 to 1
	Reads      RateBounds `json:"reads"`
	Writes     RateBounds `json:"writes"`
	Bytes      RateBounds `json:"bytes"`

	Partition uint32   `json:"partition"`
	Primary   *string  `json:"primary"` // as in Location
	Replicas  []string `json:"replicas"`

	State  string             `json:"state"`
	ForMS  int64              `json:"for_ms"` // how long it has been in that state, unless that is KeyNormal
	HotAt  []string           `json:"hot_at"` // node names
	Relief map[string]float64 `json:"relief"` // relieved requests, by the name of the mechanism
	// Increments is the part of Writes that increments a counter, at the nodes in HotAt.
	Increments float64 `json:"increments,omitempty"`
}

// HotClient is one of the busiest client hosts.
type HotClient struct {
	Host string `json:"host"`
	RateBounds
	Share float64 `json:"share"` // of all requests, from 0 to 1
}

// HotBucket is one of the busiest buckets. It may not exist: requests for unknown buckets are load too.
type HotBucket struct {
	Bucket string `json:"bucket"`
	RateBounds
	Share float64 `json:"share"` // of all requests, from 0 to 1
}

// HotAdvice is a change that would relieve a hot key. It costs disk or weakens a promise, so the operator chooses.
type HotAdvice struct {
	Bucket  string `json:"bucket"`
	Change  string `json:"change"` // cache_ms, n or stripes
	Gain    string `json:"gain"`
	Price   string `json:"price"`
	Command string `json:"command"`
}

// HotKeyNode is one node's part of a HotKeyReport.
type HotKeyNode struct {
	Node     string  `json:"node"`
	Answered bool    `json:"answered"`
	Requests float64 `json:"requests"`       // of its own clients
	Note     string  `json:"note,omitempty"` // why its clients are not counted, or their keys not relieved
}
