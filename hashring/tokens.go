package hashring

import (
	"slices"
	"strings"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/protocol"
)

// RevokeToken deletes a token.
type RevokeToken struct {
	Name string `json:"name"`
}

// Token finds a token by its name.
func (s *State) Token(name string) (*access.Token, bool) {
	i, ok := s.findToken(name)
	if !ok {
		return nil, false
	}
	return &s.Tokens[i], true
}

func (s *State) findToken(name string) (int, bool) {
	return slices.BinarySearchFunc(s.Tokens, name, func(t access.Token, name string) int { return strings.Compare(t.Name, name) })
}

func (s *State) createToken(t *access.Token) error {
	i, exists := s.findToken(t.Name)
	switch {
	case exists && s.Tokens[i].Equal(*t):
		return refuse(ErrSame, "token %s", t.Name)
	case exists:
		return refuse(ErrExists, "there is already a token %s", t.Name)
	case len(s.Tokens) >= access.MaxTokens:
		return refuse(ErrTooMany, "a cluster can have at most %d tokens: revoke one, such as one that has expired", access.MaxTokens)
	}
	s.Tokens = slices.Insert(slices.Clone(s.Tokens), i, *t)
	return nil
}

func (s *State) revokeToken(name string) error {
	i, ok := s.findToken(name)
	if !ok {
		return refuse(ErrUnknownToken, "token %s", clip(name))
	}
	s.Tokens = slices.Concat(s.Tokens[:i], s.Tokens[i+1:])
	return nil
}

// CheckToken validates a token. It fails with ErrInvalid.
func CheckToken(t *access.Token) error {
	if !protocol.ValidBucketName(t.Name) {
		return refuse(ErrInvalid, "token name %q does not match [a-z0-9][a-z0-9._-]{0,%d}", clip(t.Name), MaxName-1)
	}
	if err := t.Check(); err != nil {
		return refuse(ErrInvalid, "%v", err)
	}
	for _, r := range t.Rules {
		if r.Bucket != access.AnyBucket && !protocol.ValidBucketName(r.Bucket) {
			return refuse(ErrInvalid, "%q in a rule is neither a bucket name nor *", clip(r.Bucket))
		}
	}
	return nil
}

func (s *State) checkTokens() error {
	if len(s.Tokens) > access.MaxTokens {
		return refuse(ErrInvalid, "%d tokens, the limit is %d", len(s.Tokens), access.MaxTokens)
	}
	for i := range s.Tokens {
		if err := CheckToken(&s.Tokens[i]); err != nil {
			return err
		}
		if i > 0 && s.Tokens[i-1].Name >= s.Tokens[i].Name {
			return refuse(ErrInvalid, "token %s out of order", s.Tokens[i].Name)
		}
	}
	return nil
}

// KeptTokens is like Kept for the tokens.
func (r *Ring) KeptTokens(old *Ring) bool {
	return r.descendsFrom(old) && r.since.tokens <= old.Version
}
