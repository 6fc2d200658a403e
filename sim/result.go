package sim

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/quoratedb/quorate/sim/check"
)

// Violation is a broken guarantee or invariant.
type Violation struct {
	Check       string // the check that found it
	Kind        string // a protocol rule such as E6, or a verdict such as LOST
	Bucket, Key string // empty if no key is involved
	Detail      string
	At          time.Duration // virtual
	Ops         []int         // indexes into Result.History, the offending operation first
}

// MarshalJSON encodes times in seconds.
func (v Violation) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Check  string  `json:"check"`
		Kind   string  `json:"kind"`
		Bucket string  `json:"bucket,omitempty"`
		Key    string  `json:"key,omitempty"`
		At     float64 `json:"at_seconds"`
		Detail string  `json:"detail"`
		Ops    []int   `json:"ops,omitempty"`
	}{v.Check, v.Kind, v.Bucket, v.Key, v.At.Seconds(), v.Detail, v.Ops})
}

func (v Violation) String() string {
	where := ""
	if v.Key != "" {
		where = " of " + v.Bucket + "/" + v.Key
	}
	return fmt.Sprintf("%s %s%s at %v: %s", v.Kind, v.Check, where, v.At, v.Detail)
}

// Result is the outcome of one run. Its JSON form is one line of `quorate sim -o json`.
type Result struct {
	Seed             uint64            `json:"seed"`
	TraceHash        string            `json:"trace_hash"` // 16 hex digits
	VirtualSeconds   float64           `json:"virtual_seconds"`
	WallSeconds      float64           `json:"wall_seconds"`
	Operations       int               `json:"operations"`
	Faults           int               `json:"faults"`
	Violations       []Violation       `json:"violations"`
	ScenariosReached []string          `json:"scenarios_reached"`
	Options          Draw              `json:"options"`
	Outcomes         outcomes          `json:"outcomes"`
	FaultList        []Fault           `json:"fault_list"`
	Probes           map[string]uint64 `json:"probes"`
	// Replay is the command that reproduces a failed run.
	Replay string `json:"replay,omitempty"`
	// History holds the client operations if Options.KeepHistory is set.
	History []check.Op `json:"-"`
}

// OK reports whether the run had no violations.
func (r *Result) OK() bool { return len(r.Violations) == 0 }
