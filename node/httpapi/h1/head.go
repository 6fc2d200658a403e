package h1

import (
	"bytes"
	"net/http"
)

// verdict classifies a request head. If several verdicts apply, the greatest wins.
type verdict uint8

const (
	// plain is a well-formed, ordinary head that may use the fast path.
	plain verdict = iota
	// unusual is a head with unambiguous framing that is otherwise left to net/http.
	unusual

	// The rest are refused: it is unclear where the request ends and the next one begins.
	noLength
	unknownCoding
	oldCoding
	badLength
	lengthAndCoding
	unevenLines
	malformed
	overlong
)

// refusals maps verdicts to responses. reason is appended to the standard status text.
var refusals = map[verdict]struct {
	status int
	reason string
}{
	noLength:        {http.StatusBadRequest, ": a PUT in HTTP/1.0 needs a Content-Length"},
	unknownCoding:   {http.StatusNotImplemented, ""},
	oldCoding:       {http.StatusBadRequest, ": Transfer-Encoding in HTTP/1.0"},
	badLength:       {http.StatusBadRequest, ": Content-Length is not a single number"},
	lengthAndCoding: {http.StatusBadRequest, ": both Content-Length and Transfer-Encoding are present"},
	unevenLines:     {http.StatusBadRequest, ": a request with a body must not have folded headers or mixed line endings"},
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
	close   bool // close the connection after this request
	expects bool // Expect: 100-continue
	known   [maxKnown]span
	seen    uint32 // bit i: known[i] was given

	hasHost, hasLength, hasCoding, hasConnection, keepAlive bool
}

type span struct{ from, to int }

// maxKnown is the maximum length of Config.Names.
const maxKnown = 32

// method enumerates the methods that the fast path supports.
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
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		alnum := letter || c >= '0' && c <= '9'
		isToken[c] = alnum || c < 0x80 && bytes.IndexByte([]byte("!#$%&'*+-.^_`|~"), byte(c)) >= 0
		isValue[c] = c >= 0x20 && c != 0x7f || c == '\t'
		isTarget[c] = c > 0x20 && c < 0x7f && c != '#'
		isHost[c] = alnum || c < 0x80 && bytes.IndexByte([]byte(".-_:[]"), byte(c)) >= 0
	}
}

// endOfHead searches from scan for the empty line that ends a head. scan is 0 or the previous call's next.
// size is 0 if the head is incomplete.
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

// parse parses a complete head with CR LF line endings. net/http accepts every plain head and reads it the
// same way. Framing is decided here even for lent requests, because net/http is too lenient: it lets
// Transfer-Encoding override Content-Length, and ignores it in HTTP/1.0.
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
			v = max(v, unusual) // duplicate header
		default:
			h.seen |= 1 << (id - frames)
			h.known[id-frames] = span{f.value, f.valueEnd}
		}
	}
	return max(v, h.checkCombined())
}

// checkCombined checks the rules that involve several fields.
func (h *head) checkCombined() verdict {
	switch {
	case h.hasCoding && h.hasLength:
		return lengthAndCoding
	case !h.old:
		if !h.hasHost {
			return unusual
		}
		return plain
	case h.hasCoding:
		return oldCoding
	case h.method == methodPut && !h.hasLength:
		return noLength // in HTTP/1.0 a body could end with the connection
	}
	h.close = h.close || !h.keepAlive
	if h.expects {
		return unusual
	}
	return plain
}

// parseLoose parses a head that parse found malformed the way net/http would: lines may end in a bare LF,
// and a line that starts with white space continues the previous one. It returns the normalised head.
//
// A head whose lines all end in LF is unambiguous. With folding or mixed endings a proxy may see different
// lines, so such a request may not have a body and ends the connection.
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
		mayHideFraming := named && v <= unusual
		if h.hasLength || h.hasCoding || mayHideFraming {
			v = max(v, unevenLines)
		}
	}
	return b, v
}

// line parses the request line.
func (h *head) line(b []byte) verdict {
	sp := bytes.IndexByte(b, ' ')
	if sp <= 0 {
		return unusual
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
		return unusual
	}
	h.old = string(b[last:]) == " HTTP/1.0"
	knownVersion := h.old || string(b[last:]) == version
	if !knownVersion || h.method == methodOther || b[sp+1] != '/' {
		return unusual
	}
	h.path = span{sp + 1, last}
	inQuery := false
	for i := sp + 1; i < last; i++ {
		switch c := b[i]; {
		case !isTarget[c]:
			return unusual
		case inQuery:
		case c == '?':
			inQuery = true
			h.path.to, h.query = i, span{i + 1, last}
		case c == '%' && !isEscape(b[i:last]):
			return unusual
		}
	}
	return plain
}

// isEscape reports whether two hexadecimal digits follow the percent sign with which b begins.
func isEscape(b []byte) bool { return len(b) > 2 && isHex(b[1]) && isHex(b[2]) }

func isHex(c byte) bool {
	letter := c >= 'a' && c <= 'f' || c >= 'A' && c <= 'F'
	return letter || c >= '0' && c <= '9'
}

// fieldAt parses the header line at b[at:]. The line is always terminated, since a head ends with an empty
// line.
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

// frame handles a header that affects framing or the connection.
func (h *head) frame(id int, b []byte, at span) verdict {
	value := b[at.from:at.to]
	switch id {
	case frameHost:
		ok := !h.hasHost && len(value) > 0
		h.host = at
		for _, c := range value {
			ok = ok && isHost[c]
		}
		h.hasHost = true
		if ok {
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
		h.expects = fold(value, "100-continue")
		if h.expects {
			return plain
		}
	}
	return unusual // Trailer, and the unusual forms of the others
}

// connection parses a Connection header, ignoring unknown options such as upgrade. Like net/http, it
// honours keep-alive only in the first such header.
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

// fold reports whether b equals the lower-case string, ignoring ASCII case.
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

// Headers that this package interprets. They have the lowest ids in names.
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

// names is a table of header names, indexed by length.
type names struct {
	byLength [maxName + 1][]nameID
	wanted   []string // canonical, in the order of their bits
}

type nameID struct {
	lower string
	id    int
}

// maxName is the maximum length of a name in the table.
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

// find returns the id of a header name, or -1 if it is not in the table.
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
