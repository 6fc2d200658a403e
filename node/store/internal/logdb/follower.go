package logdb

import "github.com/quoratedb/quorate/internal/leveldisk"

// NoteKey is the key of a row that is durable with its batch, but is not stored. Options.Follower gets its value.
const NoteKey = reserved + "n"

// keyFollower holds the follower's state at the last checkpoint.
const keyFollower = reserved + "f"

// Follower keeps something of its own that is derived from the notes in the log. It needs no sync for a write: what it has
// not saved with a checkpoint, the replay gives it again.
type Follower interface {
	// Resume is called first, with the state of the last checkpoint, or nil. An error means that the state is damaged.
	Resume(state []byte) error
	// Note is called with each durable note after that checkpoint, in the order of the log. It must not keep the bytes.
	// It returns about how many it holds in memory for the note.
	//
	// valueOf returns what the note's batch has put under a separable key that is not compressible, so that the note need not
	// repeat it. In a replay that may be damaged.
	Note(note []byte, valueOf func(key []byte) []byte) (held int)
	// Seal is called between two notes, when a checkpoint begins. That checkpoint calls save, which makes the notes
	// before Seal durable, and records the result together with its own completion.
	Seal() (save func() (state []byte))
}

// noFollower stands in for a nil Options.Follower.
type noFollower struct{}

func (noFollower) Resume([]byte) error                  { return nil }
func (noFollower) Note([]byte, func([]byte) []byte) int { return 0 }
func (noFollower) Seal() func() []byte                  { return func() []byte { return nil } }

func (c *change) isNote() bool { return string(c.key) == NoteKey }

func (db *DB) resumeFollower() error {
	state, err := db.tree.Live().Get([]byte(keyFollower))
	if err != nil {
		return err
	}
	if err := db.o.Follower.Resume(state); err != nil {
		return &leveldisk.ErrDamaged{File: "database", Reason: err.Error()}
	}
	return nil
}
