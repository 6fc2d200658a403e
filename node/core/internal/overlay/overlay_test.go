package overlay

import "testing"

func TestARowStaysUntilItsNewestWriteIsDurable(t *testing.T) {
	var o Overlay[string]
	name := []byte("k")
	for seq, contents := range []string{"old", "new"} {
		row := o.Open(name)
		row.Contents = contents
		o.Stage(row, uint64(seq+1))
	}
	o.Settle(1)
	if row := o.Get(name); row == nil || row.Contents != "new" || row.Seq() != 2 {
		t.Fatalf("after the first batch the row is %+v, want the contents of the second", row)
	}
	o.Settle(2)
	if !o.Empty() {
		t.Error("the row is still there after both batches")
	}
}

func TestAHeldRowOutlastsItsBatches(t *testing.T) {
	var o Overlay[string]
	row := o.Open([]byte("k"))
	o.Stage(row, 1)
	row.Hold()
	o.Settle(1)
	if o.Empty() {
		t.Fatal("a row that is held was dropped")
	}
	o.StageHeld(row, 2)
	o.Settle(2)
	if !o.Empty() {
		t.Error("the row is still there after the batch that ended its hold")
	}
}
