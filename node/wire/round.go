package wire

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// Flags of a purge round's request or reply.
const (
	roundConfirmation byte = 1 << iota // a confirmation rather than a report
	roundSurvey                        // with Seen; confirmations only
	roundKnown        = roundConfirmation | roundSurvey
)

func appendRound(dst []byte, w *step.RoundMessage, answer bool) []byte {
	if c := w.Confirmation; c != nil {
		dst = binary.AppendUvarint(append(dst, roundConfirmation|bitIf(w.Survey, roundSurvey)), c.Ask)
		if answer {
			dst = appendRoundState(dst, c.Boot, c.Epoch, c.Generation)
			dst = appendVector(dst, c.Seen)
		}
		return dst
	}
	r := w.Report
	dst = binary.AppendUvarint(append(dst, 0), r.Ask)
	if answer {
		dst = appendRoundState(dst, r.Boot, r.Epoch, r.Generation)
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Hints), r.Marks)
		dst = binary.AppendVarint(appendVector(dst, r.Cut), r.WallMS)
	}
	return dst
}

func appendRoundState(dst []byte, boot, epoch, generation uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(dst, boot), epoch), generation)
}

func readRound(d *decoder, answer bool) *step.RoundMessage {
	f := d.flags(roundKnown)
	if f&roundConfirmation != 0 {
		c := &antientropy.Confirmation{Ask: d.uvarint()}
		if answer {
			c.Boot = d.uvarint()
			c.Epoch = d.uvarint()
			c.Generation = d.uvarint()
			c.Seen = readVector(d, MaxActors)
		}
		return &step.RoundMessage{Confirmation: c, Survey: f&roundSurvey != 0}
	}
	if f != 0 { // a report has no survey
		d.fail()
	}
	r := &antientropy.Report{Ask: d.uvarint()}
	if answer {
		r.Boot = d.uvarint()
		r.Epoch = d.uvarint()
		r.Generation = d.uvarint()
		r.Hints, r.Marks = d.uvarint(), d.uvarint()
		r.Cut = readVector(d, MaxActors)
		r.WallMS = d.varint()
	}
	return &step.RoundMessage{Report: r}
}
