package resp

import (
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// An error's first word tells the fate of the command. None of them makes a client repeat it. The words that
// do, such as TRYAGAIN, are not safe even for a command that was not applied: if it is the first of a pipeline,
// go-redis sends the whole pipeline again (findings/go-redis-repeats-a-pipeline.sh).
const (
	wordRefused     = "ERR"         // not applied, and a retry would fail too
	wordUnavailable = "UNAVAILABLE" // this attempt was not applied, so a retry is safe
	wordUnknown     = "UNKNOWN"     // may have been applied, wholly or in part
)

// failure is an error reply.
type failure struct {
	word, text string
	code       protocol.Code // for metrics
}

func invalid(text string) *failure     { return &failure{wordRefused, text, protocol.InvalidArgument} }
func unsupported(text string) *failure { return &failure{wordRefused, text, protocol.NotSupported} }
func tooLarge(text string) *failure {
	return notApplied(render.Refuse(protocol.ValueTooLarge, text))
}

// Clients recognize some of these by Redis' wording.
var (
	badSyntax   = invalid("syntax error")
	notInteger  = invalid("value is not an integer or out of range")
	overflows   = invalid("increment or decrement would overflow")
	tooManyKeys = invalid("too many arguments: a command takes at most 1000 keys")
)

func badArity(name string) *failure {
	return invalid("wrong number of arguments for '" + name + "' command")
}

// notApplied returns the error for a fault of a read, or of a command that has not begun. It returns nil if f is nil.
func notApplied(f *render.Fault) *failure { return fromFault(f, false) }

// fromFault returns the error for a fault of a read or a write, or nil if f is nil.
func fromFault(f *render.Fault, write bool) *failure {
	if f == nil {
		return nil
	}
	word := wordRefused
	switch outcome := f.Outcome(write); {
	case write && outcome != protocol.NotApplied:
		word = wordUnknown
	case f.Code == protocol.Unauthenticated:
		word = "NOAUTH"
	case f.Code == protocol.PermissionDenied:
		word = "NOPERM"
	case f.Code.Info().Retryable, f.Code == protocol.Internal:
		word = wordUnavailable
	}
	return &failure{word, f.Error(), f.Code}
}
