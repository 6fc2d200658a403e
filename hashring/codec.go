package hashring

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// A command or state is encoded as one format byte followed by JSON. Decoders accept only the canonical
// form: two versions of quorate could interpret an unknown, duplicate or differently capitalised field
// differently, and their states would diverge.
const (
	commandFormat = 1
	stateFormat   = 1
	changeFormat  = 1
)

// Size limits of encoded data.
const (
	// MaxCommandBytes fits the longest command: MaxPlaces places of 120 bytes each.
	MaxCommandBytes = 64 << 10
	// MaxStateBytes fits the largest valid state. In base64 it still fits a control call between nodes (16
	// MiB).
	MaxStateBytes = 11<<20 + 640<<10
)

// EncodeCommand encodes a command for the Raft log and peer RPCs.
func EncodeCommand(c Command) ([]byte, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	return encode(commandFormat, MaxCommandBytes, c)
}

// DecodeCommand decodes the output of EncodeCommand. It returns ErrMalformed for any other input.
func DecodeCommand(b []byte) (c Command, err error) {
	if err := decode(commandFormat, MaxCommandBytes, b, &c); err != nil {
		return Command{}, fmt.Errorf("command: %w", err)
	}
	if err := c.check(); err != nil {
		return Command{}, fmt.Errorf("command: %w: %w", ErrMalformed, err)
	}
	return c, nil
}

// EncodeState encodes a state for snapshots, the store and peer RPCs.
func EncodeState(s *State) ([]byte, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	return encode(stateFormat, MaxStateBytes, s)
}

// DecodeState decodes the output of EncodeState. It returns ErrMalformed for any other input, and for a
// state that fails State.Check.
func DecodeState(b []byte) (*State, error) {
	s := &State{}
	if err := decode(stateFormat, MaxStateBytes, b, s); err != nil {
		return nil, fmt.Errorf("ring state: %w", err)
	}
	if err := s.Check(); err != nil {
		return nil, fmt.Errorf("ring state: %w: %w", ErrMalformed, err)
	}
	return s, nil
}

func encode(format byte, limit int, v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if len(text) >= limit {
		return nil, fmt.Errorf("%w: %d bytes, the limit is %d", ErrMalformed, len(text)+1, limit)
	}
	return append([]byte{format}, text...), nil
}

func decode(format byte, limit int, b []byte, v any) error {
	switch {
	case len(b) == 0:
		return fmt.Errorf("%w: no bytes", ErrMalformed)
	case len(b) > limit:
		return fmt.Errorf("%w: %d bytes, the limit is %d", ErrMalformed, len(b), limit)
	case b[0] != format:
		return fmt.Errorf("%w: format %d, this version reads %d", ErrMalformed, b[0], format)
	}
	d := json.NewDecoder(bytes.NewReader(b[1:]))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	again, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if !bytes.Equal(again, b[1:]) {
		return fmt.Errorf("%w: not in canonical form", ErrMalformed)
	}
	return nil
}
