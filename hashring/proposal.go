package hashring

import "errors"

// A proposal of a command ends in one of three ways: the ring applies or refuses the command, the command never
// reaches the Raft log, or nobody knows. These errors report the last two.
var (
	// ErrNotProposed means that the command was certainly not committed: no leader is known, or the leader did
	// not accept it.
	ErrNotProposed = errors.New("no Raft leader accepted the command")
	// ErrMaybeProposed means that the command may or may not be committed.
	ErrMaybeProposed = errors.New("it is unknown whether the Raft group committed the change")
)
