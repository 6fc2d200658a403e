package live

import (
	"strconv"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/sim/check"
)

func TestWhichOwnersAgree(t *testing.T) {
	for _, c := range []struct {
		name     string
		mode     mode
		owners   string // a state for each, and after a colon its version
		same     bool
		diverged bool
	}{
		{"one value", strongMode, "present:1 present:1 present:1", true, false},
		{"no value", strongMode, "absent absent absent", true, false},
		{"a member has cut its log past a delete", strongMode, "absent tombstone:2 tombstone:2", true, false},
		{"a member has missed a delete", strongMode, "absent tombstone:2 present:1", false, true},
		{"a member has lost a value", strongMode, "present:1 absent present:1", false, true},
		{"members end on different deletes", strongMode, "tombstone:2 absent tombstone:4", false, true},
		{"an eventual owner lacks a tombstone", siblingsMode, "tombstone:a absent tombstone:a", false, true},
		{"an owner does not answer", strongMode, "present:1 unreachable present:1", false, false},
		{"no owner", strongMode, "", false, false},
	} {
		replicas := []protocol.InspectedReplica{{Node: "spare", Role: "fallback", State: "present", ETag: "9"}}
		for i, owner := range strings.Fields(c.owners) {
			state, version, _ := strings.Cut(owner, ":")
			replicas = append(replicas, protocol.InspectedReplica{Node: "n" + strconv.Itoa(i), Role: "owner", State: state, ETag: version})
		}
		held, same := versionsHeld(replicas, c.mode)
		found := check.Convergence(map[check.KeyRef]map[string][]string{{Bucket: "b", Key: "k"}: held})
		if diverged := len(found) > 0; same != c.same || diverged != c.diverged {
			t.Errorf("%s: same = %v and diverged = %v, want %v and %v", c.name, same, diverged, c.same, c.diverged)
		}
	}
}
