package demo

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/process"
	"github.com/quoratedb/quorate/internal/trust"
	pages "github.com/quoratedb/quorate/node/console"
)

const (
	consolePort = portStep - 1 // after --api-port; no node uses it
	// forwardTimeout is the time that one node gets to answer. It waits for silent nodes for up to 3 s.
	forwardTimeout   = 5 * time.Second
	forwardBodyMax   = 64 << 10
	forwardAnswerMax = 16 << 20 // 8 MiB of siblings, in base64
)

// webConsole serves the console from the demo's own process, so that the page survives every node. It
// forwards the page's reads to a healthy node, and adds the routes under /demo/, which no node has.
type webConsole struct {
	d      *demo
	ctx    context.Context // of the demo; what an action starts outlives its request
	addr   string
	secret string       // of the console's token; "" unless the demo is secure
	nodes  *http.Client // has no credentials of its own
	calls  chan func()  // run by the demo's loop, which owns the nodes
	last   atomic.Int32 // the node that answered last
}

// serveConsole serves the console on loopback until ctx is done.
func (d *demo) serveConsole(ctx context.Context) (*webConsole, error) {
	transport := &http.Transport{DisableCompression: true}
	w := &webConsole{d: d, ctx: ctx, calls: make(chan func()), nodes: &http.Client{Transport: transport, Timeout: forwardTimeout}}
	if d.o.Secure {
		dir, err := trust.Open(d.admin)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = dir.ClientConfig()
		transport.TLSClientConfig.GetClientCertificate = nil // or it would lend the admin's rights to every local user
		w.secret, err = d.createToken(ctx, "console", "admin")
		if err != nil {
			return nil, err
		}
	}
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(d.o.APIPort+consolePort))
	if err != nil {
		l, err = lc.Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("the console: %w", err)
		}
	}
	w.addr = l.Addr().String()
	server := &http.Server{
		Handler:      w.handler(),
		ReadTimeout:  time.Minute,
		WriteTimeout: time.Minute,
		BaseContext:  func(net.Listener) context.Context { return ctx },
	}
	d.wg.Go(func() { _ = server.Serve(l) })
	d.wg.Go(func() {
		<-ctx.Done()
		_ = server.Close()
		transport.CloseIdleConnections()
	})
	return w, nil
}

func (w *webConsole) welcome() string {
	text := "\nWatch the cluster, and break it, in the console:\n  http://" + w.addr + "/console/\n"
	if w.secret != "" {
		text += "  token: " + w.secret + "\n"
	}
	return text
}

// handler refuses other web sites. The check of Host stops DNS rebinding, and that of the origin stops
// their forms and scripts. Only a link to the console itself works.
func (w *webConsole) handler() http.Handler {
	m := http.NewServeMux()
	m.Handle("GET /{$}", http.RedirectHandler("/console/", http.StatusFound))
	m.HandleFunc("GET /console/", func(rw http.ResponseWriter, r *http.Request) {
		if !pages.Serve(rw, r) {
			http.NotFound(rw, r)
		}
	})
	for _, route := range []string{"GET /v1/overview", "GET /v1/hotkeys", "GET /v1/buckets",
		"GET /v1/inspect/{bucket}", "GET /v1/kv/{bucket}"} {
		m.HandleFunc(route, w.forward)
	}
	m.HandleFunc("POST /v1/kv/{call}", func(rw http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.PathValue("call"), ":get") {
			w.forward(rw, r)
		} else {
			http.NotFound(rw, r)
		}
	})
	m.HandleFunc("GET /demo/nodes", w.control)
	m.HandleFunc("POST /demo/nodes/{node}/{action}", w.control)
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if host, _, _ := strings.Cut(r.Host, ":"); host != "127.0.0.1" && host != "localhost" {
			refuse(rw, http.StatusForbidden, "the demo answers only to 127.0.0.1 and localhost")
			return
		}
		isPage := r.URL.Path == "/" || strings.HasPrefix(r.URL.Path, "/console")
		if !isPage && pages.FromAnotherOrigin(r) {
			refuse(rw, http.StatusForbidden, "the demo answers only to its own page")
			return
		}
		rw.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		rw.Header().Set("X-Frame-Options", "DENY")
		rw.Header().Set("Quorate-Demo", "1") // tells the page that /demo/ exists
		rw.Header().Set("X-Content-Type-Options", "nosniff")
		m.ServeHTTP(rw, r)
	})
}

// nodeControl is a node's process, and what the console may do to it now.
type nodeControl struct {
	Name     string   `json:"name"`
	Process  string   `json:"process"`
	Isolated bool     `json:"isolated"`
	Actions  []Action `json:"actions"`

	url string
}

// controls must run in the demo's loop.
func (d *demo) controls() (all []nodeControl) {
	for i, c := range d.children {
		state := c.State()
		n := nodeControl{Name: c.Name, Process: state.String(), Isolated: d.isolated[i], Actions: []Action{Start}, url: c.url}
		switch state {
		case process.Running:
			n.Actions = []Action{Kill, Pause}
		case process.Paused:
			n.Actions = []Action{Kill, Resume}
		}
		if n.Isolated {
			n.Actions = append(n.Actions, Heal)
		} else if d.links != nil && state.Alive() {
			n.Actions = append(n.Actions, Isolate)
		}
		all = append(all, n)
	}
	return all
}

// inLoop runs f in the demo's loop and waits for it, unless ctx ends first.
func (w *webConsole) inLoop(ctx context.Context, f func()) {
	done := make(chan struct{})
	select {
	case w.calls <- func() { defer close(done); f() }:
		<-done
	case <-ctx.Done():
	}
}

// control carries out the request's action, if it has one, and responds with the state of all nodes.
func (w *webConsole) control(rw http.ResponseWriter, r *http.Request) {
	if w.secret != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+w.secret)) != 1 {
		refuse(rw, http.StatusForbidden, "this needs the token that the demo has printed for the console")
		return
	}
	var nodes []nodeControl
	action, done := Action(r.PathValue("action")), r.Method != http.MethodPost
	w.inLoop(r.Context(), func() {
		for i, n := range w.d.controls() {
			if n.Name == r.PathValue("node") && slices.Contains(n.Actions, action) {
				w.d.act(w.ctx, action, i)
				done = true
			}
		}
		nodes = w.d.controls()
	})
	if !done {
		refuse(rw, http.StatusConflict, "there is no such node, or the action does not fit its state")
		return
	}
	respond(rw, http.StatusOK, nodes)
}

// candidates returns the running nodes in the order in which to try them. It stays with the node that
// answered last, because one that was just restarted knows little. Isolated nodes come last.
func (w *webConsole) candidates(ctx context.Context) (order []int, nodes []nodeControl) {
	w.inLoop(ctx, func() { nodes = w.d.controls() })
	for _, isolated := range []bool{false, true} {
		for k := range nodes {
			i := (int(w.last.Load()) + k) % len(nodes)
			if nodes[i].Process == process.Running.String() && nodes[i].Isolated == isolated {
				order = append(order, i)
			}
		}
	}
	return order, nodes
}

// forward passes a read, with the caller's token, to the first node that answers.
func (w *webConsole) forward(rw http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(rw, r.Body, forwardBodyMax))
	if err != nil {
		refuse(rw, http.StatusBadRequest, err.Error())
		return
	}
	order, nodes := w.candidates(r.Context())
	for _, i := range order {
		req, err := http.NewRequestWithContext(r.Context(), r.Method, nodes[i].url+r.URL.RequestURI(), bytes.NewReader(body))
		if err != nil {
			break
		}
		req.Header["Authorization"] = r.Header["Authorization"]
		resp, err := w.nodes.Do(req)
		if err != nil {
			continue
		}
		answer, err := io.ReadAll(io.LimitReader(resp.Body, forwardAnswerMax))
		resp.Body.Close()
		if err != nil {
			continue
		}
		w.last.Store(int32(i))
		rw.Header().Set("Content-Type", "application/json") // whatever it is, a browser must not run it
		rw.Header().Set("Quorate-Served-By", nodes[i].Name)
		rw.WriteHeader(resp.StatusCode)
		_, _ = rw.Write(answer)
		return
	}
	refuse(rw, http.StatusServiceUnavailable, "no node of the demo answers")
}

func refuse(rw http.ResponseWriter, status int, detail string) {
	respond(rw, status, map[string]string{"detail": detail})
}

func respond(rw http.ResponseWriter, status int, v any) {
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(status)
	_ = json.NewEncoder(rw).Encode(v) // a disconnected client is not an error
}
