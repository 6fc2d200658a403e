package demo

import "io"

// Terminal is the demo's output and keyboard input.
type Terminal struct {
	Out     io.Writer
	In      io.Reader // nil disables keyboard commands
	Live    bool      // Out is a terminal: the status line is rewritten in place
	Colours bool      // the status line may have colours
	// Raw turns off line buffering and returns a function that restores it. If Raw is nil or fails,
	// keystrokes take effect after Enter.
	Raw func() (undo func(), err error)
}

const (
	keyHelp     = "keys: k2 kill node 2, p2 pause, c2 continue, s2 restart,\n      a add a node, d2 drain, u2 undrain, q quit"
	isolateHelp = "      i2 isolate node 2 from the others, h2 heal"
)

// command is a parsed keyboard command.
type command struct {
	quit   bool
	help   bool
	action Action
	node   int // zero-based
}

// keyReader parses keystrokes into commands: a letter followed by a node number. With more than nine
// nodes, a second digit or a space completes the number.
type keyReader struct {
	nodes  int
	letter byte
	number int
}

var letters = map[byte]Action{'k': Kill, 'p': Pause, 'c': Resume, 's': Start, 'i': Isolate, 'h': Heal, 'd': Drain, 'u': Undrain}

// feed consumes one keystroke. ok reports whether it completed a command.
func (r *keyReader) feed(b byte) (c command, ok bool) {
	switch {
	case b == 'q' || b == 3: // 3 is Ctrl-C, if the terminal does not turn it into a signal
		return command{quit: true}, true
	case b == '?':
		return command{help: true}, true
	case b == 'a':
		return command{action: Add}, true
	case letters[b] != "":
		r.letter, r.number = b, 0
		return c, false
	case b >= '0' && b <= '9' && r.letter != 0:
		r.number = r.number*10 + int(b-'0')
		if r.number*10 > r.nodes || r.number > r.nodes {
			return r.done()
		}
		return c, false
	case endsNumber(b) && r.letter != 0 && r.number > 0:
		return r.done()
	}
	return c, false
}

func (r *keyReader) done() (command, bool) {
	c := command{action: letters[r.letter], node: r.number - 1}
	valid := r.number >= 1 && r.number <= r.nodes
	r.letter, r.number = 0, 0
	if !valid {
		return command{help: true}, true
	}
	return c, true
}

// readKeys sends commands until t.In is closed. It may outlive the demo, because a terminal read cannot be
// interrupted.
func readKeys(t Terminal, nodes int, to chan<- command, quit <-chan struct{}) {
	r := keyReader{nodes: nodes}
	var b [1]byte
	for {
		n, err := t.In.Read(b[:])
		if n == 1 {
			if c, ok := r.feed(b[0]); ok {
				select {
				case to <- c:
				case <-quit:
					return
				}
			}
		}
		if err != nil {
			return
		}
	}
}

func endsNumber(b byte) bool { return b == ' ' || b == '\r' || b == '\n' }
