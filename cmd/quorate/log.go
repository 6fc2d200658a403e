package main

import (
	"io"
	"log/slog"

	"github.com/quoratedb/quorate/node"
)

// logger returns a logger that writes text or JSON to standard error.
func (a *app) logger(cfg *node.Config, level *slog.LevelVar) *slog.Logger {
	level.Set(logLevel(cfg.LogLevel))
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: readable}
	var h slog.Handler = slog.NewJSONHandler(a.stderr, o)
	if cfg.LogFormat == "text" || (cfg.LogFormat == "auto" && a.errTTY) {
		h = slog.NewTextHandler(a.stderr, o)
	}
	return slog.New(h).With("node", cfg.Name)
}

// readable formats durations like "3s". The JSON handler would print nanoseconds.
func readable(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}

// logLevel converts a level name that has already been validated.
func logLevel(name string) slog.Level {
	switch name {
	case "debug":
		return slog.LevelDebug
	case "warn":
		return slog.LevelWarn
	case "error":
		return slog.LevelError
	}
	return slog.LevelInfo
}

// waitEOF discards input until EOF or an error.
func waitEOF(r io.Reader) {
	_, _ = io.Copy(io.Discard, r) // treat an error like EOF
}
