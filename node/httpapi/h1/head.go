package h1

import (
	"bytes"
	"net/http"
)

// verdict says what becomes of a head. The order counts: of two verdicts on one head
// the greater one holds.
type verdict uint8

const (
	// plain: a well-formed head in the usual form, for Takes and Serve.
	plain verdict = iota
	// odd: the framing is certain, and all else is the other server's to judge.
	odd

	// The others are refused: it is in doubt where the request ends, and so is all that
	// stands behind it on the connection.
	noLength
	unknownCoding
	oldCoding
	badLength
	lengthAndCoding
	unevenLines
	malformed
	overlong
)

// refusals are the answers to what no server gets to see. Reason is what a status line
// says behind the status' own text.
var refusals = map[verdict]struct {
	status int
	reason string
}{
	noLength:        {http.StatusBadRequest, ": a PUT in HTTP/1.0 needs a Content-Length"},
	unknownCoding:   {http.StatusNotImplemented, ""},
	oldCoding:       {http.StatusBadRequest, ": Transfer-Encoding in HTTP/1.0"},
	badLength:       {http.StatusBadRequest, ": Content-Length is not one number"},
	lengthAndCoding: {http.StatusBadRequest, ": Content-Length and Transfer-Encoding together"},
	unevenLines:     {http.StatusBadRequest, ": a body behind header lines that are folded or end in different ways"},
	malformed:       {http.StatusBadRequest, ": malformed request line or header field"},
	overlong:        {http.StatusRequestHeaderFieldsTooLarge, ""},
}

// field is one header line; offsets into the head.
type field struct{ name, nameEnd, value, valueEnd int }

// head is a request line and its header fields, as offsets into the bytes they
// were parsed from.
type head struct {
	method  method
	path    span
	query   span // without the question mark; empty: none
	host    span
	length  int64
	chunked bool
	old     bool // HTTP/1.0
	close   bool // the connection ends behind this request
	expects bool // Expect: 100-continue
	known   [maxKnown]span
	seen    uint32 // bit i: known[i] was given

	hasHost, hasLength, hasCoding, hasConnection, keepAlive bool
}

type span struct{ from, to int }

// maxKnown is the most header names a server can ask for.
const maxKnown = 32

// method is one of those that have a place on the fast road.
type method uint8

const (
	methodOther method = iota
	methodGet
	methodHead
	methodPut
	methodDelete
)

var methodNames = [...]string{"", "GET", "HEAD", "PUT", "DELETE"}

// Character classes of RFC 9110 and 9112.
var isToken, isValue, isTarget, isHost [256]bool

func init() {
	for c := range 256 {
		alnum := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		isToken[c] = alnum || c < 0x80 && bytes.IndexByte([]byte("!#$%&'*+-.^_`|~"), byte(c)) >= 0
		isValue[c] = c >= 0x20 && c != 0x7f || c == '\t'
		isTarget[c] = c > 0x20 && c < 0x7f && c != '#'
		isHost[c] = alnum || c < 0x80 && bytes.IndexByte([]byte(".-_:[]"), byte(c)) >= 0
	}
}

// endOfHead looks for the empty line that ends a head, from scan on, where scan is
// 0 or what the last look gave. Size is 0 while there is none.
func endOfHead(b []byte, scan int) (size, next int) {
	for {
		i := bytes.IndexByte(b[scan:], '\n')
		switch {
		case i < 0:
			return 0, scan
		case i == 0 || i == 1 && b[scan] == '\r':
			return scan + i + 1, scan
		}
		scan += i + 1
	}
}

// parse reads a complete head whose lines end in CR LF. What is plain net/http takes
// too, with the same meaning. Where the request ends is judged here alone, whoever
// answers it: net/http lets a coding beat a length, and in HTTP/1.0 takes a coded body
// for none.
func (h *head) parse(b []byte, names *names) verdict {
	*h = head{}
	at := bytes.IndexByte(b, '\n') + 1
	if at < 2 || b[at-2] != '\r' {
		return malformed
	}
	v := h.line(b[:at-2])
	for at < len(b)-2 {
		f, next, ok := fieldAt(b, at)
		if !ok {
			return malformed
		}
		at = next
		switch id := names.find(b[f.name:f.nameEnd]); {
		case id < 0:
		case id < frames:
			v = max(v, h.frame(id, b, span{f.value, f.valueEnd}))
		case h.seen&(1<<(id-frames)) != 0:
			v = max(v, odd) // twice
		default:
			h.seen |= 1 << (id - frames)
			h.known[id-frames] = span{f.value, f.valueEnd}
		}
	}
	return max(v, h.whole())
}

// whole judges what several fields say together.
func (h *head) whole() verdict {
	switch {
	case h.hasCoding && h.hasLength:
		return lengthAndCoding
	case !h.old:
		if !h.hasHost {
			return odd
		}
		return plain
	case h.hasCoding:
		return oldCoding
	case h.method == methodPut && !h.hasLength:
		return noLength // in HTTP/1.0 a body could end with the connection
	}
	h.close = h.close || !h.keepAlive
	if h.expects {
		return odd
	}
	return plain
}

// parseLoose reads a head that parse calls malformed in the way net/http would: a line
// may end in LF alone, and one that begins with white space belongs to the line before
// it. It gives the head in the form that parse takes.
//
// Where all lines end in LF nobody can see other lines than these. Else somebody may:
// such a head frames no body, and nothing behind it is taken for a request.
func (h *head) parseLoose(b []byte, names *names) ([]byte, verdict) {
	even := !bytes.Contains(b, []byte("\r\n"))
	b = bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
	for _, fold := range []string{"\n ", "\n\t"} {
		even = even && !bytes.Contains(b, []byte(fold))
		b = bytes.ReplaceAll(b, []byte(fold), []byte("  "))
	}
	b = bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n"))
	v := h.parse(b, names)
	if !even {
		h.close = true
		// Unfolding may have made either field a part of the line before it.
		lower := bytes.ToLower(b)
		named := bytes.Contains(lower, []byte(frameNames[frameLength])) || bytes.Contains(lower, []byte(frameNames[frameCoding]))
		if h.hasLength || h.hasCoding || named && v <= odd {
			v = max(v, unevenLines)
		}
	}
	return b, v
}

// line parses the request line.
func (h *head) line(b []byte) verdict {
	sp := bytes.IndexByte(b, ' ')
	if sp <= 0 {
		return odd
	}
	switch string(b[:sp]) {
	case "GET":
		h.method = methodGet
	case "HEAD":
		h.method = methodHead
	case "PUT":
		h.method = methodPut
	case "DELETE":
		h.method = methodDelete
	}
	const version = " HTTP/1.1"
	last := len(b) - len(version)
	if last <= sp+1 {
		return odd
	}
	h.old = string(b[last:]) == " HTTP/1.0"
	if !h.old && string(b[last:]) != version || h.method == methodOther || b[sp+1] != '/' {
		return odd
	}
	h.path = span{sp + 1, last}
	inQuery := false
	for i := sp + 1; i < last; i++ {
		switch c := b[i]; {
		case !isTarget[c]:
			return odd
		case inQuery:
		case c == '?':
			inQuery = true
			h.path.to, h.query = i, span{i + 1, last}
		case c == '%' && (i+2 >= last || !isHex(b[i+1]) || !isHex(b[i+2])):
			return odd
		}
	}
	return plain
}

func isHex(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'f' || c >= 'A' && c <= 'F'
}

// fieldAt parses the header line at b[at:]; the head ends with an empty line, so
// there is an end to find.
func fieldAt(b []byte, at int) (f field, next int, ok bool) {
	end := at + bytes.IndexByte(b[at:], '\r')
	colon := at
	for colon < end && isToken[b[colon]] {
		colon++
	}
	if colon == at || b[colon] != ':' || b[end+1] != '\n' {
		return f, 0, false
	}
	from, to := colon+1, end
	for from < to && (b[from] == ' ' || b[from] == '\t') {
		from++
	}
	for from < to && (b[to-1] == ' ' || b[to-1] == '\t') {
		to--
	}
	for _, c := range b[from:to] {
		if !isValue[c] {
			return f, 0, false
		}
	}
	return field{at, colon, from, to}, end + 2, true
}

// frame takes a field that decides where a message ends or what becomes of the
// connection.
func (h *head) frame(id int, b []byte, at span) verdict {
	value := b[at.from:at.to]
	switch id {
	case frameHost:
		ok := !h.hasHost && len(value) > 0
		h.host = at
		for _, c := range value {
			ok = ok && isHost[c]
		}
		if h.hasHost = true; ok {
			return plain
		}
	case frameLength:
		n, ok := number(value)
		if !ok || h.hasLength && n != h.length {
			return badLength
		}
		if !h.hasLength {
			h.length, h.hasLength = n, true
			return plain
		}
	case frameCoding:
		if h.hasCoding || !fold(value, "chunked") {
			h.hasCoding = true
			return unknownCoding
		}
		h.chunked, h.hasCoding = true, true
		return plain
	case frameConnection:
		h.connection(value)
		return plain
	case frameExpect:
		if h.expects = fold(value, "100-continue"); h.expects {
			return plain
		}
	}
	return odd // Trailer, and the unusual forms of the others
}

// connection reads a list of options; those unknown, Upgrade's among them, are
// ignored, as a server may. Like net/http it looks for keep-alive in the first list alone.
func (h *head) connection(list []byte) {
	first := !h.hasConnection
	h.hasConnection = true
	for more := true; more; {
		var option []byte
		option, list, more = bytes.Cut(list, []byte{','})
		option = bytes.Trim(option, " \t")
		h.close = h.close || fold(option, "close")
		h.keepAlive = h.keepAlive || first && fold(option, "keep-alive")
	}
}

// number reads a Content-Length: digits only.
func number(b []byte) (n int64, ok bool) {
	if len(b) == 0 || len(b) > 18 {
		return 0, false
	}
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, true
}

// fold compares with a lower-case text, without regard to the case of letters.
func fold(b []byte, lower string) bool {
	if len(b) != len(lower) {
		return false
	}
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != lower[i] {
			return false
		}
	}
	return true
}

// Fields that this package reads itself; they stand first in names.
const (
	frameHost = iota
	frameLength
	frameCoding
	frameConnection
	frameExpect
	frameTrailer
	frames
)

var frameNames = [frames]string{"host", "content-length", "transfer-encoding", "connection", "expect", "trailer"}

// names finds header names: those of one length are few.
type names struct {
	byLength [maxName + 1][]nameID
	wanted   []string // canonical, in the order of their bits
}

type nameID struct {
	lower string
	id    int
}

// maxName is longer than every name that is looked for.
const maxName = 32

func newNames(wanted []string) *names {
	n := &names{wanted: wanted}
	for id, name := range frameNames {
		n.add(name, id)
	}
	for i, name := range wanted {
		n.add(string(bytes.ToLower([]byte(name))), frames+i)
	}
	return n
}

func (n *names) add(lower string, id int) {
	n.byLength[len(lower)] = append(n.byLength[len(lower)], nameID{lower, id})
}

// find gives the id of a name, -1 if nobody asks for it.
func (n *names) find(name []byte) int {
	if len(name) > maxName {
		return -1
	}
	for _, k := range n.byLength[len(name)] {
		if fold(name, k.lower) {
			return k.id
		}
	}
	return -1
}
