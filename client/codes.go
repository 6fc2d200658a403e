package client

import "github.com/quoratedb/quorate/node/api"

// The client's own error codes; the server's are in api.Table. A code that gets no special handling,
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
var impliedCodes = []api.Code{api.InvalidArgument, api.Unauthenticated, api.PermissionDenied, api.NotFound, api.MethodNotAllowed,
	api.PreconditionFailed, api.ValueTooLarge, api.KeyTooLong, api.UnsupportedMedia, api.NotOwner, api.NotSupported,
	api.RateLimited, api.InsufficientStorage}

// faultOf returns the error for an HTTP status that comes without a problem document, as in a response to
// HEAD or from a proxy.
func faultOf(status int) *Error {
	for _, code := range impliedCodes {
		if row := &api.Table[code]; row.Status == status {
			return &Error{Status: status, Code: row.Name, Outcome: NotApplied, Retryable: row.Retryable}
		}
	}
	code := api.Internal.String()
	switch status {
	case 409:
		code = api.Conflict.String()
	case 502:
		code = "bad_gateway"
	case 503:
		code = "unavailable"
	case 504:
		code = "gateway_timeout"
	}
	return &Error{Status: status, Code: code, Outcome: Unknown, Retryable: status >= 500}
}
