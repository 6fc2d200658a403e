package step

import (
	"testing"

	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// A backup must copy a key whose content has changed, even if its version is the same.
func TestAFingerprintCoversTheContent(t *testing.T) {
	type content struct {
		checksum    uint32
		contentType string
		expiryMS    int64
	}
	modes := map[string]func(content) *Row{
		"strong": func(c content) *Row {
			v := strong.Version{Incarnation: 1, Epoch: 2, Index: 3}
			return &Row{
				Key:    []byte("k"),
				Strong: &strong.Value{Version: v, Sum: c.checksum, ContentType: c.contentType, ExpiryMS: c.expiryMS},
			}
		},
		"eventual": func(c content) *Row {
			dot := version.Dot{Actor: 1, Counter: 1}
			s := version.Sibling{Dot: dot, Sum: c.checksum, ContentType: c.contentType, ExpiryMS: c.expiryMS}
			return &Row{Key: []byte("k"), Object: &version.Object{Context: version.Vector{dot}, Siblings: []version.Sibling{s}}}
		},
	}
	for mode, row := range modes {
		for _, changed := range []content{{checksum: 1}, {contentType: "text/plain"}, {expiryMS: 1}} {
			if row(changed).Fingerprint() == row(content{}).Fingerprint() {
				t.Errorf("%s: the fingerprint does not notice %+v", mode, changed)
			}
		}
	}
}
