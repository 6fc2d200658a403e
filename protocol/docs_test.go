package protocol_test

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/protocol"
)

// The example in docs/FRAMES.md matches this package's output.
func TestDocumentedExample(t *testing.T) {
	text, err := os.ReadFile("../docs/FRAMES.md")
	if err != nil {
		t.Fatal(err)
	}
	doc := strings.ReplaceAll(string(text), "\r\n", "\n")
	h := protocol.Hello{MinVersion: protocol.FramesVersion, MaxVersion: protocol.FramesVersion, Name: "example"}
	q := protocol.Request{
		Op:          protocol.OpPut,
		Bucket:      "default",
		Key:         []byte("cart:17"),
		Value:       []byte("milk"),
		ContentType: "text/plain",
		W:           2,
	}
	r := protocol.Reply{Status: 204, Outcome: protocol.Applied, HasETag: true, ETag: 0x9c1f5a3b7d2e4f60, Context: "AQzK", ServedBy: "n1",
		Receipt: protocol.Receipt{N: 3, Need: 2, Acks: 2, Owners: 2, Synced: 2}, RingVersion: 12, HasPlace: true, Epoch: 1, Partition: 41}
	for i := range r.RequestID {
		r.RequestID[i] = 0xa0 + byte(i)
	}
	for name, b := range map[string][]byte{
		"hello":   h.Encode(),
		"request": framing.Client.Append(nil, framing.KindMessage, 7, protocol.AppendRequest(nil, &q)),
		"reply":   framing.Client.Append(nil, framing.KindMessage, 7, protocol.AppendReply(nil, &r)),
	} {
		if dump := hex.Dump(b); !strings.Contains(doc, dump) {
			t.Errorf("the document has another %s; it is\n%s", name, dump)
		}
	}
	for c := range protocol.CodeCount {
		if c != protocol.OK && !strings.Contains(doc, "`"+c.String()+"`") {
			t.Errorf("the document does not name %s", c)
		}
	}
}
