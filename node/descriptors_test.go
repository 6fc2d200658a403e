package node

import (
	"testing"

	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/httpapi/h1"
)

// Whatever the limit, clients cannot take what the node needs for itself.
func TestClientsLeaveFilesToTheNode(t *testing.T) {
	for _, withFrames := range []bool{false, true} {
		for files := otherFiles; files < 1<<20; files += 1 + files/7 {
			c := shareFiles(files, withFrames)
			if left := files - c.http - c.frames; left < ownFiles+handshakeFiles || left < files/8 {
				t.Fatalf("of %d files %d are left beside %+v", files, left, c)
			}
			if c.http < fewestClients*3/4 || (c.frames > 0) != withFrames {
				t.Fatalf("%d files: %+v", files, c)
			}
		}
		if c := shareFiles(1<<20, withFrames); c.http != h1.DefaultMaxConns || withFrames && c.frames != frames.DefaultMaxConns {
			t.Errorf("%+v", c)
		}
	}
}
