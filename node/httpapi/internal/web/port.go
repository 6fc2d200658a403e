package web

import (
	"cmp"
	"log/slog"
	"net/http"
	"time"

	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/httpapi/h1"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// evictionGrace is how long a new or idle connection is safe from eviction: time to send its next request.
const evictionGrace = time.Second

// Port starts the calls of a node's HTTP port. It is safe for concurrent use.
type Port struct {
	*gate.Port
	gate *gate.Gate
	self *render.Self
	log  *slog.Logger
}

// NewPort adds the HTTP port to a gate. maxConns must be positive.
func NewPort(g *gate.Gate, self *render.Self, maxConns int, log *slog.Logger) *Port {
	port := g.NewPort(gate.PortConfig{
		Name:          "http",
		Ops:           labels,
		MaxConns:      maxConns,
		StrangerGrace: evictionGrace,
		IdleGrace:     evictionGrace,
	})
	return &Port{Port: port, gate: g, self: self, log: log}
}

// Handler returns the handler of a route. It stops the process if an operation does not declare its Needs.
//
// It dispatches by method itself, because mux would try every other route for an unknown method, and its 405 has no
// Allow header.
func (p *Port) Handler(route Route) http.Handler {
	for _, method := range Methods {
		if op := route.Operation(method); op != nil {
			assert.That(op.Needs.scope != undeclared, "routes",
				"%s %s must declare who may call it, such as Needs: web.NeedAdmin", method, route.Name())
			op.route = cmp.Or(op.route, route.Name())
		}
	}
	allowed := route.allowed()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		op := route.Operation(r.Method)
		if op == nil {
			w.Header()[HeaderAllow] = []string{allowed}
			p.TurnAway(w, r, render.Refuse(protocol.MethodNotAllowed, "this route allows "+allowed))
			return
		}
		p.newCall(w, r, op).serve()
	})
}

// ServeFast serves a request that has arrived on the fast path. op must be part of a route that has a Handler.
func (p *Port) ServeFast(x *h1.Exchange, op *Operation) {
	c := calls.Get().(*Call)
	c.link = link{fast: x}
	c.method = x.Method()
	c.header = x
	c.length = x.Length()
	c.ctx = x.Context()
	c.begin(p, op, x.Conn())
	c.serve()
}

// newCall starts a request that has arrived through net/http.
func (p *Port) newCall(w http.ResponseWriter, r *http.Request, op *Operation) *Call {
	c := calls.Get().(*Call)
	c.link = link{w: w, r: r}
	c.method = r.Method
	c.header = netHeader(r.Header)
	c.length = r.ContentLength
	c.ctx = r.Context()
	c.begin(p, op, h1.ConnOf(c.ctx))
	return c
}

// unrouted stands for the operation of a request that has none.
var unrouted = &Operation{Label: LabelOther, Needs: NeedCredentials}

// TurnAway answers a request that matches no operation. A stranger learns only that it needs credentials.
func (p *Port) TurnAway(w http.ResponseWriter, r *http.Request, fault *render.Fault) {
	c := p.newCall(w, r, unrouted)
	defer c.finish()
	c.fail(cmp.Or(c.authorize(), fault))
}

// Refuse answers a request with a fault, without a look at its credentials.
func (p *Port) Refuse(w http.ResponseWriter, r *http.Request, fault *render.Fault) {
	c := p.newCall(w, r, unrouted)
	defer c.finish()
	c.fail(fault)
}
