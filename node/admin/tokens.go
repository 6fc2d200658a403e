package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/protocol"
)

// Tokens lists, creates and revokes the tokens of clients.
type Tokens struct {
	ring *ringAccess
}

// List returns all tokens, without their secrets.
func (t *Tokens) List(ctx context.Context) (*protocol.TokenList, error) {
	t.ring.RefreshRing(ctx) // an old list could hide a token that is valid
	ring, err := t.ring.known()
	if err != nil {
		return nil, err
	}
	list := &protocol.TokenList{Tokens: []protocol.Token{}}
	for i := range ring.Tokens {
		list.Tokens = append(list.Tokens, *describeToken(&ring.Tokens[i]))
	}
	return list, nil
}

// Create creates a token whose lifetime begins now. The result holds the only copy of its secret: the ring keeps
// just a hash.
func (t *Tokens) Create(ctx context.Context, timeout time.Duration, req *protocol.TokenRequest, now time.Time) (*protocol.Token, error) {
	token, err := newToken(req, now)
	if err != nil {
		return nil, err
	}
	secret := ""
	if !req.Certificate {
		var random [32]byte
		_, _ = rand.Read(random[:]) // it never fails
		secret = protocol.NewSecret(random)
		token.Hash = access.HashOf(secret)
	}
	_, err = t.ring.edit(timeout).commit(ctx, hashring.Command{Kind: hashring.KindCreateToken, CreateToken: token})
	switch {
	case errors.Is(err, hashring.ErrExists):
		return nil, refuse(protocol.Conflict, "there is already a token %s; choose another name, or revoke it first", token.Name)
	case errors.Is(err, hashring.ErrSame):
		// This call's own proposal was repeated, and the first one was committed.
	case err != nil:
		return nil, commandError(err)
	}
	doc := describeToken(token)
	doc.Secret = secret
	return doc, nil
}

// Revoke removes a token by its name.
func (t *Tokens) Revoke(ctx context.Context, timeout time.Duration, name string) error {
	if !protocol.ValidBucketName(name) { // it may be a secret, so the error does not repeat it
		return refuse(protocol.InvalidArgument, "a token is revoked by its name, which must match [a-z0-9][a-z0-9._-]{0,62}")
	}
	cmd := hashring.Command{Kind: hashring.KindRevokeToken, RevokeToken: &hashring.RevokeToken{Name: name}}
	_, err := t.ring.edit(timeout).commit(ctx, cmd)
	switch {
	case errors.Is(err, hashring.ErrUnknownToken):
		return refuse(protocol.NotFound, "there is no token %s", name)
	case err != nil:
		return commandError(err)
	}
	return nil
}

// newToken validates a request and returns its token, without a hash.
func newToken(req *protocol.TokenRequest, now time.Time) (*access.Token, error) {
	token := &access.Token{Name: req.Name, Limits: access.Limits(req.Limits), CreatedMS: now.UnixMilli()}
	for i, text := range req.Allow {
		rule, err := access.ParseRule(text)
		if err != nil {
			return nil, refuse(protocol.InvalidArgument, "rule %d: %v", i+1, err)
		}
		token.Rules = append(token.Rules, rule)
	}
	if err := checkTTL(req.TTLMS); err != nil {
		return nil, err
	}
	if req.TTLMS > 0 {
		token.ExpiresMS = token.CreatedMS + req.TTLMS
	}
	if err := hashring.CheckToken(token); err != nil {
		return nil, commandError(err)
	}
	return token, nil
}

func describeToken(token *access.Token) *protocol.Token {
	doc := &protocol.Token{
		Name:        token.Name,
		Limits:      protocol.TokenLimits(token.Limits),
		Certificate: token.Hash.IsZero(),
		CreatedMS:   token.CreatedMS,
		ExpiresMS:   token.ExpiresMS,
	}
	for _, rule := range token.Rules {
		doc.Allow = append(doc.Allow, rule.String())
	}
	return doc
}
