package resp

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strconv"

	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// maxKeys limits the keys of one command.
	maxKeys = validate.MaxBatch
	maxArgs = 1 + 2*maxKeys
	// maxCommand limits the bytes of a command's arguments, and maxLogin those of a client that has not logged in.
	maxCommand = 16 << 20
	maxLogin   = 16 << 10
	// maxSkipped is the largest number in a header. A command beyond the limits above is skipped and refused;
	// one beyond this is a protocol error. It is Redis' limit for a string.
	maxSkipped = 512 << 20
)

// protocolError means that the input cannot be followed any further. It never quotes the input.
type protocolError string

func (e protocolError) Error() string { return "Protocol error: " + string(e) }

// parser reads commands: arrays of bulk strings, or lines of words.
type parser struct {
	r        *bufio.Reader
	maxValue int
	take     func(bytes int) *failure // called before each allocation
}

// next reads one command of at most limit bytes. The caller owns the arguments; there are none after an empty
// line. If the command exceeds a limit, next skips it and returns the refusal. After an error the connection
// must be closed.
func (p *parser) next(limit int) (args [][]byte, refused *failure, err error) {
	line, err := p.line()
	if err != nil {
		return nil, nil, err
	}
	if len(line) == 0 || line[0] != '*' {
		return inline(line)
	}
	count, err := header(line, '*')
	if count > maxArgs {
		refused = tooManyKeys
	}
	args = make([][]byte, 0, min(count, 8))
	for i := 0; i < count && err == nil; i++ {
		var arg []byte
		arg, refused, err = p.bulk(limit, refused)
		if refused == nil {
			args, limit = append(args, arg), limit-len(arg)
		}
	}
	if err != nil || refused != nil {
		return nil, refused, err
	}
	return args, nil, nil
}

// line returns the next line without its end. It is valid until the next read.
func (p *parser) line() ([]byte, error) {
	line, err := p.r.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return nil, protocolError("the line is too long")
	case err != nil:
		return nil, err
	}
	return bytes.TrimSuffix(line[:len(line)-1], []byte("\r")), nil
}

// header parses a line such as "*3" or "$5".
func header(line []byte, kind byte) (int, error) {
	if len(line) > 0 && line[0] == kind {
		if n, err := strconv.ParseUint(string(line[1:]), 10, 32); err == nil && n <= maxSkipped {
			return int(n), nil
		}
	}
	return 0, protocolError("expected '" + string(kind) + "' and a length")
}

// bulk reads one string of at most limit bytes. If the command is refused already, or is refused for this string, it
// skips the string and returns the refusal.
func (p *parser) bulk(limit int, refused *failure) (arg []byte, _ *failure, err error) {
	line, err := p.line()
	if err != nil {
		return nil, nil, err
	}
	size, err := header(line, '$')
	if err != nil {
		return nil, nil, err
	}
	if refused == nil {
		refused = p.checkSize(size, limit)
	}
	if refused == nil {
		arg, refused, err = p.readString(size)
		if err != nil {
			return nil, nil, err
		}
	}
	if _, err := p.r.Discard(size - len(arg)); err != nil {
		return nil, nil, err
	}
	line, err = p.line()
	if err == nil && len(line) > 0 {
		err = protocolError("a string is longer than announced")
	}
	return arg, refused, err
}

func (p *parser) checkSize(size, limit int) *failure {
	switch {
	case size > max(p.maxValue, protocol.MaxKey):
		return notApplied(validate.ValueTooLarge(int64(size), p.maxValue))
	case size > limit:
		return tooLarge("the command is larger than 16 MiB, or than 16 KiB before AUTH")
	}
	return nil
}

// readString reads size bytes. Its memory follows what has arrived, not what was announced. With a refusal it returns
// the bytes read so far.
func (p *parser) readString(size int) (arg []byte, refused *failure, err error) {
	arg = []byte{}
	for len(arg) < size {
		have := len(arg)
		want := min(size, max(bufferBytes, 4*have))
		if refused := p.take(want - have); refused != nil {
			return arg, refused, nil
		}
		arg = append(make([]byte, 0, want), arg...)[:want]
		if _, err := io.ReadFull(p.r, arg[have:]); err != nil {
			return nil, nil, err
		}
	}
	return arg, nil, nil
}

// inline splits a line that a person or a health check has typed. A web page can make a browser send HTTP or
// TLS to this port, with commands further down, so their first lines end the connection.
func inline(line []byte) (args [][]byte, refused *failure, err error) {
	if bytes.Contains(line, []byte(" HTTP/")) || bytes.ContainsFunc(line, func(r rune) bool { return r < ' ' && r != '\t' }) {
		return nil, nil, protocolError("this port speaks the Redis protocol")
	}
	if bytes.ContainsAny(line, `"'`) {
		return nil, invalid("inline commands do not support quotes; use a client such as redis-cli"), nil
	}
	args = bytes.FieldsFunc(bytes.Clone(line), func(r rune) bool { return r == ' ' || r == '\t' })
	if len(args) > maxArgs {
		return nil, tooManyKeys, nil
	}
	return args, nil, nil
}

// integer parses a number as Redis does: without spaces, a plus sign or leading zeros.
func integer(b []byte) (n int64, ok bool) {
	var canonical [len("-9223372036854775808")]byte
	if len(b) == 0 || len(b) > len(canonical) {
		return 0, false
	}
	beginsLikeNumber := b[0] == '-' || '0' <= b[0] && b[0] <= '9'
	if !beginsLikeNumber { // most values do not, and ParseInt would allocate its error
		return 0, false
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil && bytes.Equal(strconv.AppendInt(canonical[:0], n, 10), b)
}

// keyword returns a command's name or option in lower case, shortened so that an error may quote it.
func keyword(arg []byte) string { return string(bytes.ToLower(arg[:min(len(arg), 32)])) }
