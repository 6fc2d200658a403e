package demo

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/cmd/quorate/internal/bench"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/internal/process"
)

// loop handles keyboard commands, script steps, node exits and the status line until the demo ends.
func (d *demo) loop(ctx context.Context, load *bench.Run) {
	began := time.Now()
	commands, quit := make(chan command), make(chan struct{})
	defer close(quit)
	if t := d.o.Term; t.In != nil {
		if t.Raw != nil {
			if undo, err := t.Raw(); err == nil {
				defer undo()
			}
		}
		go readKeys(t, len(d.plans), commands, quit)
	}
	watching, stop := context.WithCancel(ctx)
	defer stop()
	first := d.children // a snapshot, because add appends concurrently
	d.wg.Go(func() { d.watchMoves(watching, first, d.every()) })
	tick := time.NewTicker(d.every())
	defer tick.Stop()
	over := after(d.o.Duration)
	script := d.o.Script
	for {
		var step <-chan time.Time
		if len(script) > 0 {
			step = time.After(time.Until(began.Add(script[0].At)))
		}
		select {
		case <-ctx.Done():
			return
		case <-over:
			return
		case c := <-commands:
			if c.quit {
				return
			}
			d.handle(ctx, c)
		case f := <-d.web.calls:
			f()
		case <-step:
			d.act(ctx, script[0].Action, script[0].Node)
			script = script[1:]
		case e := <-d.exits:
			d.died = append(d.died, e.child.Name)
			d.console.line("%s exited unexpectedly (%v):\n%s", e.child.Name, e.err, e.child.Tail())
		case <-tick.C:
			d.console.status(d.status(time.Since(began), load.Counts()))
		}
	}
}

func (d *demo) every() time.Duration {
	if d.o.Term.Live {
		return statusLive
	}
	return statusPlain
}

// after is like time.After but never fires if d is zero.
func after(d time.Duration) <-chan time.Time {
	if d == 0 {
		return nil
	}
	return time.After(d)
}

func (d *demo) handle(ctx context.Context, c command) {
	if c.help {
		d.console.line("%s", keyHelp)
		return
	}
	d.act(ctx, c.action, c.node)
}

func (d *demo) act(ctx context.Context, a Action, node int) {
	switch {
	case a == Add:
		d.add(ctx)
		return
	case node >= len(d.children):
		d.console.line("%s n%d: there are %d nodes; press a to add one", a, node+1, len(d.children))
		return
	case a == Isolate, a == Heal:
		d.isolate(a, node)
		return
	case a == Drain, a == Undrain:
		d.drain(ctx, a, node)
		return
	}
	c := d.children[node]
	err := map[Action]func() error{Start: c.Start, Kill: c.Kill, Pause: c.Pause, Resume: c.Resume}[a]()
	if err != nil {
		d.console.line("%s %s: %v", a, c.Name, err)
		return
	}
	d.console.line("%s %s: done", a, c.Name)
	if a == Start {
		d.wg.Go(func() {
			began := time.Now()
			if err := d.awaitReady(ctx, c); err == nil {
				d.console.line("%s is ready again after %v", c.Name, time.Since(began).Round(time.Millisecond))
			} else if ctx.Err() == nil && c.State() == process.Running {
				d.console.line("%v", err)
			}
		})
	}
}

func (d *demo) status(since time.Duration, n bench.Counts) string {
	load := fmt.Sprintf("%v  %d ops, %d retries, %d errors", since.Round(time.Second), n.Ops, n.Retries, n.Errors)
	if text := d.moving.Load(); text != nil {
		load += *text
	}
	states := make([]string, len(d.children))
	for i, c := range d.children {
		states[i] = c.State().String()
		if d.isolated[i] && c.State() == process.Running {
			states[i] = "isolated"
		}
	}
	return statusLine(load, states)
}

// statusLine appends the states of n1, n2, ... to the figures of the load. It names the nodes that are not
// simply running if there is room, and counts them otherwise. A line that wraps could not be rewritten in place.
func statusLine(load string, states []string) string {
	names := map[string][]string{}
	for i, state := range states {
		names[state] = append(names[state], fmt.Sprint("n", i+1))
	}
	var named, counted []string
	for _, state := range slices.Sorted(maps.Keys(names)) {
		if state != process.Running.String() {
			named = append(named, strings.Join(names[state], " ")+" "+state)
			counted = append(counted, fmt.Sprint(len(names[state]), " ", state))
		}
	}
	running := fmt.Sprintf("%d running", len(names[process.Running.String()]))
	line := load + "  " + strings.Join(append(named, running), ", ")
	if len(line) >= term.Width {
		line = load + "  " + strings.Join(append(counted, running), ", ")
	}
	if len(line) >= term.Width {
		line = line[:strings.LastIndexByte(line[:term.Width-len("...")], ',')] + "..."
	}
	return line
}

// console prints messages. On a terminal it keeps the status line below them.
type console struct {
	mu      sync.Mutex
	w       io.Writer
	live    bool
	colours bool
	shown   string
}

const clearLine = "\r\x1b[K"

func (t *console) line(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.shown != "" {
		fmt.Fprint(t.w, clearLine)
	}
	fmt.Fprintln(t.w, term.Wrap(fmt.Sprintf(format, args...), 2))
	if t.shown != "" {
		fmt.Fprint(t.w, t.shown)
	}
}

func (t *console) status(s string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.live {
		fmt.Fprintln(t.w, s)
		return
	}
	if t.colours {
		s = term.Highlight(s)
	}
	fmt.Fprint(t.w, clearLine+s)
	t.shown = s
}

// end keeps the last status line on the screen and moves to a new line.
func (t *console) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.shown != "" {
		fmt.Fprintln(t.w)
		t.shown = ""
	}
}
