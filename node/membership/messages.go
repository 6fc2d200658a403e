package membership

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/bootstrap"
	"github.com/quoratedb/quorate/node/peer"
)

// Control calls. Payloads are versioned JSON. Unknown fields, unknown versions and trailing data are
// refused.
const (
	methodCluster  = "cluster"   // exchange identities and ask the receiver to accept the caller's start
	methodPromise  = "promise"   // ask the receiver to join the caller's bootstrap set
	methodPropose  = "propose"   // ask the leader to commit a ring command
	methodRing     = "ring"      // fetch the ring state if it is newer than the caller's
	methodRingPush = "ring-push" // deliver a newer ring state
)

// payloadFormat is the version of all payloads of this package.
const payloadFormat = 1

// head is the version field that begins every payload.
type head struct {
	V int `json:"v"`
}

func (h head) format() int { return h.V }

type versioned interface{ format() int }

// clusterRequest introduces the caller.
type clusterRequest struct {
	head
	Boot uint64       `json:"boot"`
	Run  hashring.SID `json:"run"` // identifies the caller's process
	// Starts holds the nonces of the caller's starts, the current one last, and Ring its ring version
	// (D6). Not sent below FeatureNonce.
	Starts []uint64 `json:"starts,omitempty"` // at most store.MaxStarts
	Ring   uint64   `json:"ring,omitempty"`
}

// clusterResponse identifies the receiver and says whether it accepts the caller.
type clusterResponse struct {
	head
	SID       hashring.SID       `json:"sid"`
	Node      string             `json:"node"`
	Cluster   hashring.ClusterID `json:"cluster"`
	Set       hashring.SID       `json:"set"`       // promised bootstrap set
	Initiator hashring.SID       `json:"initiator"` // of that set
	Ring      uint64             `json:"ring"`
	Leader    hashring.SID       `json:"leader"` // as far as the receiver knows
	LeaderAt  string             `json:"leader_at"`
	Voters    []hashring.SID     `json:"voters,omitempty"` // set only by a voter
	Refused   string             `json:"refused,omitempty"`
	// Process describes the receiver. Not sent below protocolFounders.
	Process *process `json:"process,omitempty"`
}

// promiseRequest asks for a promise to a bootstrap set. The set's id becomes the cluster id.
type promiseRequest struct {
	head
	Set     hashring.SID   `json:"set"`
	Members []hashring.SID `json:"members"`
}

// promiseResponse grants the promise if Set and Initiator match the request.
type promiseResponse struct {
	head
	Cluster   hashring.ClusterID `json:"cluster"` // if not zero, join this cluster instead
	Set       hashring.SID       `json:"set"`
	Initiator hashring.SID       `json:"initiator"`
	// Founders is the receiver's list (B2). Not sent below protocolFounders.
	Founders *bootstrap.Founders `json:"founders,omitempty"`
}

// protocolFounders is the first protocol version that forms clusters by B3 and accepts the Process and
// Founders fields.
const protocolFounders = 7

// proposeRequest carries one command as hashring encodes it.
type proposeRequest struct {
	head
	Command []byte `json:"command"`
	// Have is the proposer's ring version if it accepts incremental changes in response, or 0 if it needs
	// the full state. Not sent below hashring.FeatureMoves.
	Have uint64 `json:"have,omitempty"`
}

// proposeResponse sets exactly one of State, Changes, Refusal, NotLeader and Unknown.
type proposeResponse struct {
	head
	State     []byte            `json:"state,omitempty"`
	Changes   [][]byte          `json:"changes,omitempty"` // as in ringResponse
	Refusal   *hashring.Refusal `json:"refusal,omitempty"`
	NotLeader bool              `json:"not_leader,omitempty"`
	Leader    hashring.SID      `json:"leader"` // a hint
	LeaderAt  string            `json:"leader_at"`
	Unknown   string            `json:"unknown,omitempty"` // why the outcome is unknown
}

// ringRequest fetches the ring state. With Newest, a leader passes a Raft barrier first.
type ringRequest struct {
	head
	Have   uint64 `json:"have"`
	Newest bool   `json:"newest"`
}

// ringResponse carries the state if it is newer than the caller's.
type ringResponse struct {
	head
	Version  uint64       `json:"version"`
	State    []byte       `json:"state,omitempty"`
	Changes  [][]byte     `json:"changes,omitempty"` // instead of State; not sent below protocolChanges
	Leader   hashring.SID `json:"leader"`
	LeaderAt string       `json:"leader_at"`
}

// ringPush carries a state; the answer is a ringResponse without one.
type ringPush struct {
	head
	State   []byte   `json:"state"`
	Changes [][]byte `json:"changes,omitempty"` // as in ringResponse
}

var errPayload = errors.New("malformed control payload")

func encodePayload(v versioned) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errPayload, err)
	}
	return b, nil
}

func decodePayload(b []byte, v versioned) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("%w: %w", errPayload, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: more than one value", errPayload)
	}
	if v.format() != payloadFormat {
		return fmt.Errorf("%w: version %d, this program reads %d", errPayload, v.format(), payloadFormat)
	}
	return nil
}

// callTimeout returns the timeout of a control call. Its handler may commit through Raft and then push the ring.
func (l *Lifecycle) callTimeout() time.Duration {
	return l.cfg.RoundTrip().Stretch(l.cfg.Times.RPC, 4*peer.CallTrips)
}

// ask makes one control call within callTimeout.
func (l *Lifecycle) ask(ctx context.Context, addr, method string, in, out versioned) error {
	parts := l.parts.Load()
	if parts == nil {
		return errStarting
	}
	b, err := encodePayload(in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, l.callTimeout())
	defer cancel()
	b, from, err := parts.peer.Ask(ctx, addr, method, b)
	if err != nil {
		return err
	}
	return errors.Join(decodePayload(b, out), l.checkAnswer(out, from))
}

func randomSID() (s hashring.SID) {
	_, _ = rand.Read(s[:]) // never fails
	return s
}
