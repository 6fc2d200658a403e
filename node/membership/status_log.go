package membership

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// statusLogMax bounds the table of messages. There are far fewer distinct ones.
const statusLogMax = 64

// statusLog is a logger that also remembers what the node is waiting for, and does not repeat it on every retry.
type statusLog struct {
	*slog.Logger
	repeatAfter time.Duration

	mu     sync.Mutex
	latest string
	logged map[string]time.Time // when each message was last logged
}

func newStatusLog(log *slog.Logger, repeatAfter time.Duration) *statusLog {
	return &statusLog{Logger: log, repeatAfter: repeatAfter, latest: "starting", logged: map[string]time.Time{}}
}

// status makes msg the latest status, and logs it unless it was logged recently.
func (s *statusLog) status(level slog.Level, msg string, args ...any) {
	if s.record(msg) {
		s.Log(context.Background(), level, msg, args...)
	}
}

// record makes msg the latest status and reports whether it is due to be logged.
func (s *statusLog) record(msg string) (due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = msg
	now := time.Now()
	if now.Sub(s.logged[msg]) < s.repeatAfter {
		return false
	}
	if len(s.logged) >= statusLogMax {
		clear(s.logged)
	}
	s.logged[msg] = now
	return true
}

func (s *statusLog) latestStatus() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}
