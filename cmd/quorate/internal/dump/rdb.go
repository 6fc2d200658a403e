package dump

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"github.com/quoratedb/quorate/protocol"
	"io"
	"os"
	"strconv"
	"strings"
)

// An RDB file is a header, a sequence of entries and a checksum. Each entry begins with one of these
// opcodes, or with the type of a value (rdb.h in Redis and Valkey).
const (
	opSlotInfo  = 244
	opFunction  = 245
	opModuleAux = 247
	opIdle      = 248
	opFrequency = 249
	opAux       = 250
	opResize    = 251
	opExpiryMS  = 252
	opExpiry    = 253
	opSelect    = 254
	opEOF       = 255

	typeString = 0
)

// rdbChecksumSince is the first version whose files end with a checksum.
const rdbChecksumSince = 5

func isRDB(head []byte) bool {
	return bytes.HasPrefix(head, []byte("REDIS")) || bytes.HasPrefix(head, []byte("VALKEY"))
}

// errAppendOnly refuses every part of an append-only log. Its base file is a valid RDB file, but holds the
// state of the last rewrite: old values, and keys that have been deleted since.
var errAppendOnly = errors.New("this is part of an append-only log, and may lack the latest writes; " +
	"have the server write a dump with SAVE or BGSAVE, and import that dump.rdb")

// isAppendOnly recognizes a log's commands and its manifest, and its base file by name. file may be nil.
func isAppendOnly(head []byte, file *os.File) bool {
	for _, start := range []string{"*2\r\n$6\r\nSELECT", "#TS:", "file "} {
		if bytes.HasPrefix(head, []byte(start)) {
			return true
		}
	}
	return file != nil && strings.HasSuffix(file.Name(), ".base.rdb")
}

const shardNote = "the dump comes from one node of a Redis or Valkey cluster, and holds only that shard's keys; " +
	"import the dump of every primary"

// readRDB reads a file of Redis or Valkey. It accepts any version: the formats grow by new types and
// opcodes, and an unknown one is an error.
func readRDB(in Input, emit func(Record) error) error {
	d := &rdbDecoder{in: in.Reader}
	header := string(d.fixed(9)) // such as REDIS0011 or VALKEY080
	digits := header[5:]
	d.valkey = header[0] == 'V'
	if d.valkey {
		digits = header[6:]
	}
	version, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return errors.New("the header has no version")
	}
	for bucket, expiresMS := DefaultBucket, int64(0); d.err == nil; {
		switch op := d.fixed(1)[0]; op {
		case opEOF:
			if err := d.end(version); err != nil || !d.shard {
				return err
			}
			return emit(Record{Note: shardNote})
		case opSelect:
			bucket = bucketOfDatabase(d.length())
		case opExpiryMS:
			expiresMS = max(1, int64(binary.LittleEndian.Uint64(d.fixed(8)))) // 0 would mean never
		case opExpiry:
			expiresMS = max(1, 1000*int64(binary.LittleEndian.Uint32(d.fixed(4))))
		default:
			if d.skipOpcode(op) {
				continue
			}
			if rec := d.key(op, bucket, expiresMS); d.err == nil {
				d.err = emit(rec)
			}
			expiresMS = 0
		}
	}
	return fmt.Errorf("%s, at byte %d: %w", header, d.offset, d.err)
}

func bucketOfDatabase(n uint64) string {
	if n == 0 {
		return DefaultBucket
	}
	return "db" + strconv.FormatUint(n, 10)
}

// skipOpcode skips an entry that holds no key. It returns false for all others.
func (d *rdbDecoder) skipOpcode(op byte) bool {
	switch op {
	case opSlotInfo:
		d.shard = true
		d.skip("lll")
	case opFunction:
		d.skip("s")
	case opModuleAux:
		d.skipModule()
	case opIdle:
		d.skip("l")
	case opFrequency:
		d.fixed(1)
	case opAux:
		d.auxiliary()
	case opResize:
		d.skip("ll")
	default:
		return false
	}
	return true
}

// auxiliary reads a field in which the server describes the file.
func (d *rdbDecoder) auxiliary() {
	const longest = 64 // of the names and values that matter here
	name, _ := d.text(longest)
	value, _ := d.text(longest)
	switch string(name) {
	case "aof-base", "aof-preamble": // the second is its name before Redis 7
		if string(value) != "0" {
			d.fail(errAppendOnly)
		}
	case "slot-info", "cluster-asm-task":
		d.shard = true
	}
}

// key reads a key and its value.
func (d *rdbDecoder) key(kind byte, bucket string, expiresMS int64) Record {
	t, known := d.typeOf(kind)
	if !known && kind != typeString {
		d.fail(fmt.Errorf("type or opcode %d is unknown: the file is damaged, or newer than this quorate", kind))
	}
	// An overlong key is kept up to a generous bound, so that the report can name it.
	key, fits := d.text(64 * protocol.MaxKey)
	rec := Record{Bucket: bucket, Key: string(key)}
	if known {
		t.skip(d)
		rec.Unsupported = "Redis " + t.name
	} else if data, fits := d.text(protocol.MaxValue); fits {
		rec.Values = []Value{{Data: data, ExpiresMS: expiresMS}}
	} else {
		rec.Unsupported = ValueTooLarge
	}
	if !fits {
		rec.Values, rec.Unsupported = nil, KeyTooLong
	}
	return rec
}

// endMarkBytes is the length of the hexadecimal mark that ends a diskless replication stream.
// redis-cli --rdb cannot remove it when it writes to a pipe.
const endMarkBytes = 40

// end checks the checksum, and that nothing follows.
func (d *rdbDecoder) end(version uint64) error {
	if want := d.crc; version >= rdbChecksumSince {
		// With "rdbchecksum no", the server writes 0.
		if got := binary.LittleEndian.Uint64(d.fixed(8)); got != 0 && got != want {
			d.fail(errors.New("the checksum does not match: the file is damaged"))
		}
	}
	if d.err != nil {
		return d.err
	}
	rest, err := io.ReadAll(io.LimitReader(d.in, endMarkBytes+1))
	if err != nil || len(rest) == 0 {
		return err
	}
	if _, err := hex.DecodeString(string(rest)); err != nil || len(rest) != endMarkBytes {
		return errors.New("data follows the checksum; if this is an append-only file, have the server write a dump with SAVE")
	}
	return nil
}
