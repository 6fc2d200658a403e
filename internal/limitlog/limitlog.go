// Package limitlog rate-limits log lines that remote parties can trigger, such as those about stray
// connections. It logs one line per topic every 30 seconds, with a count of the suppressed ones.
package limitlog

import (
	"log/slog"
	"sync"
	"time"
)

const (
	// interval is how often one topic is logged.
	interval = 30 * time.Second
	// maxTopics limits the table, because topics may contain untrusted names. When it is full, new topics
	// share one entry per message.
	maxTopics = 512
)

// Logger logs each topic at most once in half a minute. It is safe for concurrent use.
type Logger struct {
	to     *slog.Logger
	mu     sync.Mutex
	topics map[string]*topic
}

type topic struct {
	next       time.Time
	suppressed int // lines not logged since the last one
}

// New returns a Logger that writes to l.
func New(l *slog.Logger) *Logger { return &Logger{to: l, topics: map[string]*topic{}} }

// Warn logs a warning unless the topic has been logged lately.
func (l *Logger) Warn(topic, msg string, args ...any) {
	if more, ok := l.due(topic, msg); ok {
		l.to.Warn(msg, append(args, more...)...)
	}
}

// Info is like Warn at the info level.
func (l *Logger) Info(topic, msg string, args ...any) {
	if more, ok := l.due(topic, msg); ok {
		l.to.Info(msg, append(args, more...)...)
	}
}

func (l *Logger) due(name, msg string) (more []any, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	x := l.find(name, msg, now)
	if now.Before(x.next) {
		x.suppressed++
		return nil, false
	}
	if x.suppressed > 0 {
		more = []any{"not_logged", x.suppressed}
	}
	x.next, x.suppressed = now.Add(interval), 0
	return more, true
}

// find returns the topic of a name, or the message's own when the table is full.
func (l *Logger) find(name, msg string, now time.Time) *topic {
	if x := l.topics[name]; x != nil {
		return x
	}
	if len(l.topics) >= maxTopics {
		for old, x := range l.topics {
			if now.After(x.next) {
				delete(l.topics, old)
			}
		}
	}
	if len(l.topics) >= maxTopics {
		name = "full: " + msg
		if l.topics[name] != nil {
			return l.topics[name]
		}
	}
	x := &topic{}
	l.topics[name] = x
	return x
}
