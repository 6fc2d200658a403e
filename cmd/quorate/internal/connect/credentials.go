package connect

import (
	"crypto/tls"
	"fmt"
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
	secret    atomic.Pointer[string] // nil without a token

	mu   sync.Mutex
	read time.Time
}

// NewCredentials reads a trust directory and a token, which is in tokenFile or else is token itself. Each may
// be empty.
func NewCredentials(trustDir, tokenFile, token string) (c *Credentials, err error) {
	c = &Credentials{tokenFile: tokenFile, read: time.Now()}
	if trustDir != "" {
		c.dir, err = trust.Open(trustDir)
		if err != nil {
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
	text = strings.TrimSpace(text)
	if !protocol.WellFormedSecret(text) {
		return fmt.Errorf(`%s does not hold a secret as "quorate token create" prints it`, source)
	}
	c.secret.Store(&text)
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

// Secret returns the current token, or "" if there is none. Clients call it for each request, so it is also where
// rotated files are noticed.
func (c *Credentials) Secret() string {
	if c == nil {
		return ""
	}
	c.reread()
	if secret := c.secret.Load(); secret != nil {
		return *secret
	}
	return ""
}

// Scheme returns the scheme of addresses that have none: https if there are credentials, otherwise http.
func (c *Credentials) Scheme() string {
	if c != nil && (c.dir != nil || c.secret.Load() != nil) {
		return "https"
	}
	return "http"
}

// TLS returns the configuration for connections to nodes, or nil for the system's default.
func (c *Credentials) TLS() *tls.Config {
	if c == nil || c.dir == nil {
		return nil
	}
	return c.dir.ClientConfig()
}
