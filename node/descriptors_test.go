package node

import (
	"testing"

	"github.com/quoratedb/quorate/node/frames"
	"github.com/quoratedb/quorate/node/httpapi"
)

// Whatever the limit, clients cannot take what the node needs for itself.
func TestClientsLeaveFilesToTheNode(t *testing.T) {
	for _, with := range []struct{ frames, redis bool }{{false, false}, {true, false}, {true, true}} {
		for files := otherFiles; files < 1<<20; files += 1 + files/7 {
			c := shareFiles(files, with.frames, with.redis)
			if left := files - c.http - c.frames - c.redis; left < ownFiles+handshakeFiles || left < files/8 {
				t.Fatalf("of %d files %d are left beside %+v", files, left, c)
			}
			if c.http+c.redis < fewestClients*3/4 || (c.frames > 0) != with.frames || (c.redis > 0) != with.redis {
				t.Fatalf("%d files are shared as %+v, want at least %d for HTTP and Redis, and a share for just the ports in use",
					files, c, fewestClients*3/4)
			}
		}
		if c := shareFiles(1<<20, with.frames,
			with.redis); c.http != httpapi.DefaultMaxConns || with.frames && c.frames != frames.DefaultMaxConns {
			t.Errorf("plenty of files are shared as %+v, want the default limits for HTTP and frames", c)
		}
	}
}
