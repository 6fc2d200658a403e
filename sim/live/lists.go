package live

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/quoratedb/quorate/sim/check"
)

// lists records the values of the append workload. A value is the write's name followed by the whole list,
// which ends with that name.
type lists struct {
	mu sync.Mutex
	of map[string][]string // by last element
}

// get returns the list that the named write stored, or nil if there is no such write.
func (l *lists) get(name string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of[name]
}

// add records and returns the value of a write that appends name to a list.
func (l *lists) add(name string, before []string) []byte {
	list := append(slices.Clone(before), name)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.of == nil {
		l.of = map[string][]string{}
	}
	l.of[name] = list
	return []byte(name + " " + strings.Join(list, " "))
}

// nameOf verifies a value byte for byte and returns the name of its write.
func (l *lists) nameOf(value []byte) (string, error) {
	name, rest, _ := strings.Cut(string(value), " ")
	if list := l.get(name); list == nil || strings.Join(list, " ") != rest {
		return "", fmt.Errorf("%d bytes that no client wrote: %.40q", len(value), value)
	}
	return name, nil
}

// check verifies that each final list contains every acked append and no refused one, and that every read
// returned a prefix of it.
func (l *lists) check(ops []check.Op, finals map[check.KeyRef][]string) (found []check.Violation) {
	bad := func(kind string, op *check.Op, i int, format string, args ...any) {
		if len(found) < check.MaxViolations {
			found = append(found, check.Violation{
				Check:  "lists",
				Kind:   kind,
				Bucket: op.Bucket,
				Key:    op.Key,
				Detail: fmt.Sprintf(format, args...),
				Ops:    []int{i},
			})
		}
	}
	for i := range ops {
		op := &ops[i]
		final, read := finals[op.Ref()]
		if !read {
			continue // unreadable keys are reported elsewhere
		}
		var list []string
		if len(final) > 0 {
			list = l.get(final[0])
		}
		switch at := slices.Index(list, op.Value); {
		case op.Kind == check.Read:
			for _, v := range op.Read {
				if shown := l.get(v); len(shown) > len(list) || !slices.Equal(shown, list[:len(shown)]) {
					bad(check.Lost, op, i, "a read returned a list of %d that is not a prefix of the final list of %d",
						len(shown), len(list))
				}
			}
		case op.Outcome == check.OK && at < 0:
			bad(check.Lost, op, i, "%s was acked but is not in the list of %d", op.Value, len(list))
		case op.Outcome != check.OK && op.Outcome != check.Unknown && at >= 0:
			bad(check.RefusedYetSeen, op, i, "%s was refused (%v) but is in the list", op.Value, op.Outcome)
		}
	}
	return found
}
