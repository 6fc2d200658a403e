package fields

import (
	"encoding/binary"
	"testing"
)

func TestReadsWhatWasWrittenAndNoPartOfIt(t *testing.T) {
	whole := AppendUvarints(nil, 1, 1<<40)
	whole = binary.AppendVarint(whole, -300)
	whole = AppendBytes(whole, []byte("text"))
	whole = append(whole, "xy"...)
	for size := range len(whole) + 1 {
		r := Read(whole[:size])
		small, large, signed, text, fixed := r.Uvarint(), r.Uvarint(), r.Varint(), r.Bytes(), r.Fixed(2)
		equal := small == 1 && large == 1<<40 && signed == -300 && string(text) == "text" && string(fixed) == "xy"
		complete := size == len(whole)
		if equal != complete || r.Done() != complete || r.Bad() == complete || r.More() || len(fixed) != 2 {
			t.Errorf("%d of %d bytes read as %d %d %d %q %q, and left %+v", size, len(whole), small, large, signed, text, fixed, r)
		}
	}
}
