// Package resptest is a Redis client for tests. It writes commands and replies as short text.
package resptest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
)

// Client is one connection.
type Client struct {
	net.Conn
	in *bufio.Reader
}

// New returns a client that uses c.
func New(c net.Conn) *Client { return &Client{c, bufio.NewReader(c)} }

// Encode returns commands as clients send them. Spaces separate arguments, "" is an empty one, and %20 a
// space within one.
func Encode(commands ...string) (b []byte) {
	for _, command := range commands {
		args := strings.Split(command, " ")
		b = fmt.Appendf(b, "*%d\r\n", len(args))
		for _, arg := range args {
			arg = strings.ReplaceAll(arg, "%20", " ")
			if arg == `""` {
				arg = ""
			}
			b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	return b
}

// Do sends commands as one pipeline and returns their replies.
func (c *Client) Do(commands ...string) (replies []string) {
	go func() { _, _ = c.Write(Encode(commands...)) }() // a failure shows in the replies
	for range commands {
		replies = append(replies, c.Reply())
	}
	return replies
}

// Ask sends one command and returns its reply.
func (c *Client) Ask(command string) string { return c.Do(command)[0] }

// Reply reads one reply: +OK, -ERR text, :1, "bulk", nil, _ for RESP3's null, [array], {map}, or closed.
func (c *Client) Reply() string {
	line, err := c.in.ReadString('\n')
	line = strings.TrimSuffix(line, "\r\n")
	if err != nil || line == "" {
		return "closed"
	}
	n, _ := strconv.Atoi(line[1:])
	switch {
	case line == "$-1":
		return "nil"
	case line[0] == '$':
		b := make([]byte, n+2)
		if _, err := io.ReadFull(c.in, b); err != nil {
			return "closed"
		}
		return `"` + string(b[:n]) + `"`
	case line[0] == '*':
		return "[" + c.replies(n) + "]"
	case line[0] == '%':
		return "{" + c.replies(2*n) + "}"
	}
	return line
}

func (c *Client) replies(n int) string {
	all := make([]string, n)
	for i := range all {
		all[i] = c.Reply()
	}
	return strings.Join(all, " ")
}

// Matches reports whether a reply is as wanted. A want that ends in ... gives only the beginning.
func Matches(reply, want string) bool {
	start, open := strings.CutSuffix(want, "...")
	return reply == want || open && strings.HasPrefix(reply, start)
}

// Play runs a script whose lines read "command => reply", and returns the lines that got another reply.
// Other lines are comments.
func (c *Client) Play(script string) (wrong []string) {
	for line := range strings.Lines(script) {
		if command, want, ok := strings.Cut(strings.TrimSpace(line), " => "); ok {
			if got := c.Ask(command); !Matches(got, want) {
				wrong = append(wrong, fmt.Sprintf("%.100s: got %.300s, want %s", command, got, want))
			}
		}
	}
	return wrong
}
