package limitlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneLineForEachTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := New(slog.New(slog.NewTextHandler(&out, nil)))
		for range 100 {
			l.Info("a", "stray", "from", "x")
			l.Warn("b", "refused")
		}
		if n := strings.Count(out.String(), "\n"); n != 2 {
			t.Fatalf("%d lines for two topics:\n%s", n, &out)
		}
		out.Reset()
		time.Sleep(interval)
		l.Info("a", "stray")
		if !strings.Contains(out.String(), "not_logged=99") {
			t.Fatalf("the line does not say how many were left out: %s", &out)
		}
	})
}

// The rate is limited even if every line has a new topic.
func TestInventedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := New(slog.New(slog.NewTextHandler(&out, nil)))
		for i := range 20 * maxTopics {
			l.Warn(fmt.Sprint("store ", i), "refused")
		}
		if n := strings.Count(out.String(), "\n"); n != maxTopics+1 {
			t.Fatalf("%d lines, want %d", n, maxTopics+1)
		}
		time.Sleep(interval + 1)
		out.Reset()
		l.Warn("store of a later time", "refused")
		if len(l.topics) != 1 || strings.Count(out.String(), "\n") != 1 {
			t.Fatalf("%d topics are kept, and this is logged: %s", len(l.topics), &out)
		}
	})
}
