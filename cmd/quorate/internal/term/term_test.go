package term

import (
	"strings"
	"testing"
)

func TestWrap(t *testing.T) {
	x := strings.Repeat
	for text, want := range map[string]string{
		"a  b\n\n  c\n":            "a  b\n\n  c\n",
		x("é", 78) + " b":          x("é", 78) + " b",
		x("a", 79) + " b c\nd":     x("a", 79) + "\n  b c\nd",
		"abc " + x("a", 90) + " b": "abc\n  " + x("a", 90) + "\n  b",
		"  " + x("a", 90):          "  " + x("a", 90),
	} {
		if got := Wrap(text, 2); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	long := "'a " + x("b", 69) + "'"
	if got, want := Command("curl", long), "  curl "+long+"\n"; got != want || !Fits(got) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := Command("curl", long, "c"), "  curl \\\n    "+long+" c\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if Fits("a\n" + x("b", 81)) {
		t.Error("81 columns fit")
	}
}

func TestHighlight(t *testing.T) {
	got := strings.NewReplacer("\x1b[31m", "<red ", "\x1b[32m", "<green ", "\x1b[33m", "<yellow ", "\x1b[0m", ">").
		Replace(Highlight("60 ok, 10 degraded, 0 lost, 2 below quorum; backup is down"))
	if want := "<green 60 ok>, <yellow 10 degraded>, 0 lost, <red 2 below quorum>; backup is <red down>"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
