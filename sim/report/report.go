// Package report renders a run's faults, operations and violations as one self-contained HTML page. It
// depends only on sim/check, so it can render both simulated and real runs.
package report

import (
	"embed"
	"fmt"
	"html/template"
	"io"

	"github.com/quoratedb/quorate/sim/check"
)

// Input describes a run. Times are relative to its start. Only Nodes is required.
//
// Options, Counts and Scenarios appear in the given order. Nodes holds the names that faults and
// operations use. A violation's Ops must index this History, not a subset that a checker was given; cited
// operations on other keys are not shown.
type Input struct {
	Title          string // what ran, such as "quorate sim"; empty: "quorate"
	Seed           uint64
	TraceHash      string // empty: left out
	Replay         string // the command that replays the run; empty: left out
	VirtualSeconds float64
	WallSeconds    float64
	Options        []Pair // the run's configuration
	Counts         []Pair // operations by outcome, and other statistics
	Nodes          []string
	// Healed is when all faults were ended, regardless of their For; 0: never, or unknown.
	Healed     check.Time
	Faults     []Fault
	History    []check.Op // any order
	Violations []Violation
	Scenarios  []Scenario
}

// Pair is a name and a value.
type Pair struct{ Name, Value string }

// Fault is one injected fault.
type Fault struct {
	ID     int // 0: it has none
	Class  string
	About  string // one sentence; may be empty
	At     check.Time
	For    check.Time // 0: instantaneous
	Nodes  []string   // the affected nodes; empty: the whole cluster or its clients
	Amount string     // rate, delay or offset; may be empty
}

// Violation is a checker's finding and its time, which is 0 if it was found after the run.
type Violation struct {
	check.Violation
	At check.Time
}

// Scenario is a situation that runs should reach.
type Scenario struct {
	ID      string
	About   string
	Reached bool
	// Later explains why the scenario is unreachable. It is empty if it is reachable.
	Later string
}

// Limits that keep the page quick to open, however long the run.
const (
	maxLanes      = 64   // as many nodes as a simulated cluster may have
	maxBars       = 4000 // bars of faults, over all lanes
	maxRows       = 6    // bars above one another in a lane
	bins          = 220  // columns of operations: five units wide
	maxMarks      = 500  // cited operations, drawn as marks
	maxViolations = 50   // violations shown
	maxCited      = 40   // operations of one violation
	maxLooked     = 1000 // citations examined per violation
	maxListed     = 500  // faults in the list
	maxKeys       = 10   // keys shown in full
	maxOfKey      = 300  // operations of one key
	maxDrawn      = 30   // operations in a key's chart
	maxPairs      = 200
	maxScenarios  = 500
	maxText       = 160 // characters of a key, a value or a name
	maxProse      = 2000
	maxValues     = 12 // values of one read or context
)

//go:embed page.html style.css
var files embed.FS

var page = template.Must(template.New("page.html").ParseFS(files, "page.html"))

// HTML writes the run as a self-contained page without scripts. It escapes all input, and notes anything
// that it omits for size. It fails only if w does.
func HTML(w io.Writer, in Input) error {
	style, err := files.ReadFile("style.css")
	if err != nil {
		return fmt.Errorf("the page's style: %w", err)
	}
	v := newView(&in)
	v.Style = template.CSS(style) // trusted; the only part that is not escaped
	if err := page.Execute(w, v); err != nil {
		return fmt.Errorf("writing the report of seed %d: %w", in.Seed, err)
	}
	return nil
}
