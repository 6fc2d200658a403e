package listing

import (
	"testing"

	"github.com/quoratedb/quorate/node/step"
)

// FuzzParseCursor: only what Cursor.Text made is taken.
func FuzzParseCursor(f *testing.F) {
	of := &step.ListRequest{End: []byte("z"), Reverse: true}
	f.Add(Cursor{Last: []byte("k"), Partial: true}.Text(7, of))
	f.Add("AQdrAAAAAA")
	f.Fuzz(func(t *testing.T, text string) {
		c, fault := ParseCursor(text, 7, of)
		if fault != nil {
			return
		}
		if again, f := ParseCursor(c.Text(7, of), 7, of); f != nil || string(again.Last) != string(c.Last) || again.Partial != c.Partial {
			t.Errorf("%q does not come back", c.Last)
		}
		if _, f := ParseCursor(text, 8, of); f == nil {
			t.Error("taken for another bucket")
		}
	})
}
