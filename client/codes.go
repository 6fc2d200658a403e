package client

import (
	"github.com/quoratedb/quorate/protocol"
)

// The client's own error codes; the server's are protocol's. A code that gets no special handling,
// including one from a newer server, is handled according to the retryable and outcome fields of its
// problem document.
const (
	codeUnreachable = "unreachable"
	codeTimeout     = "timeout"
	codeCanceled    = "canceled"
	codeBadAnswer   = "bad_answer"
	codeClosed      = "closed"
)

// impliedCodes are the codes assumed for their statuses. All of them mean that nothing was applied.
var impliedCodes = []protocol.Code{
	protocol.InvalidArgument,
	protocol.Unauthenticated,
	protocol.PermissionDenied,
	protocol.NotFound,
	protocol.MethodNotAllowed,
	protocol.PreconditionFailed,
	protocol.ValueTooLarge,
	protocol.KeyTooLong,
	protocol.UnsupportedMedia,
	protocol.NotOwner,
	protocol.NotSupported,
	protocol.RateLimited,
	protocol.InsufficientStorage,
}

// faultOf returns the error for an HTTP status that comes without a problem document, as in a response to
// HEAD or from a proxy.
func faultOf(status int) *Error {
	for _, code := range impliedCodes {
		if row := code.Info(); row.Status == status {
			return &Error{Status: status, Code: row.Name, Outcome: NotApplied, Retryable: row.Retryable}
		}
	}
	code := protocol.Internal.String()
	switch status {
	case 409:
		code = protocol.Conflict.String()
	case 502:
		code = "bad_gateway"
	case 503:
		code = "unavailable"
	case 504:
		code = "gateway_timeout"
	}
	return &Error{Status: status, Code: code, Outcome: Unknown, Retryable: status >= 500}
}

// refusal returns the error that a node would give with code, for a request that the client refuses in its place.
func refusal(code protocol.Code, detail string) *Error {
	return &Error{Status: code.Info().Status, Code: code.String(), Outcome: NotApplied, Detail: detail}
}
