package wire

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

var rewrite = flag.Bool("rewrite", false, "write testdata anew: the format has changed on purpose, and so has its version")

// The bytes of record format 1 and of all messages. A change here breaks stores and peers of released
// versions: see "Keep upgrades working" in CONTRIBUTING.md.
func TestGoldenBytes(t *testing.T) {
	var out bytes.Buffer
	fmt.Fprintf(&out, "record %s\n", hex.EncodeToString(AppendRecord(nil, sample(5))))
	fmt.Fprintf(&out, "record of a tombstone %s\n", hex.EncodeToString(AppendRecord(nil, tombstone())))
	fmt.Fprintf(&out, "log entry %s\n", hex.EncodeToString(AppendStrongEntry(nil, goldenEntry(300))))
	fmt.Fprintf(&out, "strong value %s\n", hex.EncodeToString(AppendStrongValue(nil, goldenEntry(300).Value)))
	fmt.Fprintf(&out, "completion record %s\n", hex.EncodeToString(AppendCompletion(nil, goldenEntry(300).Done)))
	fmt.Fprintf(&out, "hard row %s\n", hex.EncodeToString(AppendHard(nil, &strong.Hard{
		Promised:   9,
		Base:       strong.Position{Epoch: 8, Index: 200},
		Commit:     400,
		Applied:    399,
		LogTimeMS:  1_700_000_000_000,
		Generation: 7,
		Sum:        5,
		Diverged:   true,
	})))
	fmt.Fprintf(&out, "hard row of a lender %s\n", hex.EncodeToString(AppendHard(nil, &strong.Hard{Promised: 9, Lease: time.Second})))
	for _, m := range goldenMessages() {
		b := AppendMessage(nil, m)
		if _, err := DecodeMessage(b); err != nil {
			t.Errorf("the golden message %s does not decode: %v", m.Kind(), err)
		}
		fmt.Fprintf(&out, "%s %s\n", m.Kind(), hex.EncodeToString(b))
	}
	fmt.Fprintf(&out, "summary %x\n", AppendSummary(nil, AppendRecord(nil, sample(500))))
	fmt.Fprintf(&out, "scan in reverse %x\n", AppendMessage(nil, &step.Scan{
		Header:  step.Header{ID: 5},
		Bucket:  4,
		Limit:   9,
		End:     []byte("end"),
		Reverse: true,
	}))
	fmt.Fprintf(&out, "read unless %x\n", AppendMessage(nil, &step.Read{
		Header:       step.Header{ID: 5},
		Bucket:       4,
		Key:          []byte("k"),
		KnownVersion: 7,
	}))
	fmt.Fprintf(&out, "read reply same %x\n", AppendMessage(nil, &step.ReadReply{Header: step.Header{ID: 5}, Same: true}))
	path := filepath.Join("testdata", "format1.hex")
	if *rewrite {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, out.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want = bytes.ReplaceAll(want, []byte("\r\n"), []byte("\n"))
	if !bytes.Equal(out.Bytes(), want) {
		t.Errorf("the format has changed; now:\n%s\nbefore:\n%s", out.Bytes(), want)
	}
}

func tombstone() *version.Object {
	dot := version.Dot{Actor: 5, Counter: 2}
	return &version.Object{Context: version.Vector{dot},
		Siblings: []version.Sibling{{Dot: dot, HLC: 77, Tombstone: true, ExpiryMS: 1_700_000_000_000}}}
}

func goldenMessages() (all []step.Message) {
	sid := func(b byte) hashring.SID { return hashring.SID{0: b, 15: 0xff} }
	all = goldenOfEachKind(sid)
	all = append(all, &step.StrongParcel{Messages: goldenLease()})
	for k := range antientropy.KindCount {
		all = append(all, &step.Exchange{Header: step.Header{RingVersion: 300, Epoch: 4, Partition: 129}, N: 3, Body: goldenExchange(k)})
	}
	h := step.Header{RingVersion: 300, Epoch: 4, Partition: 129}
	survey := &step.RoundMessage{
		Survey:       true,
		Confirmation: &antientropy.Confirmation{Ask: 9, Boot: 7, Epoch: 4, Generation: 2, Seen: sample(0).Context},
	}
	all = append(all, &step.RoundAsk{Header: h, Round: survey}, &step.RoundAnswer{Header: h, Round: survey})
	list := &step.Forward{
		Request: &step.Request{
			Request: protocol.Request{Op: protocol.OpList, Bucket: "b"},
			List:    step.ListRequest{Prefix: []byte("p"), Start: []byte("s"), After: []byte("a"), Limit: 10, Values: true},
		},
	}
	strongest := &step.Request{
		Request:  protocol.Request{Op: protocol.OpIncrement, Bucket: "b", Key: []byte("k"), Delta: -5},
		Level:    protocol.LevelQuorum,
		StrongID: strong.RequestID{StampMS: 1_700_000_000_000, Nonce: [16]byte{7}},
		If: strong.Condition{
			IfMatch:     strong.Version{Incarnation: 1, Epoch: 8, Index: 300},
			Or:          []strong.Version{{Incarnation: 1, Epoch: 8, Index: 301}},
			IfPresent:   true,
			IfNoneMatch: true,
		},
	}
	value := goldenEntry(300).Value
	reply := goldenReply(sid)
	reply.Code = protocol.PrimaryChanged
	reply.Inspect[0].Version = value.Version
	reply.List.Rows[1].Strong = value
	reply.Strong = &step.StrongReply{Version: value.Version, Value: value, Count: -7, Level: protocol.LevelStale, Applied: 300, Again: true}
	return append(all, list, &step.Forward{Request: strongest}, &step.Forwarded{Reply: reply},
		&step.ScanReply{Rows: []step.Row{{Bucket: 12, Key: []byte("row"), Strong: value}}},
		&step.Forward{Request: &step.Request{
			Request: protocol.Request{Op: protocol.OpPut, Bucket: "b", Key: []byte("k")},
			Restore: &step.Restore{Incarnation: 300, Merge: true, Values: sample(3)},
		}})
}

// goldenOfEachKind returns one message of each kind, in the order of the kinds.
func goldenOfEachKind(sid func(byte) hashring.SID) []step.Message {
	const hash, timeout, why = 0xdeadbeefcafef00d, 2 * time.Second, quorum.ReasonStaleEpoch
	h := step.Header{RingVersion: 300, Epoch: 4, Partition: 129, ID: 0x0100000000000007}
	key := []byte("key")
	prefix := []byte("pre")
	cursor := []byte("cur")
	rows := []step.Row{
		{Bucket: 12, Key: []byte("row"), Object: tombstone(), Target: sid(2), Gen: 9, Cursor: []byte("c")},
		{Key: []byte("x")},
	}
	request := &step.Request{
		Request: protocol.Request{
			Op:          protocol.OpPut,
			Bucket:      "default",
			Key:         []byte("key"),
			Value:       []byte("value"),
			ContentType: "text/plain",
			R:           protocol.All,
			W:           2,
			PW:          1,
			Sloppy:      protocol.Yes,
			TTL:         time.Hour,
			Timeout:     time.Second,
			OwnerOnly:   true,
		},
		ID:         version.RequestID{7},
		Sum:        99,
		HasContext: true,
		Context:    version.Context{Bucket: 12, KeyHash: 13, HLC: 14, Seen: sample(0).Context},
		HasAfter:   true,
		Hops:       1,
	}
	round := &step.RoundMessage{Report: &antientropy.Report{
		Ask:        8,
		Boot:       7,
		Epoch:      4,
		Generation: 2,
		Hints:      1,
		Marks:      300,
		Cut:        sample(0).Context,
		WallMS:     1_700_000_000_000,
	}}
	history := step.HistoryPosition{Run: 0xfeed, Stamp: 300}
	position := &step.Position{
		Open:   true,
		Era:    2,
		Index:  300,
		Store:  sid(5),
		Run:    7,
		Purged: 3,
		Spares: []step.Spare{{Store: sid(6), At: history}},
		Scan:   step.ScanChanged,
		After:  []byte("after"),
	}
	scan := &step.ScanRequest{
		MaxBytes:  1000,
		After:     []byte("after"),
		Limit:     300,
		Known:     []uint64{7, 0xfeed},
		Keys:      [][]byte{key},
		Changes:   true,
		Bookmarks: []step.Bookmark{{Store: sid(1), Epoch: 2, Purges: 3, Sum: 4, Run: 5, Stamp: 6, End: 7}},
		Since:     step.Cut{Incarnation: 2, Index: 300, Sum: 9},
	}
	slice := &step.Slice{
		Rows:      rows,
		Missing:   []uint32{1, 300},
		End:       []byte("end"),
		More:      true,
		Walked:    300,
		Live:      step.Live{Keys: 5, Bytes: 600},
		Bookmarks: scan.Bookmarks,
		Log:       []step.Row{{Key: []byte("row"), Strong: goldenEntry(300).Value}},
		Cut:       scan.Since,
		Applied:   301,
	}
	restored := []step.Row{{Key: key, Object: sample(3)}}
	return []step.Message{
		&step.Write{Header: h, Bucket: 12, Key: key, Hash: hash, Object: sample(3), Timeout: timeout},
		&step.Hint{Header: h, Bucket: 12, Key: key, Hash: hash, Object: sample(3), Target: sid(1)},
		&step.WriteAck{Header: h, Reason: why, Target: sid(1)},
		&step.Read{Header: h, Bucket: 12, Key: key, Hash: hash, Fallback: true, Timeout: timeout},
		&step.ReadReply{Header: h, Reason: why, Object: sample(3), Fallback: true},
		&step.Forward{Header: h, Request: request, Timeout: timeout},
		&step.Forwarded{Header: h, Reason: why, Reply: goldenReply(sid)},
		&step.Scan{Header: h, Bucket: 12, Prefix: prefix, Start: key, After: cursor, Limit: 100, Values: true, Timeout: timeout},
		&step.ScanReply{Header: h, Reason: why, Rows: rows, More: true, Last: cursor},
		&step.HintNotice{Header: h},
		&step.HintPull{Header: h, Cursor: cursor, Limit: 100},
		&step.HintPage{Header: h, Reason: why, Rows: rows, More: true},
		&step.HintDone{Header: h, Rows: rows},
		&step.Exchange{Header: h, N: 3, Body: goldenExchange(antientropy.MsgOpenReply), History: history},
		&step.RoundAsk{Header: h, Round: round},
		&step.RoundAnswer{Header: h, Round: round},
		&step.Mark{Header: h, Gen: 77},
		&step.MarkMet{Header: h, Gen: 77},
		&step.StrongParcel{Header: h, Messages: goldenStrong()},
		&step.Beats{Header: h, Messages: goldenStrong()},
		&step.SliceRead{Header: h, Bucket: 12, Scan: scan, Values: true},
		&step.SliceReply{Header: h, Reason: why, Slice: slice},
		&step.Poll{
			Header:   h,
			Purpose:  step.PollScan,
			Seq:      77,
			Bucket:   12,
			Prefix:   prefix,
			Position: position,
			SinceMS:  1_700_000_000_000,
			MaxBytes: 100,
			Wait:     timeout,
		},
		&step.PollReply{Header: h, Reason: why, Seq: 77, Rows: rows, More: true, Position: position},
		&step.Copy{Header: h, Body: copyOf("row", "rows").Body},
		&step.Replay{Header: h, After: history, Sum: 0xfeed, Keys: []step.Row{{Bucket: 12, Key: key}}},
		&step.ReplayReply{Header: h, Reason: why, Rows: rows, Next: history, End: 400, Behind: true},
		&step.RestoreRows{Header: h, Bucket: 12, Batch: step.RestoreBatch{Incarnation: 300, Rows: restored}, Timeout: timeout},
		&step.RestoreReply{Header: h, Reason: why, Code: protocol.Overloaded, Detail: "why", Restored: 300},
		&step.WriteRows{Header: h, Bucket: 12, Rows: restored},
	}
}

// goldenExchange has every field set; a kind takes those that it carries.
func goldenExchange(k antientropy.Kind) *antientropy.Message {
	row := antientropy.Row{Bucket: 12, Key: []byte("row"), Version: 0xfeed, Object: sample(3)}
	return &antientropy.Message{
		Kind:       k,
		Exchange:   0x0100000000000009,
		Step:       3,
		Epoch:      4,
		Generation: 2,
		Thorough:   true,
		Reason:     antientropy.ReasonMerge,
		Level:      2,
		Nodes:      []uint16{0, 1, 300},
		Digests:    []antientropy.Digest{{Sum: 5, Keys: 400}, {}, {Sum: 1, Keys: 1}},
		After:      antientropy.Pos{Leaf: 7, Bucket: 12, Key: []byte("after")},
		Upto:       antientropy.End,
		Theirs:     true,
		Rows:       []antientropy.Row{row, {Bucket: 12, Key: []byte("s")}},
		Want:       []uint16{0},
		Moving:     []uint16{1},
		Limit:      2,
	}
}

func goldenReply(sid func(byte) hashring.SID) *step.Reply {
	return &step.Reply{
		Code:           protocol.QuorumUnavailable,
		Outcome:        protocol.NotApplied,
		Detail:         "need 2, got 1",
		Object:         sample(3),
		Context:        version.Context{Bucket: 12, Seen: sample(0).Context},
		NothingWritten: true,
		Receipt:        protocol.Receipt{N: 3, Need: 2, Acks: 1, Owners: 1, Fallbacks: 0, Synced: 1, Zones: 1},
		Failed:         []quorum.Failure{{Store: sid(3), Reason: quorum.ReasonTimeout}},
		Owners:         []hashring.SID{sid(1), sid(2)},
		RingVersion:    300,
		Epoch:          4,
		Partition:      129,
		ServedBy:       sid(4),
		RetryAfter:     time.Second,
		Inspect: []step.InspectRow{{Store: sid(1), Fallback: true, State: step.TombstoneState, Hash: 5, Size: 6, HLC: 7, InSync: true,
			Dots: []version.Dot{{Actor: 5, Counter: 2}}}},
		List: &step.ListPage{
			Next:     []byte("n"),
			Complete: true,
			Rows:     []step.ListRow{{Key: []byte("n"), Object: tombstone()}, {Key: []byte("o")}},
		},
	}
}
