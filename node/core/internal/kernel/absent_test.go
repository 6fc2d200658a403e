package kernel

import (
	"slices"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

func rowsOf(keys string) (rows []step.Row) {
	for _, key := range keys {
		rows = append(rows, step.Row{Bucket: 1, Key: []byte{byte(key)}})
	}
	return rows
}

// findAbsent searches for the keys a to e. meanwhile runs before the range read returns found.
func findAbsent(t *testing.T, found step.Loaded, meanwhile func(*Kernel)) (keys string) {
	t.Helper()
	k := newBare(step.Config{})
	k.ring = hashring.NewRing(&hashring.State{})
	k.partitions = []*Partition{{k: k.Kernel}}
	rows := rowsOf("abcde")
	k.Records.FindAbsent(0, rows, func(absent []bool) {
		for i := range rows {
			if absent[i] {
				keys += string(rows[i].Key)
			}
		}
	})
	meanwhile(k.Kernel)
	for i := 0; i < len(k.ready.Loads); i++ { // the second one warms the keys that are present
		found.Token = k.ready.Loads[i].Token
		k.OnLoaded(&found)
	}
	if len(k.partitions[0].searches) > 0 {
		t.Error("the search goes on")
	}
	return keys
}

func TestFindAbsent(t *testing.T) {
	nothing := func(*Kernel) {}
	for _, c := range []struct {
		name      string
		found     step.Loaded
		meanwhile func(*Kernel)
		want      string
	}{
		{"an empty range", step.Loaded{}, nothing, "abcde"},
		{"some keys", step.Loaded{Rows: rowsOf("bd")}, nothing, "ace"},
		{"a read that ends early", step.Loaded{Rows: slices.Concat(rowsOf("a"), []step.Row{{Bucket: 1, Key: []byte("cc")}}), More: true},
			nothing, "bc"},
		{"a read that fails", step.Loaded{Err: step.ErrCorrupt}, nothing, ""},
		{"a write that the read misses", step.Loaded{}, func(k *Kernel) {
			k.Records.put(k.partitions[0], &step.RecordWrite{Bucket: 1, Key: []byte("c")}, false)
		}, "abde"},
		{"a lost record", step.Loaded{}, func(k *Kernel) { k.Quarantine.Add(0, 1, []byte("e")) }, "abcd"},
	} {
		if got := findAbsent(t, c.found, c.meanwhile); got != c.want {
			t.Errorf("%s: got %q absent, want %q", c.name, got, c.want)
		}
	}
}
