package access

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/protocol"
)

// Bounds on tokens. They are part of the ring state, which must stay small.
const (
	MaxTokens    = 256
	MaxRules     = 16   // per token; a request is compared with each
	MaxRuleBytes = 1024 // the text of one token's rules
	MaxLimit     = 1 << 40
)

// Token gives rules and limits to whoever knows its secret. States share it, so it must not be modified.
type Token struct {
	Name string `json:"name"`
	// Hash is that of the secret. If it is zero there is no secret, and the token applies to the client
	// certificates that bear its name.
	Hash      Hash   `json:"hash,omitzero"`
	Rules     Rules  `json:"rules"`
	Limits    Limits `json:"limits,omitzero"`
	CreatedMS int64  `json:"created_ms"`           // Unix ms
	ExpiresMS int64  `json:"expires_ms,omitempty"` // Unix ms; 0 means never
}

// Limits bounds what a token may use of each node. 0 means no limit.
type Limits struct {
	Requests    int64 `json:"requests_per_s,omitempty"` // each key of a batch counts
	Bytes       int64 `json:"bytes_per_s,omitempty"`    // sent and received
	Connections int64 `json:"connections,omitempty"`
}

// Check validates a token, except for the syntax of its name and of bucket names.
func (t *Token) Check() error {
	size := 0
	for _, r := range t.Rules {
		if err := r.check(); err != nil {
			return err
		}
		size += len(r.String())
	}
	switch l := t.Limits; {
	case len(t.Rules) == 0 || len(t.Rules) > MaxRules:
		return fmt.Errorf("a token must have 1 to %d rules, not %d", MaxRules, len(t.Rules))
	case size > MaxRuleBytes:
		return fmt.Errorf("the rules have %d bytes, the limit is %d", size, MaxRuleBytes)
	case min(l.Requests, l.Bytes, l.Connections) < 0 || max(l.Requests, l.Bytes, l.Connections) > MaxLimit:
		return fmt.Errorf("a limit must be from 1 to %d, or 0 for none", int64(MaxLimit))
	case t.CreatedMS < 0 || t.ExpiresMS < 0:
		return errors.New("a time must not be negative")
	}
	return nil
}

// Equal reports whether all fields are the same.
func (t Token) Equal(u Token) bool {
	return t.Name == u.Name && t.Hash == u.Hash && slices.Equal(t.Rules, u.Rules) && t.Limits == u.Limits &&
		t.CreatedMS == u.CreatedMS && t.ExpiresMS == u.ExpiresMS
}

// Expired reports whether the token has expired at a time in Unix ms.
func (t *Token) Expired(nowMS int64) bool { return t.ExpiresMS != 0 && nowMS >= t.ExpiresMS }

// Hash is the SHA-256 of a secret. A secret is 256 random bits, so a slow hash or a salt would add nothing.
// Secrets are compared only by their hashes: timing can reveal bits of a hash, which do not lead to a secret.
type Hash [sha256.Size]byte

// HashOf hashes a secret.
func HashOf(secret string) Hash {
	var buf [protocol.SecretLength]byte
	return sha256.Sum256(append(buf[:0], secret...))
}

// IsZero reports whether h is the hash of no secret.
func (h Hash) IsZero() bool { return h == Hash{} }

func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

func (h *Hash) UnmarshalText(b []byte) error {
	if len(b) != 2*len(h) {
		return fmt.Errorf("a hash has %d hex digits, not %d", 2*len(h), len(b))
	}
	_, err := hex.Decode(h[:], b)
	return err
}
