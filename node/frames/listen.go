package frames

import (
	"errors"
	"fmt"
	"net"
)

// ErrNeedsTrust means that the server would be reachable from other hosts without authentication.
var ErrNeedsTrust = errors.New("the frames port needs TLS and credentials unless it is on loopback: set trust, or listen on 127.0.0.1")

// CheckListen rejects an address beyond loopback.
func CheckListen(addr net.Addr) error {
	host, _, err := net.SplitHostPort(addr.String())
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		return fmt.Errorf("%w (%s)", ErrNeedsTrust, addr)
	}
	return nil
}
