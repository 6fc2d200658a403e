package step

import "github.com/quoratedb/quorate/hashring"

// Message is a message between shards, usually of different nodes. It is a pointer to one of the structs in
// messages.go. Each embeds its Header, so a message is one allocation, and only as large as its kind needs.
//
// The sender must not change a message once it is in a Ready. The network may lose or delay it.
type Message interface {
	Event
	Kind() Kind
	Head() *Header
}

// Header is what all messages have in common.
type Header struct {
	// From and To are not encoded: the connection's hello implies them. The receiving transport fills them in.
	From, To hashring.SID
	// RingVersion is the newest ring that the sender has. A receiver with an older one fetches it, and may hold the
	// message meanwhile.
	RingVersion uint64
	// Epoch is the partition's plan epoch in that ring. A receiver refuses a request from an earlier epoch, because the
	// sender may have counted other owners.
	Epoch uint64
	// Partition selects the receiving shard, unless the message is a reply.
	Partition uint32
	// ID is chosen by the asker and echoed in the reply. Its top byte is the asker's shard (ShardOf).
	ID uint64
}

// Head returns the header, for code that handles messages of any kind.
func (h *Header) Head() *Header { return h }

// ReplyHeader returns the header of the reply to this message. The shard adds ring version and epoch when it sends that.
func (h *Header) ReplyHeader() Header {
	return Header{To: h.From, Partition: h.Partition, ID: h.ID}
}

// ShardOf returns the shard that a reply with this id belongs to.
func ShardOf(id uint64) int { return int(id >> 56) }

// Kind names the type of a message on the wire and in logs. Never reuse a number.
type Kind uint8

// The kinds of messages.
const (
	MsgWrite       Kind = 1
	MsgHint        Kind = 2
	MsgWriteAck    Kind = 3
	MsgRead        Kind = 4
	MsgReadReply   Kind = 5
	MsgForward     Kind = 6
	MsgForwarded   Kind = 7
	MsgScan        Kind = 8
	MsgScanReply   Kind = 9
	MsgHintNotice  Kind = 10
	MsgHintPull    Kind = 11
	MsgHintPage    Kind = 12
	MsgHintDone    Kind = 13
	MsgExchange    Kind = 14
	MsgRoundAsk    Kind = 15
	MsgRoundAnswer Kind = 16
	MsgMark        Kind = 17
	MsgMarkMet     Kind = 18
	MsgStrong      Kind = 19
	MsgBeats       Kind = 20
	MsgSlice       Kind = 21
	MsgSliceReply  Kind = 22
	MsgPoll        Kind = 23
	MsgPollReply   Kind = 24
	MsgCopy        Kind = 25
	MsgReplay      Kind = 26
	MsgReplayReply Kind = 27
	MsgRestore     Kind = 28
	MsgRestored    Kind = 29
	MsgWriteRows   Kind = 30
	KindCount      Kind = 31
)

var kindNames = [KindCount]string{
	MsgWrite:       "write",
	MsgHint:        "hint",
	MsgWriteAck:    "write_ack",
	MsgRead:        "read",
	MsgReadReply:   "read_reply",
	MsgForward:     "forward",
	MsgForwarded:   "forwarded",
	MsgScan:        "scan",
	MsgScanReply:   "scan_reply",
	MsgHintNotice:  "hint_notice",
	MsgHintPull:    "hint_pull",
	MsgHintPage:    "hint_page",
	MsgHintDone:    "hint_done",
	MsgExchange:    "exchange",
	MsgRoundAsk:    "round_ask",
	MsgRoundAnswer: "round_word",
	MsgMark:        "mark",
	MsgMarkMet:     "mark_met",
	MsgStrong:      "strong",
	MsgBeats:       "beats",
	MsgSlice:       "slice",
	MsgSliceReply:  "slice_reply",
	MsgPoll:        "poll",
	MsgPollReply:   "poll_reply",
	MsgCopy:        "copy",
	MsgReplay:      "replay",
	MsgReplayReply: "replay_reply",
	MsgRestore:     "restore",
	MsgRestored:    "restored",
	MsgWriteRows:   "write_rows",
}

func (k Kind) String() string {
	if k < KindCount {
		return kindNames[k]
	}
	return "unknown"
}

// IsReply reports whether messages of this kind are routed by ID, to the shard that asked. All others are
// routed by partition.
func (k Kind) IsReply() bool {
	switch k {
	case MsgWriteAck, MsgReadReply, MsgForwarded, MsgScanReply, MsgHintPage, MsgSliceReply, MsgRestored, MsgPollReply:
		return true
	}
	return false
}

// Kind returns MsgWrite.
func (*Write) Kind() Kind { return MsgWrite }

// Kind returns MsgHint.
func (*Hint) Kind() Kind { return MsgHint }

// Kind returns MsgWriteAck.
func (*WriteAck) Kind() Kind { return MsgWriteAck }

// Kind returns MsgRead.
func (*Read) Kind() Kind { return MsgRead }

// Kind returns MsgReadReply.
func (*ReadReply) Kind() Kind { return MsgReadReply }

// Kind returns MsgForward.
func (*Forward) Kind() Kind { return MsgForward }

// Kind returns MsgForwarded.
func (*Forwarded) Kind() Kind { return MsgForwarded }

// Kind returns MsgScan.
func (*Scan) Kind() Kind { return MsgScan }

// Kind returns MsgScanReply.
func (*ScanReply) Kind() Kind { return MsgScanReply }

// Kind returns MsgHintNotice.
func (*HintNotice) Kind() Kind { return MsgHintNotice }

// Kind returns MsgHintPull.
func (*HintPull) Kind() Kind { return MsgHintPull }

// Kind returns MsgHintPage.
func (*HintPage) Kind() Kind { return MsgHintPage }

// Kind returns MsgHintDone.
func (*HintDone) Kind() Kind { return MsgHintDone }

// Kind returns MsgExchange.
func (*Exchange) Kind() Kind { return MsgExchange }

// Kind returns MsgRoundAsk.
func (*RoundAsk) Kind() Kind { return MsgRoundAsk }

// Kind returns MsgRoundAnswer.
func (*RoundAnswer) Kind() Kind { return MsgRoundAnswer }

// Kind returns MsgMark.
func (*Mark) Kind() Kind { return MsgMark }

// Kind returns MsgMarkMet.
func (*MarkMet) Kind() Kind { return MsgMarkMet }

// Kind returns MsgStrong.
func (*StrongParcel) Kind() Kind { return MsgStrong }

// Kind returns MsgBeats.
func (*Beats) Kind() Kind { return MsgBeats }

// Kind returns MsgSlice.
func (*SliceRead) Kind() Kind { return MsgSlice }

// Kind returns MsgSliceReply.
func (*SliceReply) Kind() Kind { return MsgSliceReply }

// Kind returns MsgRestore.
func (*RestoreRows) Kind() Kind { return MsgRestore }

// Kind returns MsgRestored.
func (*RestoreReply) Kind() Kind { return MsgRestored }

// Kind returns MsgWriteRows.
func (*WriteRows) Kind() Kind { return MsgWriteRows }

// Kind returns MsgPoll.
func (*Poll) Kind() Kind { return MsgPoll }

// Kind returns MsgPollReply.
func (*PollReply) Kind() Kind { return MsgPollReply }
