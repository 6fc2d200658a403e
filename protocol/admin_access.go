package protocol

import "time"

// Token describes a token. No route shows its hash.
type Token struct {
	Name        string      `json:"name"`
	Allow       []string    `json:"allow"` // rules, such as "read,write:orders"
	Limits      TokenLimits `json:"limits"`
	Certificate bool        `json:"certificate"`          // it has no secret, and applies to the certificate of its name
	CreatedMS   int64       `json:"created_ms"`           // Unix time
	ExpiresMS   int64       `json:"expires_ms,omitempty"` // Unix time; 0 means never
	Secret      string      `json:"secret,omitempty"`     // only in the response to its creation
}

// TokenLimits bounds what the holders of a token may use at each node. 0 means no limit.
type TokenLimits struct {
	Requests    int64 `json:"requests_per_s,omitempty"` // each key of a batch counts
	Bytes       int64 `json:"bytes_per_s,omitempty"`    // sent and received
	Connections int64 `json:"connections,omitempty"`
}

// TokenList is the response of GET /v1/tokens.
type TokenList struct {
	Tokens []Token `json:"tokens"`
}

// TokenRequest is the body of POST /v1/tokens. The members mean what they mean in Token.
type TokenRequest struct {
	Name        string      `json:"name"`
	Allow       []string    `json:"allow,omitempty"`
	Limits      TokenLimits `json:"limits,omitzero"`
	Certificate bool        `json:"certificate,omitempty"`
	TTLMS       int64       `json:"ttl_ms,omitempty"` // its lifetime; 0 means no expiry
}

// Trust modes of a cluster.
const (
	TrustOff     = "off"     // no node has a trust directory
	TrustAccept  = "accept"  // some have, but callers without TLS are still served
	TrustRequire = "require" // callers without TLS are refused
)

// TrustSetting is the body and the response of POST /v1/cluster/trust.
type TrustSetting struct {
	Mode string `json:"mode"` // only TrustRequire can be set
}

// NodeTrust describes the trust directory that a node has loaded. Certificates and keys appear as fingerprints.
type NodeTrust struct {
	Certificate string    `json:"certificate"`
	Expires     time.Time `json:"expires"`
	Issuer      string    `json:"issuer"`
	Authorities []string  `json:"authorities"`           // those that it trusts
	GossipKeys  []string  `json:"gossip_keys"`           // the first one seals, and all of them open
	PlainPeers  []string  `json:"plain_peers,omitempty"` // nodes that it is connected to without TLS
	Problem     string    `json:"problem,omitempty"`     // why the files on disk are not in use
}
