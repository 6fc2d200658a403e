package golden

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Errorf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestMismatchesAreFound(t *testing.T) {
	file := filepath.Join(t.TempDir(), "s.txt")
	echo := Scenarios{Glob: file, Start: func(_ *testing.T, out *strings.Builder) Interpreter {
		return func(_ string, args []string) bool {
			fmt.Fprintln(out, args[0])
			return true
		}
	}}
	for script, want := range map[string]string{
		"# right\n> echo a\na\n\n> echo b\nb\n": "",
		"# CRLF\r\n> echo a\r\na\r\n":           "",
		"# wrong\n> echo a\nb\n":                "s.txt:3 ",
		"# missing\n> echo a\n":                 "s.txt:3 ",
		"# extra\n> echo a\na\nb\n":             "s.txt:4 ",
	} {
		if err := os.WriteFile(file, []byte(script), 0o644); err != nil {
			t.Fatal(err)
		}
		r := &recorder{TB: t}
		Check(r, file, echo.Play(t, read(t, file)))
		if !strings.Contains(r.failure, want) || (r.failure == "") != (want == "") {
			t.Errorf("%q: Check reported %q, want %q", script, r.failure, want)
		}
		if got := echo.FirstMismatch(t); (got == "") != (want == "") {
			t.Errorf("%q: FirstMismatch returned %q", script, got)
		}
	}
}
