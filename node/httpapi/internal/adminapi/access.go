package adminapi

import (
	"time"

	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/protocol"
)

func (h handlers) listTokens(c *web.Call) result {
	return ok(h.admin.Tokens.List(c.Context()))
}

func (h handlers) createToken(c *web.Call, timeout time.Duration, req *protocol.TokenRequest) result {
	if protocol.ValidBucketName(req.Name) { // any other text may be a secret, which must not reach the audit log
		c.AuditTarget(req.Name)
	}
	token, err := h.admin.Tokens.Create(c.Context(), timeout, req, c.Started())
	if err != nil {
		return failed(err)
	}
	c.NoStore()
	return created(token)
}

func (h handlers) revokeToken(c *web.Call) result {
	timeout, fault := c.Timeout()
	if fault != nil {
		return failed(fault)
	}
	return noContent(h.admin.Tokens.Revoke(c.Context(), timeout, c.Var("id")))
}

func (h handlers) setTrust(c *web.Call, timeout time.Duration, setting *protocol.TrustSetting) result {
	return ok(setting, h.admin.Trust.Set(c.Context(), timeout, setting))
}
