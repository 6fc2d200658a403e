package httpapi

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.yaml.in/yaml/v3"

	"github.com/quoratedb/quorate/node/admin"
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
	checks := c.a.Admin.Readiness.Checks(c.ctx, admin.ReadyOptions{Sync: sync, Quorum: quorum})
	if !c.seesDetails() {
		checks = []protocol.Check{{Name: "node", OK: !slices.ContainsFunc(checks, func(c protocol.Check) bool { return !c.OK }), Detail: "the details need credentials that allow metrics"}}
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
		Status string           `json:"status"`
		Checks []protocol.Check `json:"checks,omitempty"`
	}{"ready", checks})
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
