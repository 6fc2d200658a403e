//go:build !linux || race

package socket

import "net"

// wrap leaves the connection as it is. The race detector needs package net to tell it that a read follows
// the write of the same bytes.
func wrap(c net.Conn, err error) (net.Conn, error) { return c, err }
