package web

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/quoratedb/quorate/node/render"
)

// members scans valid JSON for constructs that decoders interpret differently: a top-level value that is
// not an object, null in a list, and duplicate members. Rejecting them keeps a request from being misread.
type members struct {
	text  []byte
	at    int
	nulls bool // allow null members, which count as absent
	fault string
}

// checkMembers describes the first such construct, or returns "" if there is none.
func checkMembers(text []byte, nulls bool) string {
	m := members{text: text, nulls: nulls}
	if m.next() != '{' {
		return "it must be an object"
	}
	m.value()
	return m.fault
}

// next returns the first byte of the next token.
func (m *members) next() byte {
	for m.at < len(m.text) {
		switch c := m.text[m.at]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
			m.at++
		default:
			return c
		}
	}
	return 0
}

func (m *members) value() {
	switch m.next() {
	case '{':
		m.object()
	case '[':
		m.at++
		for m.fault == "" && m.next() != ']' {
			if m.next() == 'n' {
				m.fault = "a list contains null"
				return
			}
			m.value()
		}
		m.at++
	case '"':
		m.str()
	default: // a number, true, false or null
		for m.at < len(m.text) && !bytes.ContainsRune([]byte(" \t\r\n,]}"), rune(m.text[m.at])) {
			m.at++
		}
	}
}

func (m *members) object() {
	names := make([][]byte, 0, 8)
	m.at++
	for m.fault == "" && m.next() != '}' {
		name := m.name()
		switch {
		case slices.ContainsFunc(names, func(n []byte) bool { return bytes.EqualFold(n, name) }): // encoding/json ignores case
			m.fault = "member " + render.Quote(string(name)) + " appears more than once"
		case !m.nulls && m.next() == 'n':
			m.fault = "member " + render.Quote(string(name)) + " is null; leave it out"
		default:
			names = append(names, name)
			m.value()
		}
	}
	m.at++
}

// name consumes a member name and returns it unquoted.
func (m *members) name() []byte {
	text := m.str()
	if bytes.IndexByte(text, '\\') < 0 {
		return text[1 : len(text)-1]
	}
	var name string
	if err := json.Unmarshal(text, &name); err != nil { // cannot happen: the text is valid
		m.fault = err.Error()
	}
	return []byte(name)
}

// str consumes a string and returns it with its quotes.
func (m *members) str() []byte {
	from := m.at
	for m.at++; ; m.at++ {
		m.at += bytes.IndexByte(m.text[m.at:], '"')
		escapes := 0
		for m.text[m.at-1-escapes] == '\\' {
			escapes++
		}
		if escapes%2 == 0 {
			m.at++
			return m.text[from:m.at]
		}
	}
}
