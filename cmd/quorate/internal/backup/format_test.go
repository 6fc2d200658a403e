package backup

import (
	"os"
	"testing"
)

// testdata/format-1 has a full and an incremental backup that the build c6681cf made. Never make them anew: they
// stand for the backups that users have.
func TestTheFirstFormatStaysReadable(t *testing.T) {
	r := newRig(t)
	dir := t.TempDir()
	r.must(os.CopyFS(dir, os.DirFS("testdata/format-1")))
	r.store = Dir(dir)
	ids, err := IDs(r.ctx, r.store)
	r.must(err)
	if len(ids) != 2 {
		t.Fatalf("got the backups %v, want two", ids)
	}
	m, err := Load(r.ctx, r.store, ids[1])
	r.must(err)

	r.must(r.job().Restore(r.ctx, m, targets(m, "old"), false))
	r.want("old", "kept", "first")
	r.want("old", "changed", "second")
	r.want("old", "deleted", "absent")
	r.want("old", "count", "7")
	if !r.equal(m, "old") {
		t.Error("the restored buckets differ from the backup")
	}
}
