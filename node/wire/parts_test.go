package wire

import (
	"bytes"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

func TestPartsShareLargeValues(t *testing.T) {
	o, entries := sample(minShared), appendOf(3, minShared)
	value := o.Siblings[0].Value
	entries.Entries[1].Value.Data = value
	check := func(name string, parts [][]byte, want []byte) {
		if !bytes.Equal(bytes.Join(parts, nil), want) || slices.ContainsFunc(parts, func(p []byte) bool { return len(p) == 0 }) {
			t.Fatalf("%s: the parts differ from the whole, or one is empty", name)
		}
		if !slices.ContainsFunc(parts, func(p []byte) bool { return &p[0] == &value[0] }) {
			t.Errorf("%s: the value was copied", name)
		}
	}
	for _, m := range []step.Message{
		&step.Write{Object: o},
		&step.ReadReply{Object: o},
		&step.Forward{Request: &step.Request{Request: protocol.Request{Value: value}}},
		&step.Forwarded{Reply: &step.Reply{Object: o}},
		&step.HintPage{Rows: []step.Row{{Object: o}, {Object: o}, {Object: sample(10)}}},
		&step.StrongParcel{Messages: []*strong.Message{entries}},
	} {
		check(m.Kind().String(), MessageParts(m), AppendMessage(nil, m))
	}
}
