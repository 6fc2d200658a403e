package render

import (
	"strings"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// ShedRetryAfter is the retry delay for a shed request. It exceeds the median request time, so half of
	// the queue has drained by then.
	ShedRetryAfter = 100 * time.Millisecond
	// DefaultRetryAfter is the retry delay for every other 429 and 503 that does not specify one.
	DefaultRetryAfter = time.Second
)

// Fault is an error to be sent to a client.
type Fault struct {
	Code   protocol.Code
	Detail string      // one sentence; never contains a key or a value
	Reply  *step.Reply // set if the error came from the core: receipt, failures, owners
	ETag   string      // the current version, quotes included
	// Siblings are the values of a read that found several, newest first.
	Siblings []*version.Sibling
	Wait     time.Duration // when to try again; 0 means the default
	// Damaged is set if this node is at fault and should log the error.
	Damaged bool
}

func (f *Fault) Error() string { return f.Code.String() + ": " + f.Detail }

// Refuse returns a fault that originates in the port.
func Refuse(c protocol.Code, detail string) *Fault { return &Fault{Code: c, Detail: detail} }

// FromReply returns the fault in a reply, or nil if the request succeeded.
func FromReply(rep *step.Reply) *Fault {
	if rep.Code == protocol.OK {
		return nil
	}
	f := &Fault{Code: rep.Code, Detail: rep.Detail, Reply: rep}
	if rep.Code == protocol.PreconditionFailed && rep.Strong != nil {
		f.ETag = VersionETag(rep.Strong.Version)
	}
	return f
}

// Outcome returns the fate of a write. Reads have none, except that a request refused before any work was
// done is labelled not applied either way.
func (f *Fault) Outcome(write bool) protocol.Outcome {
	row := f.Code.Info()
	switch {
	case f.Reply != nil && f.Reply.Outcome != protocol.OutcomeNone:
		return f.Reply.Outcome
	case !write && (row.Outcome == protocol.Unknown || row.Status == 404):
		return protocol.OutcomeNone
	}
	return row.Outcome
}

// RetryAfter returns how long the client should wait before retrying, or 0 unless the status is 429 or
// 503.
func (f *Fault) RetryAfter() time.Duration {
	switch status := f.Code.Info().Status; {
	case status != 429 && status != 503:
		return 0
	case f.Reply != nil && f.Reply.RetryAfter > 0:
		return max(f.Reply.RetryAfter, time.Millisecond)
	case f.Wait > 0:
		return max(f.Wait, time.Millisecond)
	case f.Code == protocol.Overloaded:
		return ShedRetryAfter
	}
	return DefaultRetryAfter
}

// HasQuorum reports whether the fault carries replica counts.
func (f *Fault) HasQuorum() bool {
	return f.Reply != nil && (f.Reply.Receipt.N != 0 || len(f.Reply.Failed) != 0)
}

// Self identifies the local node.
type Self struct {
	SID     hashring.SID
	Node    string // node name
	Cluster hashring.ClusterID
}

// NodeName returns the name of the node that runs a store, or the store id if ring is nil or does not
// contain it. The zero id means the local node.
func (s *Self) NodeName(ring *hashring.Ring, sid hashring.SID) string {
	if sid.IsZero() || sid == s.SID {
		return s.Node
	}
	if ring != nil {
		if st, ok := ring.Store(sid); ok {
			return st.Node
		}
	}
	return sid.String()
}

// maxQuoted limits the bytes of a client's text that an error repeats.
const maxQuoted = 40

// Quote returns a name that a client has sent, shortened and in quotes, for the detail of a fault.
func Quote(name string) string {
	if len(name) > maxQuoted {
		name = name[:maxQuoted] + "..."
	}
	return `"` + strings.ToValidUTF8(name, "?") + `"`
}
