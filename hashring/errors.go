package hashring

import (
	"errors"
	"fmt"
)

// Refusal explains why a command changed nothing. It is plain data, and errors.Is compares only its code,
// so it survives a peer RPC as JSON.
type Refusal struct {
	Code   string `json:"code"`             // one of the codes below
	Detail string `json:"detail,omitempty"` // a sentence for humans
	// Other is the conflicting store, for example with ErrNameTaken or ErrBootNotNewer.
	Other *Store `json:"other,omitempty"`
}

func (r *Refusal) Error() string {
	if r.Detail == "" {
		return r.Code
	}
	return r.Code + ": " + r.Detail
}

// Is makes errors.Is compare codes.
func (r *Refusal) Is(target error) bool {
	t, ok := target.(*Refusal)
	return ok && t.Code == r.Code
}

// Errors returned by Apply. Match them with errors.Is; use errors.As with *Refusal for details.
var (
	// ErrInvalid: the command is invalid.
	ErrInvalid error = &Refusal{Code: "invalid"}
	// ErrNotSupported: the bucket's mode does not allow the command.
	ErrNotSupported error = &Refusal{Code: "not_supported"}
	// ErrNoCluster: the first command must be init.
	ErrNoCluster error = &Refusal{Code: "no_cluster"}
	// ErrExists: the cluster or bucket exists with different properties.
	ErrExists error = &Refusal{Code: "exists"}
	// ErrSame: the state is already as requested.
	ErrSame error = &Refusal{Code: "same"}
	// ErrUnknownBucket: no bucket of that name.
	ErrUnknownBucket error = &Refusal{Code: "unknown_bucket"}
	// ErrUnknownToken: no token of that name.
	ErrUnknownToken error = &Refusal{Code: "unknown_token"}
	// ErrUnknownStore: no store of that id.
	ErrUnknownStore error = &Refusal{Code: "unknown_store"}
	// ErrBootNotNewer: the store was rolled back or cloned (D6).
	ErrBootNotNewer error = &Refusal{Code: "boot_not_newer"}
	// ErrNameTaken: another store that is not retired has the node name.
	ErrNameTaken error = &Refusal{Code: "name_taken"}
	// ErrRetired: a retired store cannot rejoin; its node needs a new store.
	ErrRetired error = &Refusal{Code: "retired"}
	// ErrStaleEpoch: the command was made for an older configuration.
	ErrStaleEpoch error = &Refusal{Code: "stale_epoch"}
	// ErrLastFull: a partition would lose its last full owner, or a strong set its majority.
	ErrLastFull error = &Refusal{Code: "last_full_owner"}
	// ErrUnsettled: the current state of the partition's replicas does not allow the command.
	ErrUnsettled error = &Refusal{Code: "unsettled"}
	// ErrTooMany: the command would exceed a limit.
	ErrTooMany error = &Refusal{Code: "too_many"}
	// ErrNoRoom: there are not enough stores, zones or disk space.
	ErrNoRoom error = &Refusal{Code: "no_room"}
	// ErrMalformed: the bytes are not a command or state in a known format.
	ErrMalformed = errors.New("malformed ring data")
)

// refuse returns a Refusal with the code of kind and a formatted detail.
func refuse(kind error, format string, args ...any) *Refusal {
	var r *Refusal
	errors.As(kind, &r)
	return &Refusal{Code: r.Code, Detail: fmt.Sprintf(format, args...)}
}

func (r *Refusal) because(of *Store) *Refusal {
	other := *of
	r.Other = &other
	return r
}

// NoRoom returns an ErrNoRoom with a formatted detail, for a refusal that is found by planning instead of by Apply.
func NoRoom(format string, args ...any) *Refusal { return refuse(ErrNoRoom, format, args...) }
