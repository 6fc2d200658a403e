package httpapi

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/watcher"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// pulls makes the node answer a watch's pulls with these changes, and then stop. It calls before first.
func (b *fakeBackend) pulls(before func(pull int), changes ...step.Changes) {
	state := *b.ring.State
	b.ring = hashring.NewRing(&state)
	n := 0
	b.reply = func(req *step.Request) *step.Reply {
		if req.Watch.Close || n == len(changes) {
			return &step.Reply{Code: protocol.Draining}
		}
		before(n)
		n++
		return &step.Reply{Changes: &changes[n-1]}
	}
}

// opening returns the updates with which a watch begins.
func (b *fakeBackend) opening() (all []step.Update) {
	for p := range b.ring.Partitions {
		all = append(all, step.Update{Partition: uint32(p), To: step.Position{Open: true}})
	}
	return all
}

// wrote is an update that gives the key "in/k" a value.
func wrote(index uint64, value string) step.Update {
	dot := version.Dot{Actor: 1, Counter: index}
	o := version.Write(nil, nil, version.Sibling{Dot: dot, Value: []byte(value), Sum: protocol.Checksum([]byte(value))})
	return step.Update{Rows: []step.Row{{Key: []byte("in/k"), Object: o}}, To: step.Position{Open: true, Index: index}}
}

// eventsOf lists the names of a stream's events, each with the first partition's index if it has a cursor.
func eventsOf(t *testing.T, body []byte, prefix string) string {
	var out []string
	for _, m := range regexp.MustCompile(`event: (\w+)\n(?:id: (.*)\n)?data: \{.*\}\n\n`).FindAllStringSubmatch(string(body), -1) {
		if m[2] != "" {
			c, f := watcher.ParseCursor(m[2], "fixed", []byte(prefix))
			if f != nil {
				t.Fatalf("the event id %q does not parse as a cursor: %v", m[2], f)
			}
			m[1] += "@" + string(rune('0'+c.Positions[0].Index))
		}
		out = append(out, m[1])
	}
	return strings.Join(out, " ")
}

func TestCursorsOfAWatch(t *testing.T) {
	open := newFake(t).opening()
	with := func(u ...step.Update) step.Changes { return step.Changes{Open: true, Updates: u} }
	damaged := wrote(3, "v")
	damaged.Rows[0].Object.Siblings[0].Sum++
	for _, c := range []struct {
		name    string
		changes []step.Changes
		want    string
	}{
		{"a cursor precedes the first event", []step.Changes{with(append(slices.Clip(open), wrote(1, "v"))...)}, "progress@0 put end@1"},
		{"one follows many bytes",
			[]step.Changes{with(open...), with(wrote(1, strings.Repeat("v", watcher.CursorBytes)))}, "progress@0 put progress@1 end@1"},
		{"synced comes once", []step.Changes{with(open...), {Open: true, Synced: true}, {Open: true, Synced: true}},
			"progress@0 synced@0 end@0"},
		{"a reset voids it", []step.Changes{with(open...), with(wrote(1, "v")), {Reset: true}}, "progress@0 put reset end"},
		{"it stays before a damaged value", []step.Changes{with(open...), with(wrote(2, "v"), damaged, wrote(4, "v"))},
			"progress@0 put end@2"},
	} {
		g := newGuarded(t) // its clock stands still
		g.b.pulls(func(int) {}, c.changes...)
		a := must(g.try(g.tls, g.allowing("read,list:*"), "GET /v1/watch/fixed", ""))
		if got := eventsOf(t, a.body, ""); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestAWatchFollowsItsToken(t *testing.T) {
	g := newGuarded(t)
	g.b.pulls(func(pull int) {
		if pull == 2 {
			g.revoke("watcher")
		}
	}, step.Changes{Open: true, Updates: g.b.opening()}, step.Changes{Updates: []step.Update{wrote(1, "v")}},
		step.Changes{Updates: []step.Update{wrote(2, "v")}})
	secret := g.token(access.Token{Name: "watcher"}, "list:fixed/in/")
	g.expect(403, g.tls, secret, "GET /v1/watch/fixed?prefix=in/", "") // values need read
	a := must(g.try(g.tls, secret, "GET /v1/watch/fixed?prefix=in/&values=false", ""))
	if body := string(a.body); eventsOf(t, a.body, "in/") != "progress@0 put end@1" ||
		!strings.Contains(body, `"code":"unauthenticated"`) || strings.Contains(body, `"value"`) {
		t.Errorf("want one put without its value, and then an end for the revoked token; got:\n%s", body)
	}
	if !g.b.last(t).Watch.Close {
		t.Error("the watch of a token with a prefix was not closed in its shard")
	}
}

// The token's limit makes the stream wait for a minute after the first value.
func TestAThrottledWatchSendsItsCursorAndEndsWithItsNode(t *testing.T) {
	g := newGuarded(t)
	var stopping sync.WaitGroup
	defer stopping.Wait()
	g.b.pulls(func(pull int) {
		if pull == 2 {
			stopping.Go(func() { _ = g.gate.Shutdown(context.Background()) })
			<-g.gate.Draining().Done()
		}
	}, step.Changes{Open: true, Updates: g.b.opening()},
		step.Changes{Updates: []step.Update{wrote(1, strings.Repeat("v", 100_000))}}, step.Changes{Updates: []step.Update{wrote(2, "v")}})
	secret := g.token(access.Token{Limits: access.Limits{Bytes: 1000}}, "read,list:*")
	a := must(g.try(g.tls, secret, "GET /v1/watch/fixed", ""))
	if got, want := eventsOf(t, a.body, ""), "progress@0 put progress@1 end@1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestAWatchThatCannotBegin(t *testing.T) {
	r := newRig(t)
	r.b.pulls(func(int) {}, step.Changes{})
	r.want(503, "quorum_unavailable", "GET", "/v1/watch/fixed", "")
	if got := r.b.requests(); len(got) != 2 || !got[1].Watch.Close || got[1].Watch.ID != got[0].Watch.ID {
		t.Errorf("the watch was not closed: %+v", got)
	}
	r.want(404, "bucket_not_found", "GET", "/v1/watch/none", "")
	r.want(414, "key_too_long", "GET", "/v1/watch/fixed?prefix="+strings.Repeat("p", protocol.MaxKey+1), "")
	for _, query := range []string{"cursor=", "cursor=x", "cursor=" + watcher.Cursor{}.Text("other", nil), "initial=1", "values=no"} {
		r.want(400, "invalid_argument", "GET", "/v1/watch/fixed?"+query, "")
	}
}

func TestWatchesLeaveConnectionsForOthers(t *testing.T) {
	r := newRig(t, func(o *rigOptions) { o.MaxConns = 2 })
	r.b.pulls(func(int) { r.want(503, "overloaded", "GET", "/v1/watch/fixed", "") }, step.Changes{Open: true, Updates: r.b.opening()})
	if a := r.do("HEAD", "/v1/watch/fixed", ""); a.StatusCode != 200 {
		t.Errorf("HEAD of a watch: got status %d, want 200", a.StatusCode)
	}
}

func TestAWatchKnowsTheAgeOfItsToken(t *testing.T) {
	g := newGuarded(t)
	g.b.pulls(func(int) {}, step.Changes{Open: true, Updates: g.b.opening()})
	must(g.try(g.tls, g.token(access.Token{CreatedMS: 1234}, "read,list:*"), "GET /v1/watch/fixed", ""))
	if got := g.b.requests()[0].Watch.SinceMS; got != 1234 {
		t.Errorf("SinceMS is %d, want 1234", got)
	}
}

// The clock stands still, so no progress event is due otherwise.
func TestAWatchSaysAtOnceThatPartitionsAreHeldUp(t *testing.T) {
	g := newGuarded(t)
	g.b.pulls(func(int) {}, step.Changes{Open: true, Updates: g.b.opening()}, step.Changes{Open: true, Unavailable: 2},
		step.Changes{Open: true})
	a := must(g.try(g.tls, g.token(access.Token{Name: "watcher"}, "read,list:*"), "GET /v1/watch/fixed", ""))
	got := regexp.MustCompile(`"unavailable":\d`).FindAllString(string(a.body), -1)
	if want := []string{`"unavailable":0`, `"unavailable":2`, `"unavailable":0`}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	metrics := g.expect(200, g.tls, g.allowing("metrics"), "GET /metrics", "").body
	if !strings.Contains(string(metrics), `quorate_access_requests_total{who="token:watcher"} 4`+"\n") {
		t.Errorf("want the token to count one request, and one for each progress event:\n%s", metrics)
	}
}

func TestANodeThatIsCutOffDoesNotVoidACursor(t *testing.T) {
	for status, second := range map[int]step.Changes{503: {}, 200: {Open: true, Updates: newFake(t).opening()}} {
		g := newGuarded(t)
		g.b.pulls(func(int) {}, step.Changes{Reset: true}, second)
		bucket, _ := g.b.ring.Bucket("fixed")
		unknown := watcher.Cursor{
			Cluster:   watcher.ClusterTag(g.b.ring.Cluster),
			Bucket:    bucket.ID,
			Positions: make([]step.Position, len(g.b.ring.Partitions)),
			History:   77,
		}
		a := must(g.try(g.tls, g.allowing("read,list:*"), "GET /v1/watch/fixed?cursor="+unknown.Text("fixed", nil), ""))
		if a.StatusCode != status || strings.Contains(string(a.body), "event: reset") != (status == 200) {
			t.Errorf("status %d, want %d, and a reset only with 200: %s", a.StatusCode, status, a.body)
		}
	}
}
