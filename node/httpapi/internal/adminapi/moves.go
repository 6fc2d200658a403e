package adminapi

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

func (h handlers) operations(c *web.Call) result {
	return ok(h.admin.Moves.Operations(c.Context()))
}

func (h handlers) operation(c *web.Call) result {
	return ok(h.admin.Moves.Operation(c.Context(), pathID(c)))
}

func (h handlers) changeOperation(c *web.Call, timeout time.Duration, _ *noArguments) result {
	id, action := idAndAction(c)
	switch action {
	case "pause":
		return ok(h.admin.Moves.Pause(c.Context(), timeout, id))
	case "resume":
		return ok(h.admin.Moves.Resume(c.Context(), timeout, id))
	case "cancel":
		return ok(h.admin.Moves.Cancel(c.Context(), timeout, id))
	}
	return refused(protocol.NotFound, "no such action; operations support :pause, :resume and :cancel")
}

func (h handlers) changeNode(c *web.Call, timeout time.Duration, req *protocol.NodeChangeRequest) result {
	node, action := idAndAction(c)
	switch action {
	case "drain":
		return accepted(h.admin.Moves.Drain(c.Context(), timeout, node, req.FewerZones))
	case "undrain":
		return ok(h.admin.Moves.Undrain(c.Context(), timeout, node))
	case "decommission":
		return ok(h.admin.Moves.Remove(c.Context(), timeout, node, req.AcceptLoss))
	}
	return refused(protocol.NotFound, "no such action; nodes support :drain, :undrain and :decommission")
}

func (h handlers) makePlan(c *web.Call, _ time.Duration, req *protocol.PlanRequest) result {
	return ok(h.admin.Moves.Plan(c.Context(), req))
}

func (h handlers) applyPlan(c *web.Call, timeout time.Duration, _ *noArguments) result {
	text, action := idAndAction(c)
	if action != "apply" {
		return refused(protocol.NotFound, "no such action; plans support :apply")
	}
	id, err := admin.ParsePlanID(text)
	if err != nil {
		return failed(err)
	}
	if fault := checkPlanVersion(c, id.RingVersion); fault != nil {
		return failed(fault)
	}
	return accepted(h.admin.Moves.Apply(c.Context(), timeout, id))
}

// checkPlanVersion checks that If-Match names the plan's ring version, with or without quotes.
func checkPlanVersion(c *web.Call, version uint64) *render.Fault {
	match, given, fault := c.SingleHeader(web.HeaderIfMatch)
	switch {
	case fault != nil:
		return fault
	case !given:
		return render.Refuse(protocol.InvalidArgument, "If-Match with the plan's ring_version is required")
	case match != protocol.RingETag(version) && match != strconv.FormatUint(version, 10):
		return render.Refuse(protocol.PreconditionFailed, fmt.Sprintf("the plan was made for ring version %d", version))
	}
	return nil
}

func (h handlers) setReplicas(c *web.Call, timeout time.Duration, req *protocol.ReplicasRequest) result {
	return ok(h.admin.Moves.SetReplicas(c.Context(), timeout, req.Replicas))
}

func (h handlers) setHomeZone(c *web.Call, timeout time.Duration, req *protocol.HomeZoneRequest) result {
	return ok(h.admin.Moves.SetHomeZone(c.Context(), timeout, req))
}

func (h handlers) movePrimary(c *web.Call, timeout time.Duration, req *protocol.PrimaryMoveRequest) result {
	return accepted(h.admin.Moves.MovePrimary(c.Context(), timeout, req))
}

// pathID returns the {id} of the path, unescaped if that is possible.
func pathID(c *web.Call) string {
	id, err := url.PathUnescape(c.Var("id"))
	if err != nil {
		return c.Var("id")
	}
	return id
}

// idAndAction splits the path's "id:action" at the last colon.
func idAndAction(c *web.Call) (id, action string) {
	text := pathID(c)
	colon := strings.LastIndexByte(text, ':')
	if colon < 0 {
		return text, ""
	}
	return text[:colon], text[colon+1:]
}
