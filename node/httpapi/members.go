package httpapi

import (
	"bytes"
	"encoding/json"
	"slices"
)

// members walks a valid JSON text for what decoders take in different ways, so that a
// request never does something other than what its sender meant: a value that is no object,
// a null among the values of a list, and a member that is named twice.
type members struct {
	text  []byte
	at    int
	nulls bool // a member may be null, which is the same as none
	fault string
}

// checkMembers gives the first such fault, for the client; "" if there is none.
func checkMembers(text []byte, nulls bool) string {
	m := members{text: text, nulls: nulls}
	if m.next() != '{' {
		return "it must be an object"
	}
	m.value()
	return m.fault
}

// next is the first byte of the next token.
func (m *members) next() byte {
	for m.at < len(m.text) {
		if c := m.text[m.at]; c != ' ' && c != '\t' && c != '\r' && c != '\n' && c != ',' && c != ':' {
			return c
		}
		m.at++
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
				m.fault = "a list has null among its values"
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
		case slices.ContainsFunc(names, func(n []byte) bool { return bytes.EqualFold(n, name) }): // the decoder takes them so
			m.fault = "member " + quoteShort(string(name)) + " is there twice"
		case !m.nulls && m.next() == 'n':
			m.fault = "member " + quoteShort(string(name)) + " is null; leave it out"
		default:
			names = append(names, name)
			m.value()
		}
	}
	m.at++
}

// name passes the name of a member and gives it without quotes and escapes.
func (m *members) name() []byte {
	text := m.str()
	if bytes.IndexByte(text, '\\') < 0 {
		return text[1 : len(text)-1]
	}
	var name string
	if err := json.Unmarshal(text, &name); err != nil { // the text is valid: it cannot fail
		m.fault = err.Error()
	}
	return []byte(name)
}

// str passes a string and gives it with its quotes.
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
