package frames

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
)

const (
	macSize = sha256.Size
	// MinToken is the minimum token length in bytes. A shorter one could be brute-forced from a recorded
	// handshake.
	MinToken = 16
	// MaxToken is the maximum token length in bytes.
	MaxToken = 4096
)

// ErrNeedsToken means that the server would be reachable from other hosts without authentication.
var ErrNeedsToken = errors.New("the frames port needs a token unless it is on loopback: set trust or frames-token-file, or listen on 127.0.0.1")

// Token is the secret that clients and nodes share.
type Token []byte

// LoadToken reads the secret from a file. Trailing white space is ignored.
func LoadToken(path string) (Token, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("frames token: %w", err)
	}
	b = bytes.TrimRight(b, " \t\r\n")
	if len(b) < MinToken || len(b) > MaxToken {
		return nil, fmt.Errorf("frames token: %s holds %d bytes, want %d to %d", path, len(b), MinToken, MaxToken)
	}
	return b, nil
}

// prove returns a MAC over the sender's role and the handshake transcript. It proves knowledge of the
// token and is valid only for this handshake and direction.
func (t Token) prove(role string, transcript ...[]byte) (mac [macSize]byte) {
	h := hmac.New(sha256.New, t)
	h.Write([]byte("quorate frames " + role + "\x00"))
	for _, b := range transcript {
		h.Write(b)
	}
	h.Sum(mac[:0])
	return mac
}

// verify checks a proof in constant time.
func (t Token) verify(mac [macSize]byte, role string, transcript ...[]byte) bool {
	want := t.prove(role, transcript...)
	return hmac.Equal(mac[:], want[:])
}

// CheckListen rejects a non-loopback address if there is no token.
func CheckListen(addr net.Addr, t Token) error {
	if len(t) > 0 {
		return nil
	}
	host, _, err := net.SplitHostPort(addr.String())
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		return fmt.Errorf("%w (%s)", ErrNeedsToken, addr)
	}
	return nil
}
