package ringraft

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
)

// identified is a stream that knows which node is at its other end. A Layer's streams may implement it.
type identified interface {
	SpeaksFor(hashring.SID) bool
}

var errImpostor = errors.New("the node at the other end does not own that store")

// senderCheck is an inbound stream that passes a request on only if its sender's id belongs to the node at
// the other end (X2). raft believes the id in a request, and does not say which stream carried it.
type senderCheck struct {
	net.Conn
	from    identified
	in      *bufio.Reader
	checked bytes.Buffer // a request that raft has not read yet
	data    int64        // bytes of a snapshot that follow it
}

func checkSenders(c net.Conn) net.Conn {
	if from, ok := c.(identified); ok {
		return &senderCheck{Conn: c, from: from, in: bufio.NewReader(c)}
	}
	return c
}

func (s *senderCheck) Read(p []byte) (int, error) {
	if s.checked.Len() == 0 && s.data > 0 {
		n, err := s.in.Read(p[:min(int64(len(p)), s.data)])
		s.data -= int64(n)
		return n, err
	}
	if s.checked.Len() == 0 {
		s.checked = bytes.Buffer{} // do not keep the memory of a large request
		if err := s.next(); err != nil {
			s.checked.Reset()
			return 0, err
		}
	}
	return s.checked.Read(p)
}

// next reads and checks one request: a type byte and a struct in msgpack.
func (s *senderCheck) next() error {
	kind, err := s.in.ReadByte()
	if err != nil {
		return err
	}
	// In the order of raft's type bytes. Decoding into raft's own types reads the id exactly as raft will.
	requests := [...]raft.WithRPCHeader{new(raft.AppendEntriesRequest), new(raft.RequestVoteRequest), new(raft.InstallSnapshotRequest),
		new(raft.TimeoutNowRequest), new(raft.RequestPreVoteRequest)}
	if int(kind) >= len(requests) {
		return fmt.Errorf("unknown type %d of a Raft request", kind)
	}
	request := requests[kind]
	s.checked.WriteByte(kind)
	if err := codec.NewDecoder(io.TeeReader(s.in, &s.checked), &codec.MsgpackHandle{}).Decode(request); err != nil {
		return err
	}
	id := request.GetRPCHeader().ID
	if sid, err := hashring.ParseSID(string(id)); err != nil || !s.from.SpeaksFor(sid) {
		return fmt.Errorf("a Raft request from %.40q: %w", id, errImpostor)
	}
	if snapshot, ok := request.(*raft.InstallSnapshotRequest); ok {
		s.data = snapshot.Size
	}
	return nil
}
