package dump

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc64"
	"io"
	"strconv"
)

// jones is the table of Redis' CRC-64, which inverts neither its input nor its result.
var jones = crc64.MakeTable(0x95AC9329AC4BC9B5)

var errEncoding = errors.New("invalid encoding: the file is damaged")

// rdbDecoder reads the numbers and strings of an RDB file. After the first error, it returns zeros.
type rdbDecoder struct {
	in      *bufio.Reader
	valkey  bool // the header is Valkey's
	shard   bool // the server was part of a cluster
	offset  int64
	crc     uint64
	err     error
	scratch [4096]byte
}

func (d *rdbDecoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *rdbDecoder) fill(b []byte) []byte {
	if d.err == nil {
		n, err := io.ReadFull(d.in, b)
		d.offset += int64(n)
		d.crc = ^crc64.Update(^d.crc, jones, b)
		d.err = truncated(err)
	}
	if d.err != nil {
		clear(b)
	}
	return b
}

// fixed reads a few bytes, which are valid until the next read.
func (d *rdbDecoder) fixed(n uint64) []byte { return d.fill(d.scratch[:n]) }

func (d *rdbDecoder) discard(n uint64) {
	for n > 0 && d.err == nil {
		n -= uint64(len(d.fixed(min(n, uint64(len(d.scratch))))))
	}
}

// prefix reads a length, or the number of a string's special encoding.
func (d *rdbDecoder) prefix() (n uint64, special bool) {
	switch first := uint64(d.fixed(1)[0]); {
	case first < 0x40:
		return first, false
	case first < 0x80:
		return first&0x3f<<8 | uint64(d.fixed(1)[0]), false
	case first == 0x80:
		return uint64(binary.BigEndian.Uint32(d.fixed(4))), false
	case first == 0x81:
		return binary.BigEndian.Uint64(d.fixed(8)), false
	case first >= 0xc0:
		return first & 0x3f, true
	}
	d.fail(errEncoding)
	return 0, false
}

func (d *rdbDecoder) length() uint64 {
	n, special := d.prefix()
	if special {
		d.fail(errEncoding)
		return 0
	}
	return n
}

// The special encodings of strings.
const (
	encodingInt8 = iota
	encodingInt16
	encodingInt32
	encodingLZF
)

// text reads a string. One that is stored with more than limit bytes is skipped, and fits is false.
func (d *rdbDecoder) text(limit uint64) (s []byte, fits bool) {
	stored, special := d.prefix()
	size := stored
	switch {
	case !special:
	case stored == encodingInt8:
		return strconv.AppendInt(nil, int64(int8(d.fixed(1)[0])), 10), true
	case stored == encodingInt16:
		return strconv.AppendInt(nil, int64(int16(binary.LittleEndian.Uint16(d.fixed(2)))), 10), true
	case stored == encodingInt32:
		return strconv.AppendInt(nil, int64(int32(binary.LittleEndian.Uint32(d.fixed(4)))), 10), true
	case stored == encodingLZF:
		stored, size = d.length(), d.length()
	default:
		d.fail(errEncoding)
	}
	if max(stored, size) > limit {
		d.discard(stored)
		return nil, false
	}
	s = d.fill(make([]byte, stored))
	if special {
		s, fits = expandLZF(s, int(size))
		if !fits {
			d.fail(errEncoding)
		}
	}
	return s, true
}

// expandLZF decompresses in, which must give exactly size bytes. The top three bits of a control byte are 0
// for a run of literal bytes, and otherwise give the length of a copy of earlier output.
func expandLZF(in []byte, size int) (out []byte, ok bool) {
	out = make([]byte, 0, size)
	for len(in) >= 2 && len(out) < size {
		n, low := int(in[0]>>5), int(in[0]&0x1f)
		in = in[1:]
		if n == 0 {
			if low >= len(in) {
				return nil, false
			}
			out, in = append(out, in[:low+1]...), in[low+1:]
			continue
		}
		if n == 7 {
			if len(in) < 2 {
				return nil, false
			}
			n, in = n+int(in[0]), in[1:]
		}
		from := len(out) - (low<<8 | int(in[0])) - 1
		in = in[1:]
		if from < 0 {
			return nil, false
		}
		for i := range n + 2 { // byte by byte, because the copy may overlap its source
			out = append(out, out[from+i])
		}
	}
	return out, len(in) == 0 && len(out) == size
}
