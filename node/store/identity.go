package store

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/quoratedb/quorate/hashring"
)

// Format is the version of everything in a data directory, and the only one that this build reads. It is the first
// line of the identity file. The numbers below it were used by development builds.
const Format = 10

// maxPromised bounds a bootstrap set; the bootstrap-expect flag fits in a byte.
const maxPromised = 255

// maxIdentity bounds the identity file: a promise of 255 members is 9 KiB.
const maxIdentity = 64 << 10

// Identity identifies the store in a data directory.
type Identity struct {
	SID     hashring.SID       `json:"sid"`
	Cluster hashring.ClusterID `json:"cluster"` // zero until the store joins a cluster
	Boot    uint64             `json:"boot"`    // counts the store's starts, from 1 (D6)
	Promise *Promise           `json:"promise,omitempty"`
	// Starts lists up to MaxStarts starts of this directory that may be registered, ending with the
	// current one (D6). The slice is shared and must not be modified.
	Starts     []Start     `json:"starts,omitempty"`
	Quarantine *Quarantine `json:"quarantine,omitempty"`
	Damage     *Damage     `json:"damage,omitempty"`
	// Replaces is the store that this one was created to replace (Suspect.SetAside).
	Replaces *Replaced `json:"replaces,omitempty"`

	// formatting means that the database may be incomplete and has never acknowledged anything.
	formatting bool
}

// Promise is the one bootstrap set that this store has agreed to be part of.
type Promise struct {
	Set       hashring.SID   `json:"set"` // random id of the set
	Initiator hashring.SID   `json:"initiator"`
	Members   []hashring.SID `json:"members"`
}

// identityFile is the JSON form of an Identity.
type identityFile struct {
	Identity
	Formatting bool `json:"formatting,omitempty"`
}

const (
	identityHead = "quorate store, format "
	identityTail = "crc32c "
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// EncodeIdentity returns the three lines of an identity file: the format, the JSON, and a CRC-32C of both.
func EncodeIdentity(id Identity) ([]byte, error) {
	body, err := json.Marshal(identityFile{id, id.formatting})
	if err != nil {
		return nil, err
	}
	b := fmt.Appendf(nil, "%s%d\n%s\n", identityHead, Format, body)
	return fmt.Appendf(b, "%s%08x\n", identityTail, crc32.Checksum(b, castagnoli)), nil
}

// DecodeIdentity reads an identity file. Errors: ErrOlderFormat, ErrNewerFormat, *DamagedError.
func DecodeIdentity(b []byte) (Identity, error) {
	damaged := func(offset int, reason string) (Identity, error) {
		return Identity{}, &DamagedError{File: identityName, Offset: int64(offset), Reason: reason}
	}
	if len(b) > maxIdentity {
		return damaged(maxIdentity, fmt.Sprintf("it has %d bytes", len(b)))
	}
	head, rest, ok := strings.Cut(string(b), "\n")
	text, is := strings.CutPrefix(head, identityHead)
	format, err := strconv.ParseUint(text, 10, 16)
	if !ok || !is || err != nil {
		return damaged(0, "the first line names no format")
	}
	if format > Format {
		return Identity{}, fmt.Errorf("%w: its format is %d and this program reads %d; upgrade quorate, or choose another directory",
			ErrNewerFormat, format, Format)
	}
	body, sum, ok := strings.Cut(rest, "\n")
	at := len(b) - len(rest) + len(body) + 1
	if !ok || sum != fmt.Sprintf("%s%08x\n", identityTail, crc32.Checksum(b[:at], castagnoli)) {
		return damaged(len(head)+1, "the checksum is wrong")
	}
	if format < Format { // only after the checksum: a flipped bit in the number is damage
		return Identity{}, fmt.Errorf("%w: its format is %d and this program reads only %d; nothing was changed. "+
			"To keep the data, start the cluster with the build that wrote it and run `quorate backup create`. "+
			"Then start this build with empty directories and run `quorate backup restore`", ErrOlderFormat, format, Format)
	}
	var f identityFile
	d := json.NewDecoder(bytes.NewReader([]byte(body)))
	d.DisallowUnknownFields()
	if err := d.Decode(&f); err != nil {
		return damaged(len(head)+1, err.Error())
	}
	switch {
	case d.More():
		return damaged(len(head)+1, "more than one value")
	case f.SID.IsZero():
		return damaged(len(head)+1, "it names no store")
	case f.Promise != nil && len(f.Promise.Members) > maxPromised:
		return damaged(len(head)+1, "the promise has too many members")
	}
	if reason := f.checkStarts(); reason != "" {
		return damaged(len(head)+1, reason)
	}
	f.formatting = f.Formatting
	return f.Identity, nil
}

// InCluster reports whether dir holds a store that has joined a cluster. It does not open the store.
func InCluster(dir string) bool {
	b, err := os.ReadFile(filepath.Join(dir, identityName))
	if err != nil {
		return false
	}
	id, err := DecodeIdentity(b)
	return err != nil || !id.Cluster.IsZero() // Open explains an identity that cannot be read
}

func newSID() (s hashring.SID) {
	_, _ = rand.Read(s[:]) // never fails
	return s
}
