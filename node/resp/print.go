package resp

import (
	"bufio"
	"strconv"
	"strings"
)

// printer encodes replies. A bufio.Writer remembers its first error, which the next Flush returns.
type printer struct {
	*bufio.Writer
	version int // of the protocol: 2 or 3
}

func (p *printer) line(kind byte, text string) {
	_ = p.WriteByte(kind)
	_, _ = p.WriteString(text)
	_, _ = p.WriteString("\r\n")
}

func (p *printer) header(kind byte, n int64) {
	_, _ = p.Write(append(strconv.AppendInt(append(p.AvailableBuffer(), kind), n, 10), "\r\n"...))
}

func (p *printer) status(text string) { p.line('+', text) }
func (p *printer) ok()                { p.status("OK") }
func (p *printer) integer(n int64)    { p.header(':', n) }
func (p *printer) array(n int)        { p.header('*', int64(n)) }
func (p *printer) text(s string)      { p.bulk([]byte(s)) }

// flag prints 1 or 0.
func (p *printer) flag(yes bool) {
	if yes {
		p.integer(1)
	} else {
		p.integer(0)
	}
}

func (p *printer) bulk(b []byte) {
	p.header('$', int64(len(b)))
	_, _ = p.Write(b)
	_, _ = p.WriteString("\r\n")
}

func (p *printer) null() {
	if p.version == 3 {
		p.line('_', "")
	} else {
		p.header('$', -1)
	}
}

// pairs begins a map, which RESP2 sends as an array.
func (p *printer) pairs(n int) {
	if p.version == 3 {
		p.header('%', int64(n))
	} else {
		p.array(2 * n)
	}
}

// value prints what a key holds, or null.
func (p *printer) value(v *value) {
	if v.found {
		p.bulk(v.data)
	} else {
		p.null()
	}
}

// oneLine keeps a quoted name from ending an error early and forging the next reply.
var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

func (p *printer) failure(f *failure) { p.line('-', f.word+" "+oneLine.Replace(f.text)) }
