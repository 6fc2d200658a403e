package node

import (
	"net/http"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/node/sightings"
)

// Two clusters that meet keep serving, and both report it to operators while it lasts.
func TestBubbleForeignCluster(t *testing.T) {
	inBubble(t, 2, func(b *bubble) {
		one, two := b.nodes[0], b.nodes[1]
		join := two.join
		one.join, two.join = nil, nil
		one.start()
		two.start()
		b.within(20*time.Second, "two clusters", func() bool { return one.ready() && two.ready() })
		says := func(n, other *bubbleNode) bool {
			id := other.node.store.Identity().Cluster.String()
			status, ready := n.ask("GET", "/readyz?verbose", "")
			_, cluster := n.ask("GET", "/v1/cluster", "")
			_, metrics := n.ask("GET", "/metrics", "")
			return status == http.StatusOK && strings.Contains(ready, id) &&
				strings.Contains(cluster, `"foreign_clusters":[{"cluster":"`+id) &&
				strings.Contains(metrics, "quorate_foreign_clusters 1")
		}
		if says(one, two) || says(two, one) {
			b.t.Fatal("they have not met")
		}
		two.stop()
		two.join = join
		two.start()
		b.within(20*time.Second, "both say so", func() bool { return says(one, two) && says(two, one) })
		two.stop()
		two.join = nil
		two.start()
		time.Sleep(sightings.ForeignKept + time.Minute)
		if _, got := one.ask("GET", "/v1/cluster", ""); strings.Contains(got, "foreign_clusters") {
			b.t.Fatal("said for ever: " + got)
		}
	})
}
