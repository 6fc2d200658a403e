package node

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The operator learns the file and offset of a damaged value, but not its key.
func TestDamagedValueIsLogged(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		b.startAll()
		n, value := b.nodes[0], strings.Repeat(noise(1), 16) // too large for the row cache, and not compressed
		n.put("secret", value, "")
		path := filepath.Join(n.dir, "data", "segments", "000001.log")
		segment, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		segment[bytes.Index(segment, []byte(value))] ^= 1
		if err := os.WriteFile(path, segment, 0o600); err != nil {
			t.Fatal(err)
		}
		n.ask("GET", "/keys/secret", "")
		b.within(time.Second, "a warning", func() bool { return strings.Contains(n.logs.String(), "000001.log at offset") })
		if strings.Contains(n.logs.String(), "secret") {
			t.Error("the key is in the log")
		}
	})
}
