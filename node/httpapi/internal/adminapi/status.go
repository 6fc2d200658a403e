package adminapi

import (
	"slices"
	"strings"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func (h handlers) cluster(c *web.Call) result {
	return ok(h.admin.Status.Cluster(c.Context()), nil)
}

func (h handlers) overview(c *web.Call) result {
	knownLayout, _ := c.Query.Get(web.ParamLayout)
	c.NoStore()
	return ok(h.admin.Status.Overview(c.Context(), knownLayout), nil)
}

func (h handlers) hotKeys(c *web.Call) result {
	return ok(h.admin.Status.HotKeys(c.Context()), nil)
}

func (h handlers) safeToStop(c *web.Call) result {
	list, _ := c.Query.Get(web.ParamNodes)
	var names []string
	for name := range strings.SplitSeq(list, ",") {
		names = append(names, strings.TrimSpace(name))
	}
	if slices.Contains(names, "") {
		return refused(protocol.InvalidArgument, "nodes must be a comma-separated list of node names")
	}
	return ok(h.admin.Status.SafeToStop(c.Context(), names))
}

func (h handlers) locate(c *web.Call) result {
	name, given := c.Query.Get(web.ParamBucket)
	if !given {
		return refused(protocol.InvalidArgument, "the query parameter bucket is missing")
	}
	if fault := validate.BucketName(name); fault != nil {
		return failed(fault)
	}
	key, fault := c.Query.Key()
	if fault != nil {
		return failed(fault)
	}
	// Whoever may inspect a key may also learn where it is.
	if fault := c.Permit(&step.Request{Request: protocol.Request{Op: protocol.OpInspect, Bucket: name, Key: key}}); fault != nil {
		return failed(fault)
	}
	bucket, ring, fault := c.Find(name)
	if fault != nil {
		return failed(fault)
	}
	return ok(h.admin.Status.Locate(ring, bucket, key))
}
