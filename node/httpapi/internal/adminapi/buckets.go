package adminapi

import (
	"time"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

func (h handlers) listBuckets(c *web.Call) result {
	return ok(h.admin.Buckets.List(c.MayUse))
}

func (h handlers) getBucket(c *web.Call) result {
	name, fault := existingBucket(c)
	if fault != nil {
		return failed(fault)
	}
	return ok(h.admin.Buckets.Get(name))
}

func (h handlers) createBucket(c *web.Call, timeout time.Duration, settings *protocol.BucketSettings) result {
	// Create refuses a missing or invalid name, which must not reach the audit log.
	if settings.Name != nil && validate.BucketName(*settings.Name) == nil {
		if fault := c.PermitBucket(*settings.Name); fault != nil {
			return failed(fault)
		}
	}
	bucket, isNew, err := h.admin.Buckets.Create(c.Context(), timeout, settings)
	if !isNew {
		return ok(bucket, err)
	}
	c.SetHeader(web.HeaderLocation, "/v1/buckets/"+bucket.Name)
	return created(bucket)
}

func (h handlers) updateBucket(c *web.Call, timeout time.Duration, settings *protocol.BucketSettings) result {
	name, fault := bucketToChange(c)
	if fault != nil {
		return failed(fault)
	}
	return ok(h.admin.Buckets.Update(c.Context(), timeout, name, settings))
}

func (h handlers) deleteBucket(c *web.Call) result {
	name, fault := bucketToChange(c)
	if fault != nil {
		return failed(fault)
	}
	if c.HasBody() {
		return refused(protocol.InvalidArgument, "a DELETE must not have a body")
	}
	timeout, fault := c.Timeout()
	if fault != nil {
		return failed(fault)
	}
	return noContent(h.admin.Buckets.Delete(c.Context(), timeout, name))
}

// existingBucket returns the bucket name in the path, once the caller may use that bucket and this node knows it.
func existingBucket(c *web.Call) (string, *render.Fault) {
	name, fault := c.Bucket()
	if fault != nil {
		return "", fault
	}
	_, _, fault = c.Find(name)
	return name, fault
}

// bucketToChange is existingBucket for a request that changes the bucket.
func bucketToChange(c *web.Call) (string, *render.Fault) {
	if c.HasHeader(web.HeaderIfMatch) || c.HasHeader(web.HeaderIfNoneMatch) {
		return "", render.Refuse(protocol.NotSupported, "conditional changes of buckets are not supported yet")
	}
	return existingBucket(c)
}
