// Package socket reads and writes TCP connections without involving Go's scheduler.
//
// Go assumes that any system call may block. It wakes its monitor thread for each one, and that thread
// hands the processor to another as soon as a call takes 20 us, as writes often do. A socket of package net
// never blocks, so all of this is wasted. See docs/design/2026-12-25-request-path.md.
package socket

import (
	"context"
	"net"
)

// Listen is net.Listen for TCP.
func Listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return listener{l}, nil
}

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) { return wrap(l.Listener.Accept()) }

// Dial is net.Dialer.DialContext for TCP.
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	return wrap(new(net.Dialer).DialContext(ctx, "tcp", addr))
}
