package resp

import (
	"bufio"
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

func TestParser(t *testing.T) {
	long := strings.Repeat("v", 2000)
	for input, want := range map[string]string{
		"*2\r\n$3\r\nGET\r\n$0\r\n\r\n":                              `["GET" ""] EOF`,
		"*1\r\n$4\r\na\r\nb\r\n*0\r\n\r\nget  k\n":                   `["a\r\nb"] [] [] ["get" "k"] EOF`,
		"*2\r\n$2000\r\n" + long + "\r\n$1\r\nx\r\nPING\r\n":         `refused ["PING"] EOF`,
		"*2002\r\n" + strings.Repeat("$0\r\n\r\n", 2002):             `refused EOF`,
		"*3\r\n" + strings.Repeat("$1000\r\n"+long[:1000]+"\r\n", 3): `refused EOF`,
		"SET k \"a b\"\r\n":                                          `refused EOF`,
		"*2\r\n$3\r\nSET\r\n$5\r\nab":                                `unexpected EOF`,
		"*1\r\n$1\r\nab\r\n":                                         `Protocol error: a string is longer than announced`,
		"*-1\r\n":                                                    `Protocol error: expected '*' and a length`,
		"*1\r\n:1\r\n":                                               `Protocol error: expected '$' and a length`,
		"*1\r\n$536870913\r\n":                                       `Protocol error: expected '$' and a length`,
		"\x16\x03\x01\nSET k v\n":                                    `Protocol error: this port speaks the Redis protocol`,
		strings.Repeat(long, 3):                                      `Protocol error: the line is too long`,
	} {
		p := parser{
			r:        bufio.NewReader(iotest.OneByteReader(strings.NewReader(input))),
			maxValue: 1024,
			take:     func(int) *failure { return nil },
		}
		var got []string
		for err := error(nil); err == nil; {
			var args [][]byte
			var refused *failure
			args, refused, err = p.next(2500)
			switch {
			case err != nil:
				got = append(got, err.Error())
			case refused != nil:
				got = append(got, "refused")
			default:
				got = append(got, fmt.Sprintf("%q", args))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%.60q: got %.200s, want %s", input, got, want)
		}
	}
}

// The parser allocates in proportion to its input, and a command that it accepts survives encoding.
func FuzzParser(f *testing.F) {
	f.Add([]byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$0\r\n\r\nPING x\r\n*1\r\n$999999\r\nv"))
	f.Fuzz(func(t *testing.T, input []byte) {
		taken := 0
		parserOf := func(b []byte) parser {
			return parser{r: bufio.NewReader(bytes.NewReader(b)), maxValue: 1 << 20, take: func(n int) *failure { taken += n; return nil }}
		}
		var all [][][]byte
		for p := parserOf(input); ; {
			args, _, err := p.next(maxCommand)
			if err != nil {
				break
			}
			all = append(all, args)
		}
		if taken > 4*len(input)+bufferBytes {
			t.Fatalf("%d bytes allocated for %d", taken, len(input))
		}
		var encoded bytes.Buffer
		out := printer{Writer: bufio.NewWriter(&encoded)}
		for _, args := range all {
			out.array(len(args))
			for _, arg := range args {
				out.bulk(arg)
			}
		}
		_ = out.Flush()
		p := parserOf(encoded.Bytes())
		for _, args := range all {
			if again, _, err := p.next(maxCommand); err != nil || !slices.EqualFunc(args, again, bytes.Equal) {
				t.Fatalf("encoding and parsing turned %q into %q (error %v), want it unchanged", args, again, err)
			}
		}
	})
}

// Without slashes and malformed sets, patterns mean the same as in path.Match.
func TestPatterns(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "*", "*", "?", "[a-b]", "[^a]", `[\*b]`, `\*`}),
			0, 5).Draw(t, "pattern"), "")
		for _, key := range []string{"", "a", "b", "*", "ab", "ba", "a*", "aab", "abab", "*ab", "bbbaa"} {
			want, _ := path.Match(pattern, key)
			if match([]byte(pattern), []byte(key)) != want || want && !strings.HasPrefix(key, string(literalPrefix([]byte(pattern)))) {
				t.Fatalf("%q: want %v", key, want)
			}
		}
	})
	for pattern, key := range map[string]string{"a*c": "a/\xffc", "??": "é", "[c-a]": "b", "[ab": "b", `a\`: `a\`} {
		if !match([]byte(pattern), []byte(key)) {
			t.Errorf("%q does not match %q", pattern, key)
		}
	}
	if match([]byte(strings.Repeat("*a", 127)+"b"), bytes.Repeat([]byte("a"), 1024)) { // exponential for a naive matcher
		t.Error("a pattern that ends in b matched a key without b")
	}
}

func TestCursorsAreBounded(t *testing.T) {
	var table cursors
	known := func(id uint64) bool { _, ok := table.find(id, 1); return ok }
	slow, fast := table.add(0, 1, nil), uint64(0)
	for range 2 * maxCursors {
		fast = table.add(fast, 1, nil)
		if first, again := known(fast), known(fast); !first || !again {
			t.Fatal("a page cannot be asked for again")
		}
	}
	if !known(slow) {
		t.Error("one long scan has displaced another")
	}
	for range maxCursors {
		table.add(0, 1, nil)
	}
	if known(slow) || len(table.byID) != maxCursors || table.order.Len() != maxCursors {
		t.Errorf("got %d cursors, want %d, without the oldest", len(table.byID), maxCursors)
	}
}
