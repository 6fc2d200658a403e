package httpapi

import (
	"crypto/rand"
	"errors"
	"net/http"
	"strconv"

	"github.com/gorilla/mux"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// tokenJSON is a token as administrators see it. No route shows its hash.
type tokenJSON struct {
	Name        string        `json:"name"`
	Allow       access.Rules  `json:"allow"`
	Limits      access.Limits `json:"limits"`
	Certificate bool          `json:"certificate"`
	CreatedMS   int64         `json:"created_ms"`
	ExpiresMS   int64         `json:"expires_ms,omitempty"`
	Secret      string        `json:"secret,omitempty"` // only in the reply to its creation
}

func showToken(t *access.Token) tokenJSON {
	return tokenJSON{Name: t.Name, Allow: t.Rules, Limits: t.Limits, Certificate: t.Hash.IsZero(), CreatedMS: t.CreatedMS, ExpiresMS: t.ExpiresMS}
}

// tokenBody is the body of a POST.
type tokenBody struct {
	Name        string        `json:"name"`
	Allow       []string      `json:"allow"`
	Limits      access.Limits `json:"limits"`
	Certificate bool          `json:"certificate"`
	TTLMS       int64         `json:"ttl_ms"` // 0: no expiry
}

// checkTokenCaller refuses callers without credentials even while the cluster accepts them. Otherwise anybody
// could make a token that still works once credentials are required.
func (c *call) checkTokenCaller() *render.Fault {
	switch {
	case c.who == nil:
		return render.Refuse(protocol.NotSupported, "tokens need a node that was started with --trust")
	case c.who.Anonymous():
		return c.refuse(&access.Refusal{Reason: access.Unauthenticated, Detail: "tokens are managed only over TLS, with an admin certificate or token"})
	}
	return nil
}

func (c *call) listTokens() {
	f := c.checkTokenCaller()
	if f == nil {
		c.a.refresh.wait(c.ctx) // an old list could hide a token that is valid
	}
	ring := c.a.b.Ring()
	if f == nil && ring == nil {
		f = render.Refuse(protocol.Starting, "the node does not know the ring yet")
	}
	if f != nil {
		c.fail(f)
		return
	}
	out := struct {
		Tokens []tokenJSON `json:"tokens"`
	}{[]tokenJSON{}}
	for i := range ring.Tokens {
		out.Tokens = append(out.Tokens, showToken(&ring.Tokens[i]))
	}
	c.json(http.StatusOK, out)
}

func (c *call) createToken() {
	var body tokenBody
	var t access.Token
	f := c.checkTokenCaller()
	if f == nil {
		f = c.decode(&body, maxControlBody)
	}
	if f == nil {
		t, f = c.newToken(&body)
	}
	if f == nil {
		c.action.Target = t.Name
		f = c.awaitFeature(hashring.FeatureTrust, "a token")
	}
	if f != nil {
		c.fail(f)
		return
	}
	secret := ""
	if !body.Certificate {
		var random [32]byte
		_, _ = rand.Read(random[:]) // it never fails
		secret = protocol.NewSecret(random)
		t.Hash = access.HashOf(secret)
	}
	switch _, err := c.propose(hashring.Command{Kind: hashring.KindCreateToken, CreateToken: &t}); {
	case errors.Is(err, hashring.ErrExists):
		c.fail(render.Refuse(protocol.Conflict, "there is already a token "+t.Name+"; choose another name, or revoke it first"))
	case err != nil && !errors.Is(err, hashring.ErrSame): // the same: this request's proposal was repeated
		c.fail(proposeFault(err))
	default:
		out := showToken(&t)
		out.Secret = secret
		c.w.Header()[hdrCacheControl] = valNoStore
		c.json(http.StatusCreated, out)
	}
}

// newToken validates the body and returns its token, without a hash.
func (c *call) newToken(body *tokenBody) (access.Token, *render.Fault) {
	t := access.Token{Name: body.Name, Limits: body.Limits, CreatedMS: c.start.UnixMilli()}
	for i, text := range body.Allow {
		rule, err := access.ParseRule(text)
		if err != nil {
			return t, render.Refuse(protocol.InvalidArgument, "rule "+strconv.Itoa(i+1)+": "+err.Error())
		}
		t.Rules = append(t.Rules, rule)
	}
	switch {
	case body.TTLMS < 0 || body.TTLMS > render.MaxTTL.Milliseconds():
		return t, render.Refuse(protocol.InvalidArgument, "ttl_ms must be between 1 ms and 100 years, or 0 for no expiry")
	case body.TTLMS > 0:
		t.ExpiresMS = t.CreatedMS + body.TTLMS
	}
	if err := hashring.CheckToken(&t); err != nil {
		return t, proposeFault(err)
	}
	return t, nil
}

func (c *call) revokeToken() {
	name := mux.Vars(c.r)["id"]
	f := c.checkTokenCaller()
	if f == nil && !protocol.ValidBucketName(name) {
		f = render.Refuse(protocol.InvalidArgument, "a token is revoked by its name, which must match [a-z0-9][a-z0-9._-]{0,62}")
	}
	if f == nil {
		f = c.awaitFeature(hashring.FeatureTrust, "a token")
	}
	if f != nil {
		c.fail(f)
		return
	}
	switch _, err := c.propose(hashring.Command{Kind: hashring.KindRevokeToken, RevokeToken: &hashring.RevokeToken{Name: name}}); {
	case errors.Is(err, hashring.ErrUnknownToken):
		c.fail(render.Refuse(protocol.NotFound, "there is no token "+name))
	case err != nil:
		c.fail(proposeFault(err))
	default:
		h := c.headers()
		c.localHeaders(h)
		c.send(http.StatusNoContent, h, nil)
	}
}
