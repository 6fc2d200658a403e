package demo

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Action is something that a script step or a keyboard command does to a node.
type Action string

// The supported actions.
const (
	Kill   Action = "kill"  // like kill -9
	Start  Action = "start" // restart a killed node with its data
	Pause  Action = "pause" // freeze the process; its sockets stay open
	Resume Action = "resume"
	// Isolate cuts a node's links to the other nodes, and Heal restores them. Clients can still reach the
	// node.
	Isolate Action = "isolate"
	Heal    Action = "heal"
	// Add starts the next node. Drain moves all data off a node, and Undrain cancels the drain.
	Add     Action = "add"
	Drain   Action = "drain"
	Undrain Action = "undrain"
)

var actions = []Action{Kill, Start, Pause, Resume, Isolate, Heal, Add, Drain, Undrain}

// scriptMax limits the number of steps in a script.
const scriptMax = 1000

// Event is one step of a script. Node is zero-based.
type Event struct {
	At     time.Duration
	Action Action
	Node   int
}

func (e Event) String() string { return fmt.Sprintf("%v %s n%d", e.At, e.Action, e.Node+1) }

// ParseScript parses a script such as "5s kill n2; 8s start n2". Each step has a time since the cluster
// became ready, an action and a node. Steps may appear in any order.
func ParseScript(text string) ([]Event, error) {
	var out []Event
	for _, step := range strings.Split(text, ";") {
		f := strings.Fields(step)
		if len(f) == 0 {
			continue
		}
		e, err := parseEvent(f)
		if err != nil {
			return nil, fmt.Errorf("script step %q: %w", strings.TrimSpace(step), err)
		}
		out = append(out, e)
		if len(out) > scriptMax {
			return nil, fmt.Errorf("script: more than %d steps", scriptMax)
		}
	}
	slices.SortStableFunc(out, func(a, b Event) int { return int(a.At - b.At) })
	return out, nil
}

func parseEvent(f []string) (e Event, err error) {
	if len(f) != 3 {
		return e, fmt.Errorf("want a time, an action and a node, such as 5s kill n2")
	}
	e.At, err = time.ParseDuration(f[0])
	if err != nil || e.At < 0 {
		return e, fmt.Errorf("%q is not a time since the start, such as 5s", f[0])
	}
	e.Action = Action(f[1])
	if !slices.Contains(actions, e.Action) {
		return e, fmt.Errorf("%q is not one of %v", f[1], actions)
	}
	n, err := strconv.Atoi(strings.TrimPrefix(f[2], "n"))
	if err != nil || n < 1 || n > NodesMax || !strings.HasPrefix(f[2], "n") {
		return e, fmt.Errorf("%q is not a node name, such as n2", f[2])
	}
	e.Node = n - 1
	return e, nil
}
