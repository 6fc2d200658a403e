package h1

import (
	"bytes"
	"errors"
)

// chunkState is the reader's position in a chunked body.
type chunkState uint8

const (
	chunkNone chunkState = iota // the body is not chunked
	chunkSize                   // before a chunk's size
	chunkData                   // in its data
	chunkDone                   // after the last chunk and the trailer
)

const (
	// chunkDigits is the maximum number of hexadecimal digits in a chunk size.
	chunkDigits = 8
	// chunkExcess limits the overhead of sizes, extensions and trailers, beyond an allowance proportional
	// to the data.
	chunkExcess = 16 << 10
)

var errChunk = errors.New("malformed chunked body")

// nextChunk advances to the next chunk's data or to the end of the body. Lines must end in CR LF.
// Extensions and trailers are discarded.
func (x *Exchange) nextChunk() error {
	if x.chunk == chunkData {
		line, err := x.line()
		if err != nil {
			return err
		}
		if len(line) != 0 {
			return errChunk
		}
	}
	line, err := x.line()
	if err != nil {
		return err
	}
	n, ok := chunkLength(line)
	if !ok {
		return errChunk
	}
	x.excess -= 16 + 2*n
	x.left, x.chunk = n, chunkData
	if n > 0 {
		return nil
	}
	for {
		line, err := x.line()
		if err != nil {
			return err
		}
		if len(line) == 0 {
			x.chunk = chunkDone
			return nil
		}
		if _, _, ok := fieldAt(append(line, "\r\n"...), 0); !ok {
			return errChunk
		}
	}
}

// line reads one line of chunk framing. The result is valid until the next read.
func (x *Exchange) line() ([]byte, error) {
	c := x.c
	for scan := 0; ; {
		if i := bytes.IndexByte(c.buf[c.r+scan:c.w], '\n'); i >= 0 {
			end := c.r + scan + i
			if end == c.r || c.buf[end-1] != '\r' {
				return nil, errChunk
			}
			line := c.buf[c.r : end-1 : end-1]
			c.r = end + 1
			if bytes.IndexByte(line, '\r') >= 0 {
				return nil, errChunk
			}
			x.excess = max(x.excess, 0) + int64(len(line)) + 2
			if x.excess > chunkExcess {
				return nil, errChunk
			}
			return line, nil
		}
		scan = c.w - c.r
		if scan > chunkExcess {
			return nil, errChunk
		}
		if err := x.reading(); err != nil {
			return nil, err
		}
		if err := c.fill(); err != nil {
			return nil, unexpected(err)
		}
	}
}

// chunkLength parses a chunk size, ignoring extensions.
func chunkLength(line []byte) (n int64, ok bool) {
	digits, _, _ := bytes.Cut(line, []byte{';'})
	if len(digits) == 0 || len(digits) > chunkDigits {
		return 0, false
	}
	for _, d := range digits {
		switch {
		case d >= '0' && d <= '9':
			n = n<<4 | int64(d-'0')
		case d >= 'a' && d <= 'f':
			n = n<<4 | int64(d-'a'+10)
		case d >= 'A' && d <= 'F':
			n = n<<4 | int64(d-'A'+10)
		default:
			return 0, false
		}
	}
	return n, true
}
