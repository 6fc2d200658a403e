package adminapi

import (
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/protocol"
)

func (h handlers) hints(c *web.Call) result {
	text, given := c.Query.Get(web.ParamPartition)
	if !given {
		return ok(h.admin.Repair.Hints(c.Context(), nil))
	}
	partition, err := strconv.Atoi(text)
	if err != nil {
		partition = -1 // the error for a number out of range names the valid ones
	}
	return ok(h.admin.Repair.Hints(c.Context(), &partition))
}

func (h handlers) repair(c *web.Call) result {
	return ok(h.admin.Repair.Report(c.Context()), nil)
}

func (h handlers) startRepair(c *web.Call, timeout time.Duration, req *protocol.RepairRequest) result {
	switch {
	case req.ForceFull && req.Partition == nil:
		return ok(h.admin.Recovery.ForceFull(c.Context(), timeout, req.Partitions, req.Apply))
	case req.ForceFull || req.Apply || req.Partitions != nil:
		return refused(protocol.InvalidArgument, `"partitions" and "apply" require force_full, and "partition" cannot be combined with it`)
	}
	return accepted(h.admin.Repair.Start(c.Context(), req.Partition))
}

func (h handlers) recover(c *web.Call, timeout time.Duration, req *protocol.RecoveryRequest) result {
	return ok(h.admin.Recovery.Recover(c.Context(), timeout, req))
}
