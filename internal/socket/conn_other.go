//go:build !linux

package socket

import "net"

// wrap leaves the connection as it is.
func wrap(c net.Conn, err error) (net.Conn, error) { return c, err }

// NewPoller returns NoPoller: only Linux has one.
func NewPoller() (Poller, error) { return NoPoller(), nil }
