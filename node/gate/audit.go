package gate

import (
	"context"
	"log/slog"

	"github.com/quoratedb/quorate/internal/access"
)

// Each caller's refusals are logged up to this rate. All strangers count as one caller, so they can neither fill the
// disk nor crowd out the lines about tokens.
const (
	refusalsPerSecond = 1
	refusalsBurst     = 100
)

// Action describes a request for the audit log. It must not contain keys, values or unchecked input.
type Action struct {
	What   string // method and route, or the port and its operation
	Bucket string // optional
	Target string // optional: the token, node, plan or operation
}

// Describer describes a request. It is asked only when the audit log needs a line, possibly from several goroutines.
type Describer interface {
	Describe() Action
}

// Describe implements Describer, for a request whose description is known in advance.
func (a Action) Describe() Action { return a }

// logRefusal counts and logs a refusal. If too many are logged already, the caller's next line has their number.
func (c *Conn) logRefusal(caller *Caller, action Action, refusal *access.Refusal) {
	g := c.port.gate.guard
	g.refusals[refusal.Reason].Add(1)
	if caller == nil || caller == g.anonymous {
		caller = g.stranger
	}
	if !caller.refusalLines.AllowN(g.now(), 1) {
		caller.unlogged.Add(1)
		return
	}
	more := []slog.Attr{slog.String("reason", refusal.Detail)}
	unlogged := caller.unlogged.Swap(0)
	if unlogged > 0 {
		more = append(more, slog.Uint64("not_logged", unlogged))
	}
	c.audit(slog.LevelWarn, caller, action, refusal.Reason.String(), more...)
}

// audit writes to the handler directly, so that no log level hides the audit log.
func (c *Conn) audit(level slog.Level, caller *Caller, action Action, result string, more ...slog.Attr) {
	cfg := &c.port.gate.cfg
	line := slog.NewRecord(cfg.Now(), level, "audit", 0)
	line.AddAttrs(
		slog.String("who", caller.name),
		slog.String("from", c.socket.RemoteAddr().String()),
		slog.String("what", action.What),
	)
	if c.cert != nil {
		line.AddAttrs(slog.String("certificate", c.cert.Identity.String()))
	}
	if action.Bucket != "" {
		line.AddAttrs(slog.String("bucket", action.Bucket))
	}
	if action.Target != "" {
		line.AddAttrs(slog.String("target", action.Target))
	}
	line.AddAttrs(slog.String("result", result))
	line.AddAttrs(more...)
	_ = cfg.Log.Handler().Handle(context.Background(), line) // there is nowhere else to report it
}
