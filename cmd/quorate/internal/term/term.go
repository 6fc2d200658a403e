// Package term fits text to a terminal, and colours it.
package term

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Width is the number of columns that output should fit.
const Width = 80

// Fits reports whether no line of text is longer than Width.
func Fits(text string) bool {
	for line := range strings.SplitSeq(text, "\n") {
		if utf8.RuneCountInString(line) > Width {
			return false
		}
	}
	return true
}

// Wrap breaks the lines of text that are longer than Width at spaces, and indents their continuations by
// indent columns. It never breaks a word, so that paths and addresses can be copied.
func Wrap(text string, indent int) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = fill(strings.Split(line, " "), indent, "")
	}
	return strings.Join(lines, "\n")
}

// Command returns an indented shell command. If it is too long, it continues on further lines between its
// arguments. An argument may contain spaces, such as "-H 'Name: value'".
func Command(name string, args ...string) string {
	return fill(append([]string{"  " + name}, args...), 4, ` \`) + "\n"
}

// fill joins words with spaces, or with mark and a new line where the next word does not fit.
func fill(words []string, indent int, mark string) string {
	var b strings.Builder
	b.WriteString(words[0])
	column := utf8.RuneCountInString(words[0])
	for i, word := range words[1:] {
		n, room := utf8.RuneCountInString(word), Width-len(mark)
		if i+2 == len(words) { // no mark follows the last word
			room = Width
		}
		if column+1+n > room && column > indent {
			b.WriteString(mark + "\n" + strings.Repeat(" ", indent) + word)
			column = indent + n
		} else {
			b.WriteString(" " + word)
			column += 1 + n
		}
	}
	return b.String()
}

// states matches the words for good, doubtful and bad states, in that order. A count of zero is none of them.
var states = regexp.MustCompile(`\b(?:(up|running|[1-9]\d* (?:ok|active))` +
	`|(building|starting|draining|stopped|paused|isolated|unprotected|[1-9]\d* degraded)` +
	`|(down|refused|suspect|killed|possible loss|[1-9]\d* (?:below quorum|lost|errors|not)))\b`)

// Highlight colours the states in a status text green, yellow or red. It changes no word, so the text means the
// same to a reader who cannot see the colours.
func Highlight(text string) string {
	return states.ReplaceAllStringFunc(text, func(word string) string {
		colour := "31"
		if m := states.FindStringSubmatch(word); m[1] != "" {
			colour = "32"
		} else if m[2] != "" {
			colour = "33"
		}
		return "\x1b[" + colour + "m" + word + "\x1b[0m"
	})
}
