package tidy

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// defining lists the documents that define rules and scenarios, in lines that match ruleLine.
var defining = []string{"docs/PROTOCOLS.md", "docs/SCENARIOS.md"}

var (
	ruleLine = regexp.MustCompile(`(?m)^- \*\*([A-Z][0-9]{1,2}[a-z]?)\*\* \S`)
	ruleName = regexp.MustCompile(`\b[A-Z][0-9]{1,2}[a-z]?\b`)
)

// rules are the names of all rules and scenarios. A name is a letter, which tells the
// family, and a number: D1, E6b, F41.
type rules map[string]bool

// define takes the rules that a document defines and returns the names that it defines
// a second time.
func (r rules) define(text string) (twice []string) {
	for _, m := range ruleLine.FindAllStringSubmatch(text, -1) {
		if r[m[1]] {
			twice = append(twice, m[1])
		}
		r[m[1]], r[m[1][:1]] = true, true
	}
	return twice
}

// unknown returns the undefined names in text that belong to a known family.
func (r rules) unknown(text string) (out []string) {
	for _, name := range ruleName.FindAllString(text, -1) {
		if r[name[:1]] && !r[name] {
			out = append(out, name)
		}
	}
	return out
}

// checkCitations finds undefined rules cited in comments, or in strings that hold only a rule name, as in
// assertions.
func checkCitations(f *source, known rules) (out []finding) {
	cite := func(pos token.Pos, text string) {
		for _, name := range known.unknown(text) {
			out = append(out, f.at(pos, "%s is cited and not defined: correct the name, or define it in %s",
				name, strings.Join(defining, " or ")))
		}
	}
	for _, group := range f.ast.Comments {
		for _, c := range group.List {
			cite(c.Pos(), c.Text)
		}
	}
	if f.isTest {
		return out
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING && ruleName.FindString(lit.Value) == strings.Trim(lit.Value, `"`) {
			cite(lit.Pos(), lit.Value)
		}
		return true
	})
	return out
}

// Every rule that code or documents cite must be defined.
func TestRulesAreExplained(t *testing.T) {
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	known := rules{}
	for _, name := range defining {
		for _, rule := range known.define(read(filepath.Join(root, name))) {
			t.Errorf("%s defines %s, which has been defined before", name, rule)
		}
	}
	files, err := readModule(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		for _, found := range checkCitations(f, known) {
			t.Error(found)
		}
	}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		names, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(names) == 0 {
			t.Fatalf("no documents match %s: %v", pattern, err)
		}
		for _, name := range names {
			if unknown := known.unknown(read(name)); len(unknown) > 0 {
				t.Errorf("%s cites %s, which neither %s defines", name, strings.Join(unknown, ", "), strings.Join(defining, " nor "))
			}
		}
	}
}

// Undefined citations are found, without false positives.
func TestCheckCitations(t *testing.T) {
	known := rules{}
	if twice := known.define("- **E1** one\n- **E6b** two\ntext **E3** in a line\n- **E1** again\n"); len(twice) != 1 || twice[0] != "E1" {
		t.Errorf("defined twice: %v, want E1", twice)
	}
	for text, want := range map[string]string{
		"// as E1 and E6b say":                   "",
		"// as E1 and E3 say":                    "E3",
		"var x = \"E2\"":                         "E2",
		"var x = \"E1\"":                         "",
		"var x = \"room E2 is free\"":            "",
		"// P99 is of no family, E2E is no name": "",
	} {
		f, err := parse(token.NewFileSet(), "node/core/x.go", []byte("package core\n\n"+text+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		found := checkCitations(f, known)
		if (want == "") != (len(found) == 0) || len(found) > 0 && !strings.HasPrefix(found[0].text, want+" is cited") {
			t.Errorf("%s: found %v, want %q", text, found, want)
		}
	}
}
