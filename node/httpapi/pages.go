package httpapi

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.yaml.in/yaml/v3"

	"github.com/quoratedb/quorate/node/console"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// consoleFile serves the console's files. They hold no data, so anybody may have them: a browser must load the page
// before it can ask for a token.
func consoleFile(c *web.Call) *render.Fault {
	if !console.Serve(c.Native()) {
		return render.Refuse(protocol.NotFound, "the console has no such file; it starts at /console/")
	}
	return nil
}

// metricsPage returns the handler of /metrics.
func (s *Server) metricsPage() func(*web.Call) *render.Fault {
	page := promhttp.HandlerFor(s.opts.Gatherer, promhttp.HandlerOpts{})
	return func(c *web.Call) *render.Fault {
		c.SetLocalHeaders()
		page.ServeHTTP(c.Native())
		return nil
	}
}

//go:embed openapi.yaml
var openAPISource []byte

// openAPIDocument converts openapi.yaml to JSON on first use.
var openAPIDocument = sync.OnceValues(func() ([]byte, error) {
	var document any
	if err := yaml.Unmarshal(openAPISource, &document); err != nil {
		return nil, fmt.Errorf("openapi.yaml: %w", err)
	}
	text, err := json.Marshal(document)
	return append(text, '\n'), err
})

func (s *Server) openAPI(c *web.Call) *render.Fault {
	document, err := openAPIDocument()
	if err != nil {
		s.opts.Log.Error("the API document cannot be read", "error", err)
		return render.Refuse(protocol.Internal, "the API document cannot be read")
	}
	return c.EncodedJSON(http.StatusOK, document)
}
