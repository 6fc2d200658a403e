package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// ErrPartlyApplied is wrapped by the error of a call that failed after it had changed the ring. The call's outcome
// is then unknown, whatever the fault's code says.
var ErrPartlyApplied = errors.New("the request was partly applied")

// refuse returns an error of protocol's table.
func refuse(code protocol.Code, format string, args ...any) error {
	return render.Refuse(code, fmt.Sprintf(format, args...))
}

// commandError translates the error of a ring command. It takes a refusal to mean that the request is invalid.
func commandError(err error) error {
	refusal, isRefusal := errors.AsType[*hashring.Refusal](err)
	switch {
	case errors.Is(err, hashring.ErrUnknownBucket):
		return refuse(protocol.BucketNotFound, "there is no such bucket")
	case errors.Is(err, hashring.ErrExists):
		return refuse(protocol.Conflict, "the bucket already exists with different properties")
	case errors.Is(err, hashring.ErrNotSupported):
		return refuse(protocol.NotSupported, "the ring does not support this yet")
	case errors.Is(err, hashring.ErrNoCluster):
		return errNoCluster()
	case errors.Is(err, hashring.ErrTooMany) && isRefusal:
		return refuse(protocol.LimitReached, "%s", refusal.Detail)
	case isRefusal:
		return refuse(protocol.InvalidArgument, "%v", refusal)
	case errors.Is(err, hashring.ErrNotProposed):
		return refuse(protocol.QuorumUnavailable, "the Raft group has no leader that accepted the change: %v", err)
	case errors.Is(err, hashring.ErrMaybeProposed):
		return refuse(protocol.WriteQuorumTimeout, "%v", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return refuse(protocol.WriteQuorumTimeout, "the Raft group had not committed the change by the deadline")
	}
	return refuse(protocol.Internal, "the change failed: %v", err)
}

// conflictError is like commandError, but takes a refusal to mean that the ring's state does not allow the request.
func conflictError(err error) error {
	refusal, isRefusal := errors.AsType[*hashring.Refusal](err)
	notAboutState := errors.Is(err, hashring.ErrNotSupported) || errors.Is(err, hashring.ErrNoCluster)
	if isRefusal && !notAboutState {
		return refuse(protocol.Conflict, "%v", refusal)
	}
	return commandError(err)
}

func errNoCluster() error { return refuse(protocol.Starting, "the cluster has not been created yet") }
