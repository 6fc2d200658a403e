package step

import (
	"reflect"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// These functions serve code that looks at messages of any kind: routing, logs and the simulator.

// RefusalOf returns why a reply refuses its request. It is quorum.ReasonNone if it does not, or if m is no reply.
func RefusalOf(m Message) quorum.Reason {
	switch m := m.(type) {
	case *WriteAck:
		return m.Reason
	case *ReadReply:
		return m.Reason
	case *Forwarded:
		return m.Reason
	case *ScanReply:
		return m.Reason
	case *HintPage:
		return m.Reason
	case *RestoreReply:
		return m.Reason
	case *SliceReply:
		return m.Reason
	case *PollReply:
		return m.Reason
	}
	return quorum.ReasonNone
}

// BucketOf returns the id of the bucket that a request names, or 0.
func BucketOf(m Message) hashring.BucketID {
	switch m := m.(type) {
	case *Write:
		return m.Bucket
	case *Hint:
		return m.Bucket
	case *Read:
		return m.Bucket
	case *Scan:
		return m.Bucket
	case *RestoreRows:
		return m.Bucket
	case *WriteRows:
		return m.Bucket
	case *SliceRead:
		return m.Bucket
	case *Poll:
		return m.Bucket
	}
	return 0
}

// Clone returns a shallow copy of m.
func Clone(m Message) Message {
	original := reflect.ValueOf(m).Elem()
	c := reflect.New(original.Type())
	c.Elem().Set(original)
	return c.Interface().(Message)
}

// ObjectOf returns the object that m carries, or nil.
func ObjectOf(m Message) *version.Object {
	switch m := m.(type) {
	case *Write:
		return m.Object
	case *Hint:
		return m.Object
	case *ReadReply:
		return m.Object
	}
	return nil
}

// StrongOf returns the messages of strong replicas that m carries, or nil.
func StrongOf(m Message) []*strong.Message {
	switch m := m.(type) {
	case *StrongParcel:
		return m.Messages
	case *Beats:
		return m.Messages
	}
	return nil
}
