package httpapi

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// door says who may call a route, and how to call it.
type door struct {
	// rule is the least rule that opens it, or anybody, or anyToken. Keys are in bucket fixed under in/.
	rule        string
	query, body string
	slow        bool // an allowed call takes seconds
}

const (
	anybody  = "anybody"
	anyToken = "any token"
	hidden   = "hidden-key" // must appear in no log
	inKey64  = "aW4vaGlkZGVuLWtleQ"
)

// doors holds every route. TestEveryRouteHasADoor fails if one is missing.
var doors = map[string]door{
	"GET /v1/kv/{bucket}/{key}":       {rule: "read:fixed/in/"},
	"PUT /v1/kv/{bucket}/{key}":       {rule: "write:fixed/in/", body: "hidden-value"},
	"DELETE /v1/kv/{bucket}/{key}":    {rule: "write:fixed/in/"},
	"GET /keys/{key}":                 {rule: "read:default/in/"},
	"PUT /keys/{key}":                 {rule: "write:default/in/", body: "hidden-value"},
	"DELETE /keys/{key}":              {rule: "write:default/in/"},
	"GET /keys":                       {rule: "read:default/in/", query: "key64=" + inKey64},
	"PUT /keys":                       {rule: "write:default/in/", query: "key64=" + inKey64},
	"DELETE /keys":                    {rule: "write:default/in/", query: "key64=" + inKey64},
	"GET /v1/kv/{bucket}":             {rule: "list:fixed/in/", query: "prefix=in/" + hidden},
	"PUT /v1/kv/{bucket}":             {rule: "write:fixed/in/", query: "key64=" + inKey64},
	"DELETE /v1/kv/{bucket}":          {rule: "write:fixed/in/", query: "key64=" + inKey64},
	"GET /v1/watch/{bucket}":          {rule: "list:fixed/in/", query: "values=false&prefix=in/" + hidden},
	"POST /v1/kv/{bucket}:get":        {rule: "read:fixed/in/", body: `{"keys":["in/hidden-key"]}`},
	"POST /v1/kv/{bucket}:batch":      {rule: "write:fixed/in/", body: `{"operations":[{"op":"delete","key64":"` + inKey64 + `"}]}`},
	"GET /v1/inspect/{bucket}/{key}":  {rule: "read:fixed/in/"},
	"GET /v1/inspect/{bucket}":        {rule: "read:fixed/in/", query: "key64=" + inKey64},
	"GET /v1/counter/{bucket}/{key}":  {rule: "read:fixed/in/"},
	"POST /v1/counter/{bucket}/{key}": {rule: "read,write:fixed/in/", body: `{"delta":1}`},
	"GET /v1/counter/{bucket}":        {rule: "read:fixed/in/", query: "key64=" + inKey64},
	"POST /v1/counter/{bucket}":       {rule: "read,write:fixed/in/", query: "key64=" + inKey64, body: `{"delta":1}`},
	"POST /v1/expire/{bucket}/{key}":  {rule: "write:fixed/in/", query: "ttl=1s"},
	"POST /v1/expire/{bucket}":        {rule: "write:fixed/in/", query: "ttl=1s&key64=" + inKey64},
	"GET /v1/cluster/locate":          {rule: "read:fixed/in/", query: "bucket=fixed&key=in/" + hidden},

	"GET /v1/buckets":             {rule: anyToken},
	"GET /v1/buckets/{bucket}":    {rule: "read,write,list:fixed/in/"},
	"POST /v1/buckets":            {rule: "admin:fixed", body: `{"name":"fixed"}`},
	"PATCH /v1/buckets/{bucket}":  {rule: "admin:fixed", body: `{"r":2}`},
	"DELETE /v1/buckets/{bucket}": {rule: "admin:fixed"},

	"GET /v1/tokens":         {rule: "admin"},
	"POST /v1/tokens":        {rule: "admin"},
	"DELETE /v1/tokens/{id}": {rule: "admin"},

	"GET /v1/cluster":              {rule: "metrics"},
	"GET /v1/cluster/safe-to-stop": {rule: "metrics"},
	"GET /v1/operations":           {rule: "metrics"},
	"GET /v1/operations/{id}":      {rule: "metrics"},
	"GET /v1/overview":             {rule: "metrics"},
	"GET /v1/hints":                {rule: "metrics"},
	"GET /v1/repair":               {rule: "metrics"},
	"GET /metrics":                 {rule: "metrics"},

	"POST /v1/cluster/primaries":          {rule: "admin"},
	"POST /v1/cluster/trust":              {rule: "admin"},
	"POST /v1/cluster/recover":            {rule: "admin"},
	"POST /v1/cluster/home-zone":          {rule: "admin"},
	"POST /v1/cluster/replicas":           {rule: "admin"},
	"POST /v1/cluster/plans":              {rule: "admin"},
	"POST /v1/cluster/plans/{id}":         {rule: "admin"},
	"POST /v1/operations/{id}":            {rule: "admin"},
	"POST /v1/nodes/{id}":                 {rule: "admin"},
	"POST /v1/repair":                     {rule: "admin"},
	"GET /v1/snapshots":                   {rule: "admin"},
	"POST /v1/snapshots/{bucket}/scan":    {rule: "admin"},
	"POST /v1/snapshots/{bucket}/read":    {rule: "admin"},
	"POST /v1/snapshots/{bucket}/restore": {rule: "admin"},
	"GET /v1/hotkeys":                     {rule: "admin"}, // it shows keys
	"GET /debug/pprof/cmdline":            {rule: "admin"},
	"GET /debug/pprof/profile":            {rule: "admin", slow: true},
	"GET /debug/pprof/trace":              {rule: "admin", slow: true},
	"GET /debug/pprof/symbol":             {rule: "admin"},
	"POST /debug/pprof/symbol":            {rule: "admin"},
	"GET /debug/pprof/{name}":             {rule: "admin"},

	"GET /v1/cluster/ring": {rule: anyToken},
	"GET /openapi.json":    {rule: anyToken},
	"GET /console":         {rule: anybody},
	"GET /console/{page}":  {rule: anybody},
	"GET /livez":           {rule: anybody},
	"GET /readyz":          {rule: anybody},
}

func TestEveryRouteHasADoor(t *testing.T) {
	left := maps.Clone(doors)
	r := newRig(t, func(o *rigOptions) { o.Profile = true })
	for _, route := range r.h.routes() {
		for _, method := range web.Methods {
			if route.Operation(method) == nil || method == http.MethodHead {
				continue
			}
			name := method + " " + route.Name()
			if _, ok := doors[name]; !ok {
				t.Errorf("%s is missing from the table doors in access_test.go: add it with the rule that it needs", name)
			}
			delete(left, name)
		}
	}
	for route := range left {
		t.Errorf("%s is in the table, but is no route", route)
	}
}

func TestARouteWithoutANeedDoesNotStart(t *testing.T) {
	r := newRig(t)
	defer func() {
		if recover() == nil {
			t.Error("a route without Needs was accepted")
		}
	}()
	r.h.newRouter([]web.Route{{Path: "/v1/new", Get: &web.Operation{}}})
}

// guarded is a server with a guard, on a real port.
type guarded struct {
	*rig
	addr     string
	ca       *authority.Authority
	tls      *http.Client // shows no certificate
	optional atomic.Bool  // the trust mode is accept
	ahead    atomic.Int64 // how far the clock is ahead

	mu  sync.Mutex
	log bytes.Buffer

	beforeLine atomic.Pointer[func()] // if set, it is called before a line is logged
}

func (g *guarded) Write(p []byte) (int, error) {
	if before := g.beforeLine.Load(); before != nil {
		(*before)()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.log.Write(p)
}

func (g *guarded) logged() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.log.String()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func issue(ca *authority.Authority, role trust.Role, name string) *trust.Dir {
	return must(trust.Open(must(ca.Issue(authority.Subject{Identity: trust.Identity{Role: role, Name: name}}, 24*time.Hour))))
}

// newGuarded starts the server. Its clock stands still.
func newGuarded(t *testing.T) *guarded {
	g := &guarded{ca: must(authority.Create(t.TempDir()))}
	began := time.Now()
	g.rig = newRig(t, func(o *rigOptions) {
		o.Trust = issue(g.ca, trust.Node, "n1")
		o.Required = func() bool { return !g.optional.Load() }
		o.Now = func() time.Time { return began.Add(time.Duration(g.ahead.Load())) }
		o.Log = slog.New(slog.NewTextHandler(g, &slog.HandlerOptions{Level: slog.LevelError}))
		o.Profile = true
	})
	l := g.listen()
	g.addr = l.Addr().String()
	g.h.Serve(l)
	g.tls = g.showing(nil)
	return g
}

// showing returns a client that presents the certificate in dir, if any.
func (g *guarded) showing(dir *trust.Dir) *http.Client {
	cfg := &tls.Config{InsecureSkipVerify: true}
	if dir != nil {
		cfg.GetClientCertificate = dir.ClientConfig().GetClientCertificate
	}
	hc := &http.Client{Transport: &http.Transport{TLSClientConfig: cfg}}
	g.t.Cleanup(hc.CloseIdleConnections)
	return hc
}

// token puts a token into the ring and returns its secret.
func (g *guarded) token(t access.Token, rules ...string) string {
	for _, r := range rules {
		t.Rules = append(t.Rules, must(access.ParseRule(r)))
	}
	random := sha256.Sum256([]byte(t.Name + strings.Join(rules, " ")))
	t.Name = cmp.Or(t.Name, "t"+hex.EncodeToString(random[:4]))
	t.Hash = access.HashOf(protocol.NewSecret(random))
	g.change(hashring.Command{Kind: hashring.KindCreateToken, CreateToken: &t})
	return protocol.NewSecret(random)
}

func (g *guarded) allowing(rules ...string) string { return g.token(access.Token{}, rules...) }

func (g *guarded) change(c hashring.Command) {
	g.b.mu.Lock()
	defer g.b.mu.Unlock()
	if next, err := g.b.ring.Apply(g.b.ring.Version+1, c); err == nil { // the token may exist already
		g.b.ring = g.b.ring.Next(next)
	}
}

func (g *guarded) revoke(name string) {
	g.change(hashring.Command{Kind: hashring.KindRevokeToken, RevokeToken: &hashring.RevokeToken{Name: name}})
}

// try sends "METHOD /path". A nil client speaks plain HTTP.
func (g *guarded) try(hc *http.Client, secret, request, body string) (*answer, error) {
	method, target, _ := strings.Cut(request, " ")
	scheme := "https://"
	if hc == nil {
		hc, scheme = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://"
	}
	req := must(http.NewRequest(method, scheme+g.addr+target, strings.NewReader(body)))
	if secret != "" {
		req.Header.Set("Authorization", "Bearer "+secret)
	}
	res, err := hc.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return &answer{res, text}, err
}

func (g *guarded) expect(status int, hc *http.Client, secret, request, body string) *answer {
	g.t.Helper()
	a := must(g.try(hc, secret, request, body))
	if a.StatusCode != status {
		g.t.Fatalf("%s: status %d, want %d: %s", request, a.StatusCode, status, a.body)
	}
	if method, target, _ := strings.Cut(request, " "); !strings.HasPrefix(target, "/debug/") {
		if err := checkContract(g.request(method, target, body, nil), a); err != nil {
			g.t.Errorf("%s -> %d: against the API document: %v", request, status, err)
		}
	}
	return a
}

func (d door) request(route string) string {
	r := strings.NewReplacer("{bucket}", "fixed", "{key}", "in%2F"+hidden, "{id}", "n1:drain", "{name}", "", "{page}",
		"app.js").Replace(route)
	return strings.TrimSuffix(r+"?"+d.query, "?")
}

// denied reports whether the request, or the one key of a batch, was refused.
func denied(a *answer) bool {
	return a.StatusCode == 403 ||
		a.StatusCode == 200 && bytes.Contains(a.body, []byte(`"results":[`)) && bytes.Contains(a.body, []byte(`"status":403`))
}

func TestStrangersAreRefusedOnEveryRoute(t *testing.T) {
	g := newGuarded(t)
	admin, revoked := g.allowing("admin"), g.token(access.Token{Name: "gone"}, "admin")
	g.expect(200, g.tls, revoked, "GET /v1/buckets", "")
	g.revoke("gone")
	g.token(access.Token{Name: "app"}, "admin") // it has a secret, so it is not for the certificate of its name
	strangers := map[string]struct {
		hc     *http.Client
		secret string
	}{
		"plain":                  {nil, ""},
		"a token without TLS":    {nil, admin},
		"no credentials":         {g.tls, ""},
		"an unknown token":       {g.tls, protocol.NewSecret([32]byte{1})},
		"the hash of a token":    {g.tls, string(must(access.HashOf(admin).MarshalText()))},
		"a revoked token":        {g.tls, revoked},
		"an expired token":       {g.tls, g.token(access.Token{Name: "old", ExpiresMS: 1}, "admin")},
		"a node's certificate":   {g.showing(issue(g.ca, trust.Node, "n2")), ""},
		"a certificate, no rule": {g.showing(issue(g.ca, trust.Client, "app")), ""},
	}
	for route, d := range doors {
		for name, s := range strangers {
			if d.rule == anybody {
				g.expect(200, s.hc, s.secret, d.request(route), "")
			} else if a := g.expect(401, s.hc, s.secret, d.request(route), d.body); a.Header.Get("WWW-Authenticate") != "Bearer" {
				t.Errorf("%s, %s: no challenge", route, name)
			}
		}
	}
	for _, request := range []string{"GET /nothing", "PATCH /v1/cluster", "HEAD /keys/k", "POST /v1/kv/fixed:other"} {
		if a := must(g.try(g.tls, "", request, "")); a.StatusCode != 401 {
			t.Errorf("%s: got status %d, want 401", request, a.StatusCode)
		}
	}
	if len(g.b.requests())+len(g.b.proposed)+len(g.b.asked) > 0 || g.b.refreshed > 1 {
		t.Errorf("strangers reached the node, or made it fetch the ring %d times", g.b.refreshed)
	}
	log := g.logged()
	if n := strings.Count(log, "who=stranger"); n != 100 || !strings.Contains(log, "who=token:old") {
		t.Errorf("%d lines about strangers, or none about the expired token", n)
	}
	if strings.Contains(log, "hidden") || strings.Contains(log, inKey64) || strings.Contains(log, "qrt_") {
		t.Errorf("the log holds a key, a value or a secret:\n%s", log)
	}
	g.ahead.Add(int64(time.Second))
	g.expect(401, g.tls, "", "GET /keys/k", "")
	if last := strings.TrimPrefix(g.logged(), log); !strings.Contains(last, "not_logged=") {
		t.Errorf("the next line does not count those left out: %s", last)
	}
}

func TestEveryRouteNeedsItsRule(t *testing.T) {
	g := newGuarded(t)
	g.b.propose = hashring.ErrNotProposed // allowed calls must not change the ring
	for route, d := range doors {
		rule, err := access.ParseRule(d.rule)
		if d.rule == anyToken || d.rule == anybody {
			rule, err = access.ParseRule("write:other/x")
		}
		if err != nil {
			t.Fatal(err)
		}
		before := len(g.b.requests())
		for _, rules := range nearMisses(d, rule) {
			if a := must(g.try(g.tls, g.allowing(rules...), d.request(route), d.body)); !denied(a) {
				t.Errorf("%s with %v: status %d: %s", route, rules, a.StatusCode, a.body)
			}
		}
		if len(g.b.requests()) != before {
			t.Errorf("%s: a refused request reached the node", route)
		}
		if d.slow {
			continue
		}
		if a := must(g.try(g.tls, g.allowing(rule.String()), d.request(route),
			d.body)); denied(a) || a.StatusCode == 401 || bytes.Contains(a.body, []byte("not checked against")) {
			t.Errorf("%s with %v: status %d: %s", route, rule, a.StatusCode, a.body)
		}
	}
	if log := g.logged(); strings.Contains(log, "hidden") || strings.Contains(log, inKey64) {
		t.Errorf("the log holds a key or a value:\n%s", log)
	}
}

// nearMisses returns sets of rules that are as much as possible without including r.
func nearMisses(d door, r access.Rule) (all [][]string) {
	if d.rule == anyToken || d.rule == anybody {
		return nil
	}
	all = [][]string{{"admin:other"}}
	if r.Bucket == access.AnyBucket {
		all = append(all, []string{"admin:fixed", "admin:default"})
	}
	if r.Verbs == access.Read|access.Write|access.List { // any verb in the bucket will do
		return all
	}
	if r.Verbs == access.Read|access.Write {
		return append(all, []string{"read:*", "list:*", "write:fixed/out/"}, []string{"write:*", "list:*", "read:fixed/out/"})
	}
	others := slices.DeleteFunc([]string{"read:*", "write:*", "list:*", "metrics"}, func(o string) bool {
		return strings.HasPrefix(o, r.Verbs.String())
	})
	all = append(all, others)
	if r.Prefix != "" {
		for _, prefix := range []string{"out/", "in/" + hidden + "x", "n/", "in%252F"} {
			all = append(all, append(slices.Clone(others), access.Rule{Verbs: r.Verbs, Bucket: r.Bucket}.String()+"/"+prefix))
		}
	}
	return all
}

func TestRefusalsDoNotSayWhatExists(t *testing.T) {
	g := newGuarded(t)
	secret := g.allowing("admin:default")
	for route, d := range doors {
		if !strings.Contains(d.rule, ":fixed") {
			continue
		}
		absent := strings.NewReplacer("fixed", "absent")
		there := g.expect(403, g.tls, secret, d.request(route), d.body).problem(t)
		not := g.expect(403, g.tls, secret, absent.Replace(d.request(route)), absent.Replace(d.body)).problem(t)
		if there.Detail != not.Detail {
			t.Errorf("%s: the refusal reveals whether the bucket exists: %q if it does, %q if not", route, there.Detail, not.Detail)
		}
	}
	for _, request := range []string{"GET /v1/buckets", "GET /v1/cluster/ring"} {
		if a := g.expect(200, g.tls, secret, request, ""); bytes.Contains(a.body, []byte("fixed")) {
			t.Errorf("%s names another bucket: %s", request, a.body)
		}
	}
	g.b.checks = []protocol.Check{{Name: "peers", Detail: "10.0.0.7"}}
	for secret, want := range map[string]bool{"": false, secret: false, g.allowing("metrics"): true} {
		if a := g.expect(503, g.tls, secret, "GET /readyz?verbose", ""); bytes.Contains(a.body, []byte("10.0.0.7")) != want {
			t.Errorf("details: want %v: %s", want, a.body)
		}
	}
}

func TestListsAndBatchesStayInsideTheirRules(t *testing.T) {
	g := newGuarded(t)
	g.b.answer(&step.Reply{List: &step.ListPage{Complete: true}})
	secret := g.allowing("list,write:fixed/in/", "read:fixed/in/open/")
	for query, status := range map[string]int{
		"":                            403,
		"prefix=in":                   403,
		"start=in/":                   403,
		"start=in/&end=in0":           403,
		"end=in0&reverse":             403,
		"prefix=in/":                  200,
		"prefix=in/&values=true":      403,
		"prefix=in/open/&values=true": 200,
	} {
		g.expect(status, g.tls, secret, "GET /v1/kv/fixed?"+query, "")
	}
	g.b.answer(okReply(object(sibling(1, 1, 1000, "text/plain", "v"))))
	before := len(g.b.requests())
	a := g.expect(200, g.tls, secret, "POST /v1/kv/fixed:batch",
		`{"operations":[{"op":"delete","key":"out/k"},{"op":"put","key":"in/k","value":""}]}`)
	if r := decodeInto[protocol.BatchReply](t, a).Results; r[0].Status != 403 ||
		r[0].Problem.Outcome != "not_applied" || r[1].Status != 204 || len(g.b.requests()) != before+1 {
		t.Errorf("unexpected body %s", a.body)
	}
}

// One key outside the rules refuses the whole batch.
func TestAtomicBatchesStayInsideTheirRules(t *testing.T) {
	g := newGuarded(t)
	state := strongState(t)
	g.b.mu.Lock()
	g.b.ring = hashring.NewRing(state)
	g.b.mu.Unlock()
	g.change(hashring.Command{
		Kind:         hashring.KindCreateBucket,
		CreateBucket: &hashring.Bucket{Name: "tagged", Mode: hashring.Strong, Tags: true},
	})
	g.b.answer(strongReply(&step.StrongReply{Values: make([]*strong.Value, 2)}))
	secret := g.allowing("write:tagged/w", "read:tagged/r")
	for second, status := range map[string]int{
		`"delete","key":"w{t}2"`:               200,
		`"get","key":"r{t}"`:                   200,
		`"check","key":"r{t}","if_match":"*"`:  200,
		`"delete","key":"r{t}"`:                403,
		`"get","key":"w{t}2"`:                  403,
		`"check","key":"w{t}2","if_match":"*"`: 403,
	} {
		before := len(g.b.requests())
		a := g.expect(status, g.tls, secret, "POST /v1/kv/tagged:batch",
			`{"atomic":true,"operations":[{"op":"delete","key":"w{t}"},{"op":`+second+`}]}`)
		if status == 403 && (!bytes.Contains(a.body, []byte(`"operation":1`)) || len(g.b.requests()) != before) {
			t.Errorf("%s: unexpected body %s", second, a.body)
		}
	}
	reader := g.allowing("read:tagged/r")
	g.expect(200, g.tls, reader, "POST /v1/kv/tagged:get", `{"atomic":true,"keys":["r{t}1","r{t}2"]}`)
	g.expect(403, g.tls, reader, "POST /v1/kv/tagged:get", `{"atomic":true,"keys":["r{t}1","w{t}"]}`)
}

func TestTokensThroughTheAPI(t *testing.T) {
	g := newGuarded(t)
	admin := g.showing(issue(g.ca, trust.Admin, "alice"))
	made := decodeInto[protocol.Token](t,
		g.expect(201, admin, "", "POST /v1/tokens", `{"name":"billing","allow":["write,read:fixed/a b"],"ttl_ms":60000}`))
	g.expect(409, admin, "", "POST /v1/tokens", `{"name":"billing","allow":["admin"]}`)
	for _, bad := range []string{`{"name":"x"}`, `{"name":"X","allow":["admin"]}`, `{"name":"x","allow":["read"]}`,
		`{"name":"x","allow":["read:No"]}`,
		`{"name":"x","allow":["admin"],"ttl_ms":-1}`, `{"name":"x","allow":["admin"],"limits":{"connections":-1}}`} {
		g.expect(400, admin, "", "POST /v1/tokens", bad)
	}
	g.expect(204, g.tls, made.Secret, "PUT /v1/kv/fixed/a%20b", "v")
	g.expect(403, admin, made.Secret, "GET /v1/tokens", "") // a token takes precedence over a certificate
	hash := must(access.HashOf(made.Secret).MarshalText())
	for route, d := range doors {
		if strings.HasPrefix(route, "GET") && !d.slow {
			if a := must(g.try(admin, "", d.request(route),
				"")); bytes.Contains(a.body, hash[:16]) || bytes.Contains(a.body, []byte(made.Secret)) {
				t.Errorf("%s shows the secret or its hash", route)
			}
		}
	}
	if a := g.expect(200, admin, "", "GET /v1/tokens", ""); !bytes.Contains(a.body, []byte(`"read,write:fixed/a%20b"`)) {
		t.Errorf("unexpected body %s", a.body)
	}
	g.ahead.Add(int64(time.Minute))
	g.expect(401, g.tls, made.Secret, "PUT /v1/kv/fixed/a%20b", "v")
	g.expect(204, admin, "", "DELETE /v1/tokens/billing", "")
	g.expect(404, admin, "", "DELETE /v1/tokens/billing", "")
	g.expect(400, admin, "", "DELETE /v1/tokens/"+made.Secret, "")
	g.expect(204, admin, "", "DELETE /v1/buckets/fixed", "")
	g.expect(200, admin, "", "GET /v1/buckets", "") // the connection's previous call has been logged by now
	for _, line := range []string{
		`what="POST /v1/tokens" certificate="admin alice" target=billing result=ok`,
		`what="DELETE /v1/tokens/{id}" certificate="admin alice" target=billing result=not_found`,
		`what="DELETE /v1/buckets/{bucket}" certificate="admin alice" bucket=fixed result=ok`,
		`what="PUT /v1/kv/{bucket}/{key}" bucket=fixed result=unauthenticated reason="the token has expired"`,
	} {
		if strings.Count(g.logged(), line) != 1 {
			t.Errorf("want one line with %s in:\n%s", line, g.logged())
		}
	}
	if strings.Contains(g.logged(), made.Secret) {
		t.Error("the log holds the secret")
	}
	newRig(t).want(422, "not_supported", "POST", "/v1/tokens", `{"name":"x","allow":["admin"]}`)
}

func TestCertificates(t *testing.T) {
	g := newGuarded(t)
	admin, app := g.showing(issue(g.ca, trust.Admin, "alice")), g.showing(issue(g.ca, trust.Client, "app"))
	if made := decodeInto[protocol.Token](t,
		g.expect(201, admin, "", "POST /v1/tokens", `{"name":"app","allow":["write:fixed"],"certificate":true}`)); made.Secret != "" {
		t.Error("it has a secret")
	}
	g.expect(204, app, "", "PUT /v1/kv/fixed/k", "v")
	g.expect(403, app, "", "PUT /keys/k", "v")
	g.revoke("app")
	g.expect(401, app, "", "PUT /v1/kv/fixed/k", "v")

	expired := must(g.ca.Issue(authority.Subject{Identity: trust.Identity{Role: trust.Admin, Name: "late"}}, -time.Minute))
	pair := must(tls.LoadX509KeyPair(filepath.Join(expired, "client.crt"), filepath.Join(expired, "client.key")))
	late := g.showing(nil)
	late.Transport.(*http.Transport).TLSClientConfig.Certificates = []tls.Certificate{pair}
	for name, hc := range map[string]*http.Client{
		"expired":              late,
		"of another authority": g.showing(issue(must(authority.Create(t.TempDir())), trust.Admin, "alice")),
	} {
		if a, err := g.try(hc, "", "GET /v1/buckets", ""); err == nil {
			t.Errorf("a certificate %s: status %d", name, a.StatusCode)
		}
	}
	g.ahead.Add(int64(2 * time.Hour))
	if a := g.expect(200, admin, "", "GET /v1/buckets", ""); !a.Close {
		t.Error("a connection outlives its hour")
	}
	g.expect(200, admin, "", "GET /livez", "")
	g.ahead.Add(int64(time.Hour))
	if a := g.expect(200, admin, "", "GET /livez", ""); !a.Close {
		t.Error("a probe's connection outlives its hour")
	}
	g.ahead.Add(int64(24 * time.Hour))
	g.expect(401, admin, "", "GET /v1/buckets", "")
}

func TestTrustModeAccept(t *testing.T) {
	g := newGuarded(t)
	g.optional.Store(true)
	reader := g.allowing("read:*")
	for _, hc := range []*http.Client{nil, g.tls} {
		g.expect(204, hc, "", "PUT /keys/k", "v")
		g.expect(401, hc, "", "POST /v1/tokens", `{"name":"backdoor","allow":["admin"]}`)
	}
	g.expect(403, g.tls, reader, "PUT /keys/k", "v")
	g.expect(401, nil, reader, "GET /keys/k", "")
	if a := g.expect(200, nil, "", "GET /metrics",
		""); !bytes.Contains(a.body, []byte(`quorate_access_requests_total{who="anonymous"} 5`)) {
		t.Errorf("unexpected body %s", a.body)
	}
	g.optional.Store(false)
	g.expect(401, g.tls, "", "PUT /keys/k", "v")
}

func TestATokenThatTheNodeHasNotHeardOf(t *testing.T) {
	g := newGuarded(t)
	old := g.b.Ring()
	secret := g.allowing("write:*")
	g.b.mu.Lock()
	g.b.ring, g.b.newer = old, g.b.ring
	g.b.mu.Unlock()
	g.expect(204, g.tls, secret, "PUT /keys/k", "v")
}

func TestLimitsOfTokens(t *testing.T) {
	g := newGuarded(t)
	limited := func(name string, l access.Limits) string {
		return g.token(access.Token{Name: name, Limits: l}, "write:*")
	}
	few := limited("few", access.Limits{Requests: 4})
	g.expect(200, g.tls, few, "POST /v1/kv/fixed:batch",
		`{"operations":[{"op":"delete","key":"a"},{"op":"delete","key":"b"},{"op":"delete","key":"c"}]}`)
	g.expect(204, g.tls, few, "PUT /keys/k", "v")
	small := limited("small", access.Limits{Bytes: 100}) // a new ring does not reset what was used
	if p := g.expect(429, g.tls, few, "PUT /keys/k", "v").problem(t); p.Code != "rate_limited" || p.Outcome != "not_applied" {
		t.Errorf("unexpected problem %+v", p)
	}
	g.expect(204, g.tls, small, "PUT /keys/k", strings.Repeat("v", 300))
	if p := g.expect(429, g.tls, small, "PUT /keys/k", "v").problem(t); p.RetryAfterMS != 2000 {
		t.Errorf("retry after %d ms", p.RetryAfterMS)
	}
	g.ahead.Add(int64(2001 * time.Millisecond))
	g.expect(204, g.tls, few, "PUT /keys/k", "v")
	g.expect(204, g.tls, small, "PUT /keys/k", "v")

	single, second := limited("single", access.Limits{Connections: 1}), g.showing(nil)
	g.expect(204, g.tls, single, "PUT /keys/k", "v")
	if a := g.expect(429, second, single, "PUT /keys/k", "v"); !a.Close {
		t.Error("the surplus connection stays open")
	}
	g.tls.CloseIdleConnections()
	poll, deadline := time.NewTicker(5*time.Millisecond), time.Now().Add(time.Minute)
	defer poll.Stop()
	for must(g.try(second, single, "PUT /keys/k", "v")).StatusCode != 204 {
		if (<-poll.C).After(deadline) {
			t.Fatal("a closed connection still counts")
		}
	}
}

func TestRevocationEndsAStream(t *testing.T) {
	g := newGuarded(t)
	secret := g.token(access.Token{Name: "lister"}, "list:*")
	pages := 0
	g.b.reply = func(*step.Request) *step.Reply { // a long listing, which ends so that a failure does not hang
		g.revoke("lister")
		pages++
		if pages == 100 {
			return &step.Reply{List: &step.ListPage{Complete: true}}
		}
		return &step.Reply{List: &step.ListPage{Complete: true, Next: []byte("k")}}
	}
	req := must(http.NewRequest("GET", "https://"+g.addr+"/v1/kv/fixed", nil))
	req.Header = http.Header{"Authorization": {"bearer " + secret}, "Accept": {web.TypeNDJSON}}
	res := must(g.tls.Do(req))
	defer res.Body.Close()
	if body := must(io.ReadAll(res.Body)); res.StatusCode != 200 || !bytes.Contains(body, []byte(`"code":"unauthenticated"`)) {
		t.Errorf("got status %d, want 200 with the code unauthenticated in the stream; body: %s", res.StatusCode, body)
	}
}

// A log whose reader has stopped blocks whoever writes to it. That must not be the event loop.
func TestABlockedAuditLogDoesNotStallTheLoop(t *testing.T) {
	if transport != viaLoop {
		return
	}
	g := newGuarded(t)
	reader, bystander := g.allowing("read:*"), g.showing(nil)
	read := func(hc *http.Client) { g.expect(404, hc, reader, "GET /v1/kv/default/k", "") }
	blocked, release := make(chan struct{}), make(chan struct{})
	g.beforeLine.Store(new(func() {
		blocked <- struct{}{}
		<-release
	}))
	const repeats = 20 // a busy machine causes stalls too, but not every time
	for range repeats {
		for range 3 { // the loop adopts both connections
			read(g.tls)
			read(bystander)
		}
		before := g.h.opts.Loop.Stalls()
		var refused sync.WaitGroup
		refused.Go(func() { g.expect(403, g.tls, reader, "PUT /v1/kv/default/k", "v") })
		<-blocked
		read(bystander)
		stalled := g.h.opts.Loop.Stalls() > before
		release <- struct{}{}
		refused.Wait()
		if !stalled {
			return
		}
	}
	t.Errorf("a refusal has stalled the loop %d times in a row", repeats)
}
