package wire

import (
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// genMessage draws a message of kind k with all its fields.
func genMessage(t *rapid.T, k step.Kind) step.Message {
	m := genBody(t, k)
	*m.Head() = step.Header{
		RingVersion: rapid.Uint64().Draw(t, "ring"),
		Epoch:       rapid.Uint64().Draw(t, "epoch"),
		Partition:   rapid.Uint32().Draw(t, "partition"),
		ID:          rapid.Uint64().Draw(t, "id"),
	}
	if read, ok := m.(*step.SliceRead); ok {
		read.Scan.Partition = read.Partition // it is encoded only in the header
	}
	return m
}

func genBody(t *rapid.T, k step.Kind) step.Message {
	number := func(name string) uint64 { return rapid.Uint64().Draw(t, name) }
	flag := func(name string) bool { return rapid.Bool().Draw(t, name) }
	bucket := hashring.BucketID(number("bucket"))
	key := bytesOf(t, "key", 1, 40)
	limit := uint32(rapid.IntRange(0, MaxRows).Draw(t, "limit"))
	echo := step.Echo{Boot: number("boot"), At: time.Duration(rapid.Int64().Draw(t, "at"))}
	switch k {
	case step.MsgWrite:
		return &step.Write{Bucket: bucket, Key: key, Hash: number("hash"), Object: genObject(t), Timeout: duration(t, "timeout")}
	case step.MsgHint:
		return &step.Hint{Bucket: bucket, Key: key, Hash: number("hash"), Object: genObject(t), Target: genSID(t, "target")}
	case step.MsgWriteAck:
		return &step.WriteAck{Reason: genReason(t), Target: genSID(t, "target")}
	case step.MsgRead:
		return &step.Read{
			Bucket:       bucket,
			Key:          key,
			Hash:         number("hash"),
			Fallback:     flag("fallback"),
			KnownVersion: number("known"),
			Timeout:      duration(t, "timeout"),
		}
	case step.MsgReadReply:
		o := maybeObject(t)
		return &step.ReadReply{Reason: genReason(t), Object: o, Fallback: flag("fallback"), Same: o == nil && flag("same")}
	case step.MsgForward:
		r := genRequest(t)
		if o := maybeObject(t); o != nil && len(o.Siblings) > 0 {
			r.Restore = &step.Restore{Incarnation: number("incarnation"), Merge: flag("merge"), Values: o}
		}
		return &step.Forward{Request: r, Repeat: flag("repeat"), Timeout: duration(t, "timeout"), Echo: echo}
	case step.MsgForwarded:
		m := &step.Forwarded{Reason: genReason(t), Echo: echo}
		if flag("reply there") {
			m.Reply = genReply(t)
		}
		return m
	case step.MsgScan:
		return &step.Scan{
			Bucket:  bucket,
			Prefix:  bytesOf(t, "prefix", 0, 20),
			Start:   bytesOf(t, "start", 0, 20),
			After:   bytesOf(t, "after", 0, 30),
			End:     bytesOf(t, "end", 0, 20),
			Reverse: flag("reverse"),
			Limit:   limit,
			Values:  flag("values"),
			Timeout: duration(t, "timeout"),
		}
	case step.MsgScanReply:
		m := &step.ScanReply{
			Reason: genReason(t),
			Rows:   genRows(t, true),
			More:   flag("more"),
			Last:   bytesOf(t, "last", 0, 30),
			Behind: flag("behind"),
		}
		if m.Behind {
			m.Applied = number("applied")
		}
		for i := range m.Rows {
			if flag("strong row") {
				m.Rows[i].Strong = genStrongValue(t)
			}
		}
		return m
	case step.MsgHintNotice:
		return &step.HintNotice{}
	case step.MsgHintPull:
		return &step.HintPull{Cursor: bytesOf(t, "cursor", 0, 30), Limit: limit}
	case step.MsgHintPage:
		return &step.HintPage{Reason: genReason(t), Rows: genRows(t, true), More: flag("more")}
	case step.MsgHintDone:
		return &step.HintDone{Rows: genRows(t, false)}
	case step.MsgExchange:
		kind := antientropy.Kind(rapid.IntRange(0, int(antientropy.KindCount)-1).Draw(t, "exchange kind"))
		return &step.Exchange{N: rapid.Byte().Draw(t, "n"), Body: genExchange(t, kind), History: genHistoryPosition(t)}
	case step.MsgReplay:
		return &step.Replay{After: genHistoryPosition(t), Sum: number("sum"), Keys: genRows(t, false)}
	case step.MsgReplayReply:
		return &step.ReplayReply{
			Reason: genReason(t),
			Rows:   genRows(t, true),
			Next:   genHistoryPosition(t),
			End:    number("end"),
			Behind: flag("behind"),
		}
	case step.MsgCopy:
		return &step.Copy{Body: genBulk(t, genCopiedRows)}
	case step.MsgRoundAsk:
		return &step.RoundAsk{Round: genRound(t, false)}
	case step.MsgRoundAnswer:
		return &step.RoundAnswer{Round: genRound(t, true)}
	case step.MsgMark:
		return &step.Mark{Gen: number("generation")}
	case step.MsgMarkMet:
		return &step.MarkMet{Gen: number("generation")}
	case step.MsgStrong:
		return &step.StrongParcel{Messages: genStrongMessages(t)}
	case step.MsgBeats:
		m := &step.Beats{Messages: genStrongMessages(t)}
		for _, s := range m.Messages {
			s.Idle = true
			s.Partition = rapid.Uint32().Draw(t, "partition")
		}
		return m
	case step.MsgSlice:
		return &step.SliceRead{Bucket: bucket, Values: flag("values"), Scan: &step.ScanRequest{
			After:     bytesOf(t, "after", 0, 20),
			Limit:     rapid.IntRange(0, step.MaxSliceKeys).Draw(t, "limit"),
			MaxBytes:  rapid.IntRange(0, 1<<30).Draw(t, "bytes"),
			Keys:      [][]byte{key},
			Changes:   flag("changes"),
			Bookmarks: genBookmarks(t),
			Known:     append([]uint64(nil), rapid.SliceOfN(rapid.Uint64(), 0, 5).Draw(t, "known")...),
			Since:     rapid.Make[step.Cut]().Draw(t, "since"),
		}}
	case step.MsgSliceReply:
		m := &step.SliceReply{Reason: genReason(t)}
		if flag("slice there") {
			m.Slice = genSlice(t)
		}
		return m
	case step.MsgRestore:
		return &step.RestoreRows{
			Bucket:  bucket,
			Batch:   step.RestoreBatch{Incarnation: number("incarnation"), Rows: []step.Row{{Key: key, Object: sample(3)}}},
			Timeout: time.Duration(rapid.Int64().Draw(t, "timeout")),
		}
	case step.MsgRestored:
		return &step.RestoreReply{Reason: genReason(t), Code: protocol.Overloaded, Detail: string(key), Restored: int(limit)}
	case step.MsgWriteRows:
		return &step.WriteRows{Bucket: bucket, Rows: []step.Row{{Key: key, Object: sample(3)}}}
	case step.MsgPoll:
		return &step.Poll{
			Purpose:  step.PollKind(rapid.ByteMax(byte(step.PollPongLowSpace)).Draw(t, "purpose")),
			Seq:      number("seq"),
			Bucket:   bucket,
			Prefix:   bytesOf(t, "prefix", 0, 20),
			Position: genWatchPosition(t),
			SinceMS:  rapid.Int64().Draw(t, "since"),
			MaxBytes: rapid.Uint32().Draw(t, "bytes"),
			Wait:     time.Duration(rapid.Int64().Draw(t, "wait")),
		}
	case step.MsgPollReply:
		m := &step.PollReply{Reason: genReason(t), Seq: number("seq"), More: flag("more"), Behind: flag("behind")}
		if flag("position there") {
			m.Position = genWatchPosition(t)
			m.Rows = append(genRows(t, true), step.Row{Key: []byte("k"), Strong: genStrongValue(t)})
		}
		return m
	}
	t.Fatalf("no generator for messages of kind %v", k)
	return nil
}

func genStrongMessages(t *rapid.T) (all []*strong.Message) {
	for range rapid.IntRange(1, 3).Draw(t, "strong messages") {
		kind := strong.MessageKind(rapid.IntRange(1, int(strong.MessageKindCount)-1).Draw(t, "strong kind"))
		all = append(all, genStrong(t, kind))
	}
	return all
}

func genBookmarks(t *rapid.T) []step.Bookmark {
	return append([]step.Bookmark(nil), rapid.SliceOfN(rapid.Make[step.Bookmark](), 0, 3).Draw(t, "bookmarks")...)
}

func genSlice(t *rapid.T) *step.Slice {
	return &step.Slice{
		Rows:      genRows(t, true),
		End:       bytesOf(t, "end", 0, 20),
		More:      rapid.Bool().Draw(t, "more"),
		Applied:   rapid.Uint64().Draw(t, "applied"),
		Live:      rapid.Make[step.Live]().Draw(t, "live"),
		Bookmarks: genBookmarks(t),
		Missing:   append([]uint32(nil), rapid.SliceOfN(rapid.Uint32Max(protocol.MaxListLimit-1), 0, 5).Draw(t, "missing")...),
		Cut:       rapid.Make[step.Cut]().Draw(t, "cut"),
		Walked:    rapid.IntRange(0, protocol.MaxListLimit).Draw(t, "walked"),
		Log:       []step.Row{{Key: []byte("k"), Strong: genStrongValue(t)}},
	}
}
