package dump

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"
)

// An etcd snapshot is a bbolt database followed by its SHA-256. The bbolt bucket "key" maps revisions to
// mvccpb.KeyValue messages, and "lease" maps ids to leasepb.Lease messages.
const (
	boltMagic   = 0xED0CDAED
	boltMagicAt = 16
	// revisionBytes is the length of a revision. That of a delete has one more byte.
	revisionBytes = 17

	fieldKey, fieldValue, fieldLease = 1, 5, 6 // of KeyValue
	fieldTTL                         = 2       // of Lease, in seconds
)

func isEtcd(head []byte) bool {
	return len(head) >= boltMagicAt+4 && binary.LittleEndian.Uint32(head[boltMagicAt:]) == boltMagic
}

func readEtcd(in Input, emit func(Record) error) error {
	if in.File == nil {
		return errors.New("a snapshot cannot be read from a pipe; name its file")
	}
	// bbolt trusts its file and crashes on a damaged one, so this comes first.
	if err := checkSnapshot(in); err != nil {
		return err
	}
	db, err := bbolt.Open(in.File.Name(), 0, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) error { return readRevisions(tx, emit) })
}

func checkSnapshot(in Input) error {
	info, err := in.File.Stat()
	if err != nil {
		return err
	}
	sum, want := sha256.New(), make([]byte, sha256.Size)
	if _, err := io.CopyN(sum, in, info.Size()-sha256.Size); err != nil {
		return truncated(err)
	}
	if _, err := io.ReadFull(in, want); err != nil {
		return truncated(err)
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return errors.New(`the checksum does not match: the file is damaged, or was not written by "etcdctl snapshot save"`)
	}
	return nil
}

// readRevisions emits the newest revision of each key, unless that is a delete. Until a compaction, the
// older ones are in the file too.
func readRevisions(tx *bbolt.Tx, emit func(Record) error) error {
	revisions, leases := tx.Bucket([]byte("key")), tx.Bucket([]byte("lease"))
	if revisions == nil || leases == nil {
		return errors.New("the database is not that of etcd 3")
	}
	seen, c := map[[sha256.Size]byte]struct{}{}, revisions.Cursor()
	for revision, row := c.Last(); revision != nil; revision, row = c.Prev() {
		kv, err := parseMessage(row)
		if err != nil {
			return err
		}
		id := sha256.Sum256(kv[fieldKey].bytes)
		_, old := seen[id]
		seen[id] = struct{}{}
		if old || len(revision) > revisionBytes {
			continue
		}
		v := Value{Data: append([]byte{}, kv[fieldValue].bytes...)}
		if id := kv[fieldLease].number; id != 0 {
			// A snapshot does not say when a lease ends. etcd starts it anew, too.
			lease, err := parseMessage(leases.Get(binary.BigEndian.AppendUint64(nil, id)))
			if err != nil {
				return err
			}
			v.ExpiresMS = time.Now().UnixMilli() + 1000*int64(lease[fieldTTL].number)
		}
		if err := emit(Record{Bucket: DefaultBucket, Key: string(kv[fieldKey].bytes), Values: []Value{v}}); err != nil {
			return err
		}
	}
	return nil
}

// message holds the first fields of a Protocol Buffers message, by number.
type message [fieldLease + 1]struct {
	number uint64
	bytes  []byte
}

func parseMessage(b []byte) (m message, err error) {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			return m, protowire.ParseError(n)
		}
		_, _, tag := protowire.ConsumeTag(b)
		switch {
		case int(field) >= len(m):
		case kind == protowire.VarintType:
			m[field].number, _ = protowire.ConsumeVarint(b[tag:])
		case kind == protowire.BytesType:
			m[field].bytes, _ = protowire.ConsumeBytes(b[tag:])
		}
		b = b[n:]
	}
	return m, nil
}
