package wire

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/node/step"
)

func (sp *splitter) appendReplay(dst []byte, m *step.Replay) []byte {
	dst = appendHistoryPosition(dst, m.After)
	dst = binary.BigEndian.AppendUint64(dst, m.Sum)
	return sp.appendRows(dst, m.Keys, false)
}

func readReplay(d *decoder, h step.Header) *step.Replay {
	return &step.Replay{Header: h, After: readHistoryPosition(d), Sum: d.u64(), Keys: readRows(d, 0)}
}

func (sp *splitter) appendReplayReply(dst []byte, m *step.ReplayReply) []byte {
	dst = append(dst, byte(m.Reason), bitIf(m.Behind, 1))
	dst = appendHistoryPosition(dst, m.Next)
	dst = binary.AppendUvarint(dst, m.End)
	return sp.appendRows(dst, m.Rows, true)
}

func readReplayReply(d *decoder, h step.Header) *step.ReplayReply {
	return &step.ReplayReply{
		Header: h,
		Reason: readReason(d),
		Behind: d.flags(1) != 0,
		Next:   readHistoryPosition(d),
		End:    d.uvarint(),
		Rows:   readRows(d, rowObject),
	}
}

func appendHistoryPosition(dst []byte, at step.HistoryPosition) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, at.Run), at.Stamp)
}

func readHistoryPosition(d *decoder) step.HistoryPosition {
	return step.HistoryPosition{Run: d.uvarint(), Stamp: d.uvarint()}
}
