package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
	quorate "github.com/quoratedb/quorate/node"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// secured is a real cluster with trust directories.
type secured struct {
	t *testing.T
	*testcluster.Cluster
	ca    *authority.Authority
	only  string // a directory with only ca.crt
	admin *Client
}

func orFatal[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startSecured(t *testing.T) *secured {
	s := &secured{t: t, ca: orFatal(authority.Create(t.TempDir())), only: t.TempDir()}
	s.Cluster = orFatal(testcluster.Start(2, func(c *quorate.Config) { c.Trust = s.issue(trust.Node, c.Name) }))
	t.Cleanup(func() { _ = s.Stop() })
	s.admin = s.client(Config{Trust: s.issue(trust.Admin, "admin")})
	err := os.WriteFile(filepath.Join(s.only, trust.CAFile), orFatal(os.ReadFile(filepath.Join(s.ca.Dir("admin"), trust.CAFile))), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *secured) issue(role trust.Role, name string) string {
	return orFatal(s.ca.Issue(authority.Subject{Identity: trust.Identity{Role: role, Name: name}}, time.Hour))
}

func (s *secured) client(cfg Config) *Client {
	cfg.Endpoints = []string{s.Nodes[1].APIAddr()}
	c := orFatal(New(cfg))
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

// call sends an admin request to the first node.
func (s *secured) call(method, path, body string) []byte {
	s.t.Helper()
	q := &webRequest{method: method, path: path, limit: 1 << 20}
	if body != "" {
		q.body = []byte(body)
	}
	status, reply, err := s.admin.web.do(s.t.Context(), &target{base: "https://" + s.Nodes[0].APIAddr()}, q)
	if err != nil || status >= 300 {
		s.t.Fatalf("%s %s: got %d %s, %v; want success", method, path, status, reply, err)
	}
	return reply
}

func (s *secured) token(name, more string) string {
	var made struct{ Secret string }
	_ = json.Unmarshal(s.call(http.MethodPost, "/v1/tokens", fmt.Sprintf(`{"name":%q,%s}`, name, more)), &made)
	return made.Secret
}

func (s *secured) revoke(name string) { s.call(http.MethodDelete, "/v1/tokens/"+name, "") }

func (s *secured) dial(dir, secret string) (*FramesConn, error) {
	cfg := FramesConfig{Bearer: secret}
	if dir != "" {
		cfg.TLS = orFatal(trust.Open(dir)).ClientConfig()
	}
	c, err := DialFrames(s.t.Context(), s.Nodes[1].FramesAddr(), cfg)
	if err == nil {
		s.t.Cleanup(func() { _ = c.Close() })
	}
	return c, err
}

func TestSecuredCluster(t *testing.T) {
	s := startSecured(t)
	s.call(http.MethodPost, "/v1/buckets", `{"name":"firm","mode":"strong"}`)
	for name, transport := range map[string]Transport{"http": HTTP, "frames": Frames} {
		t.Run("rotation over "+name, func(t *testing.T) { s.rotation(t, name, transport) })
	}
	t.Run("strangers on frames", s.strangersOnFrames)
	t.Run("rules on frames", s.rulesOnFrames)
	t.Run("limits on frames", s.limitsOnFrames)
	t.Run("lists", s.lists)
	t.Run("a writer learns no number", s.aWriterLearnsNoNumber)
	t.Run("a certificate", func(t *testing.T) {
		s.token("app", `"allow":["write:default"],"certificate":true`)
		c := s.client(Config{Trust: s.issue(trust.Client, "app"), Transport: Frames})
		if err := c.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Bucket("default").Put(t.Context(), "k", nil); err != nil {
			t.Error(err)
		}
	})
}

// rotation replaces the token of a busy client and revokes the old one. No call fails.
func (s *secured) rotation(t *testing.T, name string, transport Transport) {
	const rules = `"allow":["read,write:default/in/"]`
	c := s.client(Config{Trust: s.only, Token: s.token(name+"0", rules), Transport: transport})
	if err := c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	b := c.Bucket("default")
	var calls sync.RWMutex // held by running calls
	var done atomic.Bool
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for !done.Load() {
				calls.RLock()
				if _, err := b.Put(context.Background(), fmt.Sprint("in/", i), make([]byte, 100<<10*(i%2))); err != nil {
					t.Error(err)
					done.Store(true)
				}
				calls.RUnlock()
			}
		})
	}
	for i := range 3 {
		if err := c.SetToken(s.token(fmt.Sprint(name, i+1), rules)); err != nil {
			t.Error(err)
		}
		calls.Lock() // the calls with the old token have returned
		old := fmt.Sprint(name, i)
		calls.Unlock()
		s.revoke(old)
	}
	done.Store(true)
	wg.Wait()
	if _, err := b.Get(t.Context(), "out/k"); !errors.Is(err, ErrPermissionDenied) {
		t.Errorf("outside the rule: %v", err)
	}
	s.revoke(name + "3")
	for range 4 { // on the open connections, and on new ones
		var e *Error
		if _, err := b.Put(t.Context(), "in/0", nil); !errors.Is(err, ErrUnauthenticated) || !errors.As(err, &e) || e.Outcome == Applied {
			t.Errorf("a write with a revoked token gave %v, want ErrUnauthenticated and an outcome other than applied", err)
		}
	}
}

func (s *secured) strangersOnFrames(t *testing.T) {
	revoked := s.token("gone", `"allow":["admin"]`)
	s.revoke("gone")
	for name, c := range map[string][2]string{
		"plain":                         {},
		"no credentials":                {s.only},
		"an unknown token":              {s.only, protocol.NewSecret([32]byte{})},
		"a revoked token":               {s.only, revoked},
		"an expired token":              {s.only, s.expired()},
		"a node's certificate":          {s.ca.Dir("n1")},
		"a certificate without a token": {s.issue(trust.Client, "nobody")},
	} {
		_, err := s.dial(c[0], c[1])
		if no, ok := errors.AsType[*protocol.RefusedError](err); !ok || no.Code != protocol.RefusedToken || no.Node != "" {
			t.Errorf("%s: got %v, want a refusal of the token that does not name the node", name, err)
		}
	}
}

func (s *secured) expired() string {
	secret := s.token("brief", `"allow":["admin"],"ttl_ms":1`)
	<-time.After(time.Millisecond)
	return secret
}

// framesVerbs holds every operation of frames and its verb.
var framesVerbs = map[protocol.Op]string{
	protocol.OpGet:       "read",
	protocol.OpHead:      "read",
	protocol.OpPut:       "write",
	protocol.OpDelete:    "write",
	protocol.OpIncrement: "read,write",
	protocol.OpExpire:    "write",
	protocol.OpRing:      "",
}

func framesStatus(t *testing.T, c *FramesConn, op protocol.Op, bucket, key string) int {
	q := protocol.Request{Op: op}
	if op != protocol.OpRing {
		q.Bucket, q.Key = bucket, []byte(key)
	}
	var r protocol.Reply
	if err := c.Do(t.Context(), &q, &r); err != nil {
		t.Fatalf("the %v request got no reply: %v", op, err)
	}
	return int(r.Status)
}

func (s *secured) rulesOnFrames(t *testing.T) {
	for op := range protocol.Op(64) {
		var decoded protocol.Request
		valid := protocol.DecodeRequest(protocol.AppendRequest(nil, &protocol.Request{Op: op}), &decoded, new(protocol.TextCache)) == nil
		if _, listed := framesVerbs[op]; valid != listed {
			t.Errorf("operation %d: decoded %v, in framesVerbs %v", op, valid, listed)
		}
	}
	for _, has := range []string{"read", "write", "read,write", "list"} {
		c := orFatal(s.dial(s.only, s.token(strings.ReplaceAll(has, ",", "-"), `"allow":["`+has+`:default/p/","metrics"]`)))
		for op, verb := range framesVerbs {
			for _, at := range [][2]string{{"default", "p/k"}, {"default", "p"}, {"firm", "p/k"}, {"absent", "p/k"}} {
				allowed := verb == "" || strings.Contains(has, verb) && at == [2]string{"default", "p/k"}
				if status := framesStatus(t, c, op, at[0], at[1]); (status != 403) != allowed || status == 401 {
					t.Errorf("%v of %v with %s: %d", op, at, has, status)
				}
			}
		}
	}
}

func (s *secured) aWriterLearnsNoNumber(t *testing.T) {
	ctx, secret := t.Context(), s.token("sender", `"allow":["write:*"]`)
	for name, transport := range map[string]Transport{"http": HTTP, "frames": Frames} {
		c := s.client(Config{Trust: s.only, Token: secret, Transport: transport})
		if err := c.Ready(ctx); err != nil {
			t.Fatal(err)
		}
		for _, bucket := range []string{"default", "firm"} {
			orFatal(s.admin.Bucket(bucket).Increment(ctx, name, 483920))
			if n, err := c.Bucket(bucket).Increment(ctx, name, 0); !errors.Is(err, ErrPermissionDenied) {
				t.Errorf("an increment in %s over %s: got %+v, %v", bucket, name, n, err)
			}
		}
		deleted := orFatal(c.Bucket("default").Delete(ctx, name))
		if seen := orFatal(version.ParseContext(string(deleted.Context))); seen.Counter != nil {
			t.Errorf("a delete over %s returned the counter in its context: %+v", name, *seen.Counter)
		}
	}
}

func (s *secured) limitsOnFrames(t *testing.T) {
	secret := s.token("tight", `"allow":["read:*"],"limits":{"connections":1,"bytes_per_s":1}`)
	c := orFatal(s.dial(s.only, secret))
	if _, err := s.dial(s.only, secret); err == nil || !strings.Contains(err.Error(), "limit of connections") {
		t.Errorf("a second connection: %v", err)
	}
	first := framesStatus(t, c, protocol.OpGet, "default", "none")
	second := framesStatus(t, c, protocol.OpGet, "default", "none")
	if first != 404 || second != 429 {
		t.Errorf("statuses %d and %d", first, second)
	}
}

// lists checks on real stores that neither start nor a cursor leads out of the prefix.
func (s *secured) lists(t *testing.T) {
	c := s.client(Config{Trust: s.only, Token: s.token("lister", `"allow":["list,read:*/m/"]`)})
	for _, bucket := range []string{"default", "firm"} {
		for _, key := range []string{"a-secret", "b-secret", "m/1", "z-secret"} {
			s.call(http.MethodPut, "/v1/kv/"+bucket+"/"+key, "v")
		}
		var page struct{ Cursor string }
		_ = json.Unmarshal(s.call(http.MethodGet, "/v1/kv/"+bucket+"?limit=1", ""), &page)
		for _, query := range []string{"", "&start=a", "&start=n", "&cursor=" + page.Cursor, "&values=true&start=m/2"} {
			status, body, err := c.web.get(t.Context(), c.seeds[0], "/v1/kv/"+bucket+"?prefix=m/"+query, nil, 1<<20)
			if err != nil || status != 200 || strings.Contains(string(body), "secret") {
				t.Errorf("listing %s with %q gave %d %s, %v; want 200 and no secret", bucket, query, status, body, err)
			}
		}
	}
}

func TestATokenNeedsTLS(t *testing.T) {
	secret := protocol.NewSecret([32]byte{})
	for want, cfg := range map[string]Config{
		"only over TLS": {Endpoints: []string{"127.0.0.1:1"}, Token: secret},
		"not a secret":  {Endpoints: []string{"https://127.0.0.1:1"}, Token: secret + "\r\nX: y"},
		"must be https": {Endpoints: []string{"http://127.0.0.1:1"}, Trust: t.TempDir()},
	} {
		if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
