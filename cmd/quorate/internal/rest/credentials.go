package rest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/protocol"
)

// rereadEvery is how often a long command, such as bench, looks for a rotated token or certificate.
const rereadEvery = time.Second

// Credentials are what a command shows to the nodes. A nil *Credentials has none.
type Credentials struct {
	dir       *trust.Dir // nil: verify nodes against the system's authorities
	tokenFile string
	header    atomic.Pointer[[]string] // Authorization; nil without a token

	mu   sync.Mutex
	read time.Time
}

// NewCredentials reads a trust directory and a token, which is in tokenFile or else is token itself. Each may
// be empty.
func NewCredentials(trustDir, tokenFile, token string) (c *Credentials, err error) {
	c = &Credentials{tokenFile: tokenFile, read: time.Now()}
	if trustDir != "" {
		if c.dir, err = trust.Open(trustDir); err != nil {
			return nil, fmt.Errorf("--trust: %w", err)
		}
	}
	switch {
	case tokenFile != "":
		err = c.readToken()
	case token != "":
		err = c.setToken(token, "QUORATE_TOKEN")
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (c *Credentials) readToken() error {
	text, err := os.ReadFile(c.tokenFile)
	if err != nil {
		return fmt.Errorf("--token-file: %w", err)
	}
	return c.setToken(string(text), c.tokenFile)
}

func (c *Credentials) setToken(text, source string) error {
	if text = strings.TrimSpace(text); !protocol.WellFormedSecret(text) {
		return fmt.Errorf(`%s does not hold a secret as "quorate token create" prints it`, source)
	}
	c.header.Store(&[]string{"Bearer " + text})
	return nil
}

// reread reads the files again if it is time to. A file that is half written is ignored.
func (c *Credentials) reread() {
	if !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if time.Since(c.read) < rereadEvery {
		return
	}
	c.read = time.Now()
	if c.dir != nil {
		_, _ = c.dir.Reload()
	}
	if c.tokenFile != "" {
		_ = c.readToken()
	}
}

// Secret returns the current token, or "" if there is none.
func (c *Credentials) Secret() string {
	c.reread()
	if header := c.header.Load(); header != nil {
		return strings.TrimPrefix((*header)[0], "Bearer ")
	}
	return ""
}

// Scheme returns the scheme of addresses that have none: https if there are credentials, otherwise http.
func (c *Credentials) Scheme() string {
	if c != nil && (c.dir != nil || c.header.Load() != nil) {
		return "https"
	}
	return "http"
}

func (c *Credentials) tls() *tls.Config {
	if c == nil || c.dir == nil {
		return nil
	}
	return c.dir.ClientConfig()
}

// presenter adds the token to each request.
type presenter struct {
	transport
	creds *Credentials
}

type transport interface {
	http.RoundTripper
	CloseIdleConnections()
}

func (p presenter) RoundTrip(req *http.Request) (*http.Response, error) {
	p.creds.reread()
	header := p.creds.header.Load()
	if header == nil {
		return p.transport.RoundTrip(req)
	}
	if req.URL.Scheme != "https" {
		return nil, errors.New("a token is sent only over https")
	}
	signed := *req // a RoundTripper must not change its argument
	signed.Header = req.Header.Clone()
	signed.Header["Authorization"] = *header
	return p.transport.RoundTrip(&signed)
}
