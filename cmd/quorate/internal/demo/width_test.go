package demo

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/cmd/quorate/internal/connect"
	"github.com/quoratedb/quorate/cmd/quorate/internal/term"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/sim/live"
)

func TestWelcomeFits80Columns(t *testing.T) {
	for _, secure := range []bool{false, true} {
		o := Options{Nodes: NodesMax, APIPort: 60000, Secure: secure, Term: Terminal{In: strings.NewReader("")}}
		dir := filepath.FromSlash("/tmp/quorate-demo-1234567890")
		d := &demo{o: o, plans: o.plan(dir), links: &live.Links{}, web: &webConsole{addr: "127.0.0.1:60009"}}
		if secure {
			d.admin, d.secret = filepath.Join(dir, "pki", "admin"), protocol.NewSecret([32]byte{})
			d.web.secret = d.secret
			var err error
			d.creds, err = connect.NewCredentials("", "", d.secret)
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, p := range d.first() {
			d.addChild(p)
		}
		if text := d.welcome(); !term.Fits(text) {
			t.Errorf("too wide:\n%s", text)
		}
	}
}

func TestStatusLine(t *testing.T) {
	const short, long = "5s  245 ops, 50 retries, 0 errors", "10h10m10s  1831000 ops, 12345 retries, 123 errors  100 to move"
	many := slices.Repeat([]string{"running", "killed", "paused", "isolated", "dead"}, 5)
	for _, c := range []struct {
		load   string
		states []string
		want   string
	}{
		{short, []string{"running", "running"}, "2 running"},
		{short, []string{"running", "killed", "paused", "killed", "running"}, "n2 n4 killed, n3 paused, 2 running"},
		{short, slices.Repeat([]string{"killed", "running"}, 12), "12 killed, 12 running"},
		{long, many, "5 dead..."},
	} {
		if got := statusLine(c.load, c.states); got != c.load+"  "+c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestConsoleWrapsAndColours(t *testing.T) {
	var out strings.Builder
	c := console{w: &out, live: true, colours: true}
	c.line("%s", strings.Repeat("word ", 30))
	if !term.Fits(out.String()) {
		t.Errorf("too wide:\n%s", &out)
	}
	c.status("n2 killed")
	if !strings.HasSuffix(out.String(), "n2 \x1b[31mkilled\x1b[0m") {
		t.Errorf("got %q, want it to end with the word killed in red", &out)
	}
}
