package guard

import (
	"context"
	"log/slog"

	"github.com/quoratedb/quorate/internal/access"
)

// Each caller's refusals are logged up to this rate. All strangers count as one caller, so they can neither
// fill the disk nor crowd out the lines about tokens.
const (
	refusalsPerSecond = 1
	refusalsBurst     = 100
)

// Action describes a request for the audit log. It must not contain keys, values or unchecked input.
type Action struct {
	What   string // method and route, or the frames operation
	Bucket string // optional
	Target string // optional: the token, node, plan or operation
}

// Audit logs an admin call and its result, which is "ok" or an error code.
func (c *Conn) Audit(who *Caller, a Action, result string) { c.log(slog.LevelInfo, who, a, result) }

// Refused counts and logs a refusal. If too many are logged already, the caller's next line has their number.
func (c *Conn) Refused(who *Caller, a Action, no *access.Refusal) {
	c.g.refused[no.Reason].Add(1)
	if who == c.g.anonymous {
		who = c.g.stranger
	}
	if !who.lines.AllowN(c.g.cfg.Now(), 1) {
		who.unlogged.Add(1)
		return
	}
	more := []slog.Attr{slog.String("reason", no.Detail)}
	if n := who.unlogged.Swap(0); n > 0 {
		more = append(more, slog.Uint64("not_logged", n))
	}
	c.log(slog.LevelWarn, who, a, no.Reason.String(), more...)
}

// log writes to the handler directly, so that no log level hides the audit log.
func (c *Conn) log(level slog.Level, who *Caller, a Action, result string, more ...slog.Attr) {
	r := slog.NewRecord(c.g.cfg.Now(), level, "audit", 0)
	r.AddAttrs(slog.String("who", who.who), slog.String("from", c.RemoteAddr().String()), slog.String("what", a.What))
	if c.cert != nil {
		r.AddAttrs(slog.String("certificate", c.cert.Identity.String()))
	}
	if a.Bucket != "" {
		r.AddAttrs(slog.String("bucket", a.Bucket))
	}
	if a.Target != "" {
		r.AddAttrs(slog.String("target", a.Target))
	}
	r.AddAttrs(slog.String("result", result))
	r.AddAttrs(more...)
	_ = c.g.cfg.Log.Handler().Handle(context.Background(), r) // there is nowhere else to report it
}
