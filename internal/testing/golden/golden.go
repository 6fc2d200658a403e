// Package golden compares test output with files in the repository, and runs text scenarios.
// To accept new output, run the test with -rewrite and review the diff.
//
// A scenario is a transcript. It starts with a comment that says what it shows:
//
//	# Two stores have one voter.
//	> stores a b
//	> voters
//	a
//
// A line that begins with "> " is a command, and the lines after it are its expected output.
// Each package defines its own commands.
//
// cockroachdb/datadriven does a similar job, but needs a separator and a blank line after every
// command, and cannot report a mismatch without failing the test, as tests of planted bugs must.
package golden

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "update golden files and scenarios with the actual output")

// Check fails the test unless the file contains got. With -rewrite it writes the file instead.
func Check(t testing.TB, file, got string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	lines := func(text string) []string { return append(strings.SplitAfter(text, "\n"), "(end of file)") }
	want := lines(read(t, file))
	for i, line := range lines(got) {
		if line != want[i] {
			t.Errorf("%s:%d differs; run the test with -rewrite and review the diff\n got: %q\nwant: %q", file, i+1, line, want[i])
			return
		}
	}
}

func read(t testing.TB, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(b), "\r\n", "\n")
}

// Interpreter executes one command and writes its output, in whole lines, to the builder that
// Scenarios.Start received. It returns false if the command is unknown or lacks arguments.
type Interpreter func(command string, args []string) bool

// Scenarios is a set of scenario files with a common command language.
type Scenarios struct {
	Glob  string
	Min   int                                                  // fewer files fail the test
	Start func(t *testing.T, out *strings.Builder) Interpreter // called once per scenario
}

// Run checks each scenario in a subtest named after its file.
func (s Scenarios) Run(t *testing.T) {
	for _, file := range s.files(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			script := read(t, file)
			if !strings.HasPrefix(script, "# ") {
				t.Error("a scenario must begin with a comment that says what it shows")
			}
			Check(t, file, s.Play(t, script))
		})
	}
}

// FirstMismatch returns the first scenario whose output differs from its file, or "".
// Tests of planted bugs use it; it never rewrites a file.
func (s Scenarios) FirstMismatch(t *testing.T) string {
	for _, file := range s.files(t) {
		if script := read(t, file); s.Play(t, script) != script {
			return filepath.Base(file)
		}
	}
	return ""
}

// Play executes a script and returns it with the actual output in place of the expected output.
func (s Scenarios) Play(t *testing.T, script string) string {
	var out strings.Builder
	execute := s.Start(t, &out)
	for line := range strings.Lines(script) {
		switch {
		case strings.HasPrefix(line, "#"), line == "\n":
			out.WriteString(line)
		case strings.HasPrefix(line, "> "):
			out.WriteString(line)
			if words := strings.Fields(line[2:]); len(words) == 0 || !execute(words[0], words[1:]) {
				t.Fatalf("unknown command or missing arguments: %q", line)
			}
		}
	}
	return out.String()
}

func (s Scenarios) files(t *testing.T) []string {
	files, err := filepath.Glob(s.Glob)
	if err != nil || len(files) < max(s.Min, 1) {
		t.Fatalf("%s matches only %d files (error: %v)", s.Glob, len(files), err)
	}
	return files
}
