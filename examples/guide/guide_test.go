package guide

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/testcluster"
)

// commands has the command that runs each language of the page. Its last word is the file's name.
var commands = map[string][]string{
	"sh":     {"sh", "-eu", "example.sh"},
	"python": {"python3", "example.py"},
	"js":     {"node", "example.mjs"},
	"go":     {"go", "run", "example.go"},
}

var codeBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// example joins the page's code blocks in one language, and the text blocks that follow them.
func example(t *testing.T, language string) (code, output string) {
	page, err := os.ReadFile("../../docs/HTTP.md")
	if err != nil {
		t.Fatal(err)
	}
	previous := ""
	for _, m := range codeBlock.FindAllStringSubmatch(strings.ReplaceAll(string(page), "\r\n", "\n"), -1) {
		switch kind := m[1]; {
		case kind == language:
			code += m[2]
		case kind == "text" && previous == language:
			output += m[2]
		case commands[kind] == nil && (kind != "text" || commands[previous] == nil):
			t.Fatalf("no test runs this block:\n%s", m[0])
		}
		previous = m[1]
	}
	if code == "" || output == "" {
		t.Fatalf("the page has no example in %s", language)
	}
	return code, output
}

// patient returns the address of a proxy that gives each request a long deadline, so that a slow machine
// does not fail the examples.
func patient(t *testing.T, addr string) string {
	node, err := url.Parse(addr)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(node)
		r.Out.Header.Set("Quorate-Timeout", "30s")
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// check runs the example in one language twice, as a reader might, and compares its output with the page.
func check(t *testing.T, language, addr string) {
	code, want := example(t, language)
	addr = patient(t, addr)
	dir, command := t.TempDir(), commands[language]
	if err := os.WriteFile(filepath.Join(dir, command[len(command)-1]), []byte(code), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Dir, cmd.Stderr = dir, &stderr
		cmd.Env = append(cmd.Environ(), "QUORATE_URL="+addr, "no_proxy=127.0.0.1")
		if got, err := cmd.Output(); err != nil || string(got) != want {
			t.Fatalf("error %v: %s\noutput:\n%s\nthe page says:\n%s", err, &stderr, got, want)
		}
	}
}

func TestGo(t *testing.T) { check(t, "go", testcluster.Single(t)) }
