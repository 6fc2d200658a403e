package render

import (
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// CounterOf returns the value of the counter in the successful reply to a read or an increment, in either
// mode. The fault is a conflict if a read found another kind of value, or a sum beyond 64 bits.
func CounterOf(rep *step.Reply) (int64, *Fault) {
	write := rep.Outcome != protocol.OutcomeNone
	switch state := rep.Object.Counter(); {
	case rep.Strong != nil && write:
		return rep.Strong.Count, nil
	case rep.Strong != nil:
		if n, ok := Counter(rep.Strong.Value); ok {
			return n, nil
		}
	case write, state.Exists():
		sum := state.Sum()
		if !sum.Fits() && !write { // only the retry of an increment can find such a sum, and it must not fail
			return 0, &Fault{Code: protocol.Conflict, Detail: "the counter has exceeded 64 bits; GET /v1/kv shows its value", Reply: rep}
		}
		return sum.Low, nil
	}
	return 0, &Fault{Code: protocol.Conflict, Detail: "the key holds a value that is not a counter", Reply: rep}
}
