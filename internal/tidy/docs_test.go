package tidy

import (
	"go/ast"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	relativeLink = regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`)
	citedFile    = regexp.MustCompile("`((?:[a-z0-9]+/)+[\\w*-]+\\.(?:go|sh|yaml))`")
	citedTest    = regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z]\w+`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\w -]`)
)

// danglingReferences returns the links, source files and tests that a document names but that do not
// exist. As with go test -run, a prefix of a test's name is enough.
func danglingReferences(tree fs.FS, doc, text string, funcs []string) (out []string) {
	for _, m := range relativeLink.FindAllStringSubmatch(text, -1) {
		target := doc
		if m[1] != "" {
			target = path.Join(path.Dir(doc), m[1])
		}
		if _, err := fs.Stat(tree, target); err != nil || m[2] != "" && !hasAnchor(tree, target, m[2]) {
			out = append(out, strings.Trim(m[0], "]()"))
		}
	}
	for _, m := range citedFile.FindAllStringSubmatch(text, -1) {
		if found, _ := fs.Glob(tree, m[1]); len(found) == 0 {
			out = append(out, m[1])
		}
	}
	for _, name := range citedTest.FindAllString(text, -1) {
		if !slices.ContainsFunc(funcs, func(f string) bool { return strings.HasPrefix(f, name) }) {
			out = append(out, name)
		}
	}
	return out
}

func hasAnchor(tree fs.FS, doc, anchor string) bool {
	text, _ := fs.ReadFile(tree, doc) // an unreadable file has no headings
	return slices.ContainsFunc(heading.FindAllStringSubmatch(string(text), -1), func(m []string) bool {
		return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}

func TestDocumentsHaveNoDanglingReferences(t *testing.T) {
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	files, err := readModule(root)
	if err != nil {
		t.Fatal(err)
	}
	var funcs []string
	for _, f := range files {
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				funcs = append(funcs, fn.Name.Name)
			}
		}
	}
	tree := os.DirFS(root)
	for _, pattern := range []string{"*.md", "*/*.md", "docs/*/*.md"} {
		docs, err := fs.Glob(tree, pattern)
		if len(docs) == 0 {
			t.Fatalf("no documents match %s: %v", pattern, err)
		}
		for _, doc := range docs {
			text, err := fs.ReadFile(tree, doc)
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range danglingReferences(tree, doc, string(text), funcs) {
				t.Errorf("%s refers to %s, which does not exist", doc, name)
			}
		}
	}
}

func TestDanglingReferences(t *testing.T) {
	tree := fstest.MapFS{"docs/a.md": {Data: []byte("## One, two\n")}, "node/put.go": {}}
	text := "[x](#one-two) [x](a.md#three) [x](b.md) [x](../node) [x](https://go.dev) `node/p*.go` `node/get.go` TestPut TestGet"
	got := danglingReferences(tree, "docs/a.md", text, []string{"TestPut"})
	if want := []string{"a.md#three", "b.md", "node/get.go", "TestGet"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
