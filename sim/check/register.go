package check

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// register is the sequential specification that porcupine searches with. States are
// small numbers: value numbers, absent, or anything.
type register struct {
	number map[string]int
	names  []string
	due    map[int]Time // of the values that have a TTL: when they may expire
	start  int
	plain  bool
	steps  int
}

const (
	anything = -1
	absent   = 0
	never    = -2 // several siblings, which a register never returns
)

// action is an operation whose values are replaced by numbers.
type action struct {
	kind     Kind
	outcome  Outcome
	value    int // written or read
	expected int // the value that a CAS compares with; anything if unconditional
	end      Time
	op       *Op
}

func newRegister(h *history, w window, o RegisterOptions) *register {
	m := &register{number: map[string]int{"": absent}, names: []string{"absent"}, due: map[int]Time{}, plain: o.Plain}
	if w.any {
		m.start = anything
	}
	return m
}

func (m *register) of(value string) int {
	n, known := m.number[value]
	if !known {
		n = len(m.names)
		m.number[value] = n
		m.names = append(m.names, value)
	}
	return n
}

func (m *register) one(values []string) int {
	switch len(values) {
	case 0:
		return absent
	case 1:
		return m.of(values[0])
	}
	return never
}

func (m *register) action(o *Op) action {
	a := action{kind: o.Kind, outcome: o.Outcome, expected: anything, op: o}
	switch {
	case o.Kind == Read:
		a.value = m.one(o.Read)
	case o.Kind == CAS && !o.HasContext, o.Kind == CAS && m.plain:
		a.kind, a.value = Write, m.of(o.Value)
	case o.Kind == CAS:
		a.value, a.expected = m.of(o.Value), m.one(o.Context)
	default:
		a.kind, a.value = Write, m.of(o.Value)
	}
	return a
}

// operations converts a window to porcupine's format.
func (m *register) operations(h *history, w window) []porcupine.Operation {
	out := make([]porcupine.Operation, 0, len(w.at))
	for _, i := range w.at {
		o := &h.ops[i]
		if m.plain && o.Outcome == Mismatch {
			continue
		}
		a, end := m.action(o), o.end()
		if end > w.stop {
			a.outcome, end = Unknown, Forever
		}
		a.end = end
		out = append(out, porcupine.Operation{ClientId: o.Client, Input: a, Call: int64(o.Call), Return: int64(end)})
	}
	for n, value := range m.names[1:] { // a value's write may lie before the window
		if i, known := h.writer[value]; known && h.ops[i].TTL > 0 {
			m.due[n+1] = h.ops[i].Call + h.ops[i].TTL
		}
	}
	return out
}

// model returns the model for one search. Beyond the step limit every step fails, ending the search.
func (m *register) model(most int) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return m.start },
		Step: func(state, input, _ any) (bool, any) {
			m.steps++
			if m.steps > most {
				return false, state
			}
			a := input.(action)
			return m.step(a, state.(int))
		},
		Hash:              func(state any) uint64 { return uint64(state.(int)+2) * 0x9e3779b97f4a7c15 },
		DescribeOperation: func(input, _ any) string { return describe(input.(action).op) },
		DescribeState:     func(state any) string { return m.describe(state.(int)) },
	}
}

// step is apply for a register whose value may have expired by the end of the operation. It expires only if that
// lets the operation succeed, so the search has no more branches than without expiry.
func (m *register) step(a action, state int) (ok bool, next int) {
	ok, next = a.apply(state)
	due, expires := m.due[state]
	mayHaveExpired := expires && due <= a.end
	mayHaveCreated := a.kind == CAS && a.outcome == Unknown && a.expected == absent
	if mayHaveExpired && (!ok || mayHaveCreated) {
		return a.apply(absent)
	}
	return ok, next
}

// apply runs the operation on a register in the given state.
func (a action) apply(state int) (ok bool, next int) {
	switch {
	case a.kind == Read && state == anything:
		return a.value != never, a.value
	case a.kind == Read:
		return state == a.value, state
	case a.kind == Write:
		return true, a.value
	case a.outcome == Mismatch:
		return state == anything || state != a.expected, state
	case state == anything || state == a.expected:
		return true, a.value
	}
	return a.outcome == Unknown, state // a CAS of unknown outcome may have been refused
}

func (m *register) describe(state int) string {
	if state == anything {
		return "?"
	}
	return m.names[state]
}

func describe(o *Op) string {
	switch {
	case o.Kind == Read && len(o.Read) == 0:
		return "read: absent"
	case o.Kind == Read:
		return fmt.Sprintf("read: %v", o.Read)
	case o.Kind == Delete:
		return fmt.Sprintf("delete: %v", o.Outcome)
	case o.Kind == CAS:
		return fmt.Sprintf("cas %v to %q: %v", o.Context, o.Value, o.Outcome)
	}
	return fmt.Sprintf("write %s: %v", o.Value, o.Outcome)
}
