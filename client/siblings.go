package client

import (
	"strconv"

	"github.com/quoratedb/quorate/protocol"
)

// SiblingsError is the error of a read that found several concurrent values. It matches ErrSiblings and
// ErrConflict. To resolve the conflict, write a merged value With(Context), or let Update do so.
//
// It is an error rather than a Value because Context covers all the values: a caller who overlooked them
// would delete them with the next write.
type SiblingsError struct {
	Siblings []Sibling // newest first; nil after Head
	Count    int       // the number of siblings, at least 2
	Context  Context
	ETag     ETag
	Receipt  Receipt // zero in a listing or a watch
	Node     string  // the coordinating node; set only by Get and Head

	cause Error
}

// Error never contains a key or a value.
func (e *SiblingsError) Error() string { return e.cause.Error() }

// Unwrap returns an *Error with the code "siblings". That has no Context, so code that handles every *Error
// alike cannot overwrite the siblings.
func (e *SiblingsError) Unwrap() error { return &e.cause }

// newSiblingsError returns the error for a key of a bucket that has count values.
func newSiblingsError(o protocol.Op, bucket string, count int) *SiblingsError {
	return &SiblingsError{
		Count: count,
		cause: Error{
			Op:     o.String(),
			Bucket: bucket,
			Code:   protocol.Siblings.String(),
			Status: protocol.Siblings.Info().Status,
			Detail: "the key has " + strconv.Itoa(count) + " concurrent values; merge them (see Update and Merge), or read with Newest",
		},
	}
}

// hasSiblings reports whether a response without a fault stands for several values. HTTP says so with 409,
// and frames with 300.
func (p *response) hasSiblings() bool { return p.Status == 409 || p.Status == 300 }

// siblingsError returns the error for a call whose response has siblings.
func (k *call) siblingsError() *SiblingsError {
	p := &k.resp
	e := newSiblingsError(k.req.Op, k.req.Bucket, int(p.Siblings))
	if k.req.Op != protocol.OpHead {
		e.Siblings = p.siblings
	}
	e.Context = Context(p.Context)
	e.ETag = p.etag
	e.Receipt = receiptOf(p.Receipt)
	e.Node = p.ServedBy
	e.cause.Node = p.ServedBy
	e.cause.Attempts = k.attempts
	return e
}
