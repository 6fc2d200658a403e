package ringraft

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
)

// streamOf is a stream from the owner of one store, and a Layer that only ever meets that stream.
type streamOf struct {
	net.Conn
	owner hashring.SID
	in    io.Reader
}

func (s streamOf) Read(p []byte) (int, error)                                 { return s.in.Read(p) }
func (s streamOf) SpeaksFor(sid hashring.SID) bool                            { return sid == s.owner }
func (s streamOf) Close() error                                               { return nil }
func (s streamOf) Addr() net.Addr                                             { return nil }
func (s streamOf) Accept() (net.Conn, error)                                  { return s, nil }
func (s streamOf) Dial(string, hashring.SID, time.Duration) (net.Conn, error) { return s, nil }

// passed returns what raft gets to read of a stream from owner.
func passed(owner hashring.SID, sent []byte) ([]byte, error) {
	c, err := newStreams(streamOf{owner: owner, in: bytes.NewReader(sent)}, nil, nil).Accept()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(c)
}

// requestsFrom returns one request of each type.
func requestsFrom(t testing.TB, sid hashring.SID) (all [][]byte) {
	h := raft.RPCHeader{ID: []byte(serverID(sid))}
	for kind, r := range []any{
		raft.AppendEntriesRequest{RPCHeader: h, Entries: []*raft.Log{{Data: []byte("x")}}},
		raft.RequestVoteRequest{RPCHeader: h},
		raft.InstallSnapshotRequest{RPCHeader: h, Size: 4},
		raft.TimeoutNowRequest{RPCHeader: h},
		raft.RequestPreVoteRequest{RPCHeader: h},
	} {
		b := bytes.NewBuffer([]byte{byte(kind)})
		if err := codec.NewEncoder(b, &codec.MsgpackHandle{}).Encode(r); err != nil {
			t.Fatal(err)
		}
		if _, ok := r.(raft.InstallSnapshotRequest); ok {
			b.WriteString("data")
		}
		all = append(all, b.Bytes())
	}
	return all
}

func TestAStreamSpeaksOnlyForItsOwnStore(t *testing.T) {
	own, other := hashring.SID{1}, hashring.SID{2}
	honest := bytes.Join(requestsFrom(t, own), nil)
	for kind, forged := range requestsFrom(t, other) {
		if got, err := passed(own, append(bytes.Clone(honest), forged...)); !bytes.Equal(got, honest) || !errors.Is(err, errImpostor) {
			t.Errorf("type %d: %d bytes passed, want %d: %v", kind, len(got), len(honest), err)
		}
	}
	s := newStreams(streamOf{owner: own}, nil, func() uint64 { return 7 })
	for target, want := range map[hashring.SID]error{own: nil, other: errImpostor} {
		if _, err := s.Dial(raft.ServerAddress("addr"+targetMark+serverID(target)), 0); !errors.Is(err, want) {
			t.Errorf("dialling %s: got %v, want %v", target.Short(), err, want)
		}
	}
}

func FuzzSenderCheck(f *testing.F) {
	for _, request := range requestsFrom(f, hashring.SID{1}) {
		f.Add(request)
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		if got, _ := passed(hashring.SID{1}, sent); !bytes.HasPrefix(sent, got) {
			t.Fatal("the stream was changed")
		}
	})
}
