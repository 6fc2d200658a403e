package status

import (
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

func TestASlowScrubIsNoted(t *testing.T) {
	for takes, want := range map[time.Duration]string{0: "", 24 * time.Hour: "", 31 * time.Hour: "needs 31h0m0s"} {
		node := protocol.NodeStatus{State: protocol.NodeUp}
		report := Report{SlowScrub: SlowScrubNote(takes, 24*time.Hour)}
		report.show(&node)
		if !strings.Contains(node.Note, want) || want == "" && node.Note != "" {
			t.Errorf("a pass of %v: got the note %q, want %q", takes, node.Note, want)
		}
	}
}

func TestTheLimitOfStoresIsAnnounced(t *testing.T) {
	if left := fewStoresLeft(767); left != nil {
		t.Errorf("with 767 stores: got %d left, want no warning", *left)
	}
	for admitted, want := range map[int]int{768: 256, hashring.MaxStores: 0} {
		if left := fewStoresLeft(admitted); left == nil || *left != want {
			t.Errorf("with %d stores: got %v, want %d left", admitted, left, want)
		}
	}
}
