package access

import "time"

// Reason says why a request was refused.
type Reason uint8

// Reasons.
const (
	Unauthenticated Reason = iota // no valid credentials
	Denied                        // no rule allows it
	Limited                       // over a limit of the token
	Undecided                     // the node does not know the tokens yet
)

// String returns the API's error code.
func (r Reason) String() string {
	return [...]string{"unauthenticated", "permission_denied", "rate_limited", "starting"}[r]
}

// Refusal explains why a request is not served.
type Refusal struct {
	Reason Reason
	Detail string        // for the client; says nothing about what exists
	Wait   time.Duration // with Limited: when to try again
}

// Deny returns the refusal for a missing verb. It is the same whether or not the bucket or key exists.
func Deny(v Verb) *Refusal {
	return &Refusal{Reason: Denied, Detail: "no rule of these credentials allows " + v.String() + " here"}
}
