package httpapi

import (
	"net/http"
	"slices"

	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// livez reports that the process is responsive.
func livez(c *web.Call) *render.Fault {
	if _, fault := c.Query.Bool(web.ParamVerbose); fault != nil {
		return fault
	}
	c.NoStore()
	return c.JSON(http.StatusOK, protocol.Probe{Status: "live"})
}

// readyz reports whether the node is ready for requests.
func (s *Server) readyz(c *web.Call) *render.Fault {
	verbose, fault := c.Query.Bool(web.ParamVerbose)
	if fault != nil {
		return fault
	}
	checks, fault := s.readiness(c)
	if fault != nil {
		return fault
	}
	failed := func(check protocol.Check) bool { return !check.OK }
	if !c.SeesDetails() {
		ready := !slices.ContainsFunc(checks, failed)
		checks = []protocol.Check{{Name: "node", OK: ready, Detail: "the details need credentials that allow metrics"}}
	}
	c.NoStore()
	if i := slices.IndexFunc(checks, failed); i >= 0 {
		notReady := render.Refuse(protocol.Starting, "not ready: "+checks[i].Name+": "+checks[i].Detail)
		problem := c.Problem(notReady)
		problem.Checks = checks
		return c.FailWith(notReady, problem)
	}
	probe := protocol.Probe{Status: "ready"}
	if verbose {
		probe.Checks = checks
	}
	return c.JSON(http.StatusOK, probe)
}

// readiness returns the checks that the query asks for.
func (s *Server) readiness(c *web.Call) ([]protocol.Check, *render.Fault) {
	withSync, fault := c.Query.Bool(web.ParamSync)
	if fault != nil {
		return nil, fault
	}
	withQuorum, fault := c.Query.Bool(web.ParamQuorum)
	if fault != nil {
		return nil, fault
	}
	return s.opts.Admin.Readiness.Checks(c.Context(), admin.ReadyOptions{Sync: withSync, Quorum: withQuorum}), nil
}
