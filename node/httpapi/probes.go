package httpapi

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.yaml.in/yaml/v3"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// livez reports that the process is responsive.
func (c *call) livez() {
	if _, f := c.q.boolean(paramVerbose); f != nil {
		c.fail(f)
		return
	}
	c.w.Header()[hdrCacheControl] = valNoStore
	c.json(http.StatusOK, struct {
		Status string `json:"status"`
	}{"live"})
}

// readyz reports whether the node is ready for requests.
func (c *call) readyz() {
	verbose, f := c.q.boolean(paramVerbose)
	if f != nil {
		c.fail(f)
		return
	}
	sync, f := c.q.boolean(paramSync)
	if f != nil {
		c.fail(f)
		return
	}
	quorum, f := c.q.boolean(paramQuorum)
	if f != nil {
		c.fail(f)
		return
	}
	checks := c.a.b.Ready()
	if r := c.a.b.Ring(); sync && r != nil {
		checks = append(checks, c.syncCheck(r))
	}
	if quorum {
		why := c.a.b.NoQuorum()
		checks = append(checks, Check{Name: "quorum", OK: why == "", Detail: cmp.Or(why, "it reaches a majority of the replicas of most partitions")})
	}
	if !c.seesDetails() {
		checks = []Check{{Name: "node", OK: !slices.ContainsFunc(checks, func(c Check) bool { return !c.OK }), Detail: "the details need credentials that allow metrics"}}
	}
	c.w.Header()[hdrCacheControl] = valNoStore
	for _, check := range checks {
		if !check.OK {
			f = render.Refuse(protocol.Starting, "not ready: "+check.Name+": "+check.Detail)
			p := c.problem(f)
			p.Checks = checks
			c.failWith(f, p)
			return
		}
	}
	if !verbose {
		checks = nil
	}
	c.json(http.StatusOK, struct {
		Status string  `json:"status"`
		Checks []Check `json:"checks,omitempty"`
	}{"ready", checks})
}

// syncCheck passes once all of this node's replicas are full and have caught up.
func (c *call) syncCheck(r *hashring.Ring) Check {
	building, owned := r.Owned(c.a.self.SID)
	if building > 0 {
		return Check{Name: "sync", Detail: fmt.Sprintf("%d of its %d partitions are not full yet", building, owned)}
	}
	behind := c.a.b.Behind(c.ctx)
	if behind > 0 {
		return Check{Name: "sync", Detail: BehindNote(behind)}
	}
	return Check{Name: "sync", OK: true, Detail: fmt.Sprintf("all of its %d partitions are full and have caught up", owned)}
}

func (a *apiHandler) metricsPage() func(*call) {
	page := promhttp.HandlerFor(a.b.Gatherer(), promhttp.HandlerOpts{})
	return func(c *call) {
		h := c.headers()
		c.localHeaders(h)
		h.flush(c.w.Header())
		page.ServeHTTP(c.w, c.r)
	}
}

//go:embed openapi.yaml
var openAPISource []byte

// openAPIDocument converts openapi.yaml to JSON on first use.
var openAPIDocument = sync.OnceValues(func() ([]byte, error) {
	var doc any
	if err := yaml.Unmarshal(openAPISource, &doc); err != nil {
		return nil, fmt.Errorf("openapi.yaml: %w", err)
	}
	text, err := json.Marshal(doc)
	return append(text, '\n'), err
})

func (c *call) openAPI() {
	doc, err := openAPIDocument()
	if err != nil {
		c.a.Log.Error("the API document cannot be read", "error", err)
		c.fail(render.Refuse(protocol.Internal, "the API document cannot be read"))
		return
	}
	c.jsonText(http.StatusOK, doc)
}
