// Package assert checks invariants in production: a node that has violated one must stop before it
// replies.
package assert

import "fmt"

// That panics with a Violation unless ok. rule names the invariant in PROTOCOLS.md, and comes first in the
// message.
func That(ok bool, rule, format string, args ...any) {
	if !ok {
		Fail(rule, format, args...)
	}
}

// Fail is That(false, ...), for hot paths that must not box their arguments.
func Fail(rule, format string, args ...any) {
	panic(Violation{Rule: rule, Detail: fmt.Sprintf(format, args...)})
}

// Violation is the panic value of a failed assertion. The simulator recovers it and reports the seed; a
// real process crashes.
type Violation struct {
	Rule   string // name in PROTOCOLS.md, such as "E1"
	Detail string
}

func (v Violation) Error() string { return "invariant " + v.Rule + " broken: " + v.Detail }
