package membership

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/bootstrap"
	"github.com/quoratedb/quorate/node/store"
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

var currentHead = head{V: payloadFormat}

func (h head) format() int { return h.V }

type versioned interface{ format() int }

// clusterRequest introduces the caller.
type clusterRequest struct {
	head
	Boot uint64       `json:"boot"`
	Run  hashring.SID `json:"run"` // identifies the caller's process
	// Starts holds the nonces of the caller's starts, the current one last, and Ring its ring version
	// (D6).
	Starts []uint64 `json:"starts,omitempty"` // at most store.MaxStarts
	Ring   uint64   `json:"ring,omitempty"`
}

// check validates the request.
func (a *clusterRequest) check() error {
	if len(a.Starts) > store.MaxStarts || slices.Contains(a.Starts, 0) {
		return fmt.Errorf("%w: %d starts", errPayload, len(a.Starts))
	}
	return nil
}

// nonce returns the nonce of the caller's current start, or 0 if it has sent none.
func (a *clusterRequest) nonce() uint64 {
	if len(a.Starts) == 0 {
		return 0
	}
	return a.Starts[len(a.Starts)-1]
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
	Process   process            `json:"process"` // describes the receiver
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
	// Founders is the receiver's list (B2).
	Founders *bootstrap.Founders `json:"founders,omitempty"`
}

// proposeRequest carries one command as hashring encodes it.
type proposeRequest struct {
	head
	Command []byte `json:"command"`
	// Have is the proposer's ring version if it accepts incremental changes in response, or 0 if it needs
	// the full state.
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
	Changes  [][]byte     `json:"changes,omitempty"` // instead of State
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
