package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

// A frames connection opens with two prefaces: the client's Hello and the node's Welcome. Both have this layout:
//
//	magic(4) layout version(1) code(1) length(2) body(length) CRC-32C(4)
//
// The CRC covers everything before it. The layout never changes, but fields may be appended to a body; readers
// ignore those that they do not know.
const (
	prefaceMagic = "\xf1qrc\x01" // with the layout version; no text protocol starts with this byte
	prefaceHead  = 8
	helloCode    = 1 // a Welcome's code is its Refusal

	maxPrefaceBody   = 2048
	maxPrefaceName   = 255
	maxPrefaceReason = 512
	reservedSize     = 16 // bytes in each body that are sent as zeros and ignored
)

// HelloTimeout limits the time from connecting to the Welcome.
const HelloTimeout = 3 * time.Second

// ErrNotFrames means that the other side sent something that is not a preface.
var ErrNotFrames = errors.New("not a quorate frames port")

// Hello is the first thing that a client sends.
type Hello struct {
	MinVersion, MaxVersion uint16   // the message versions that the client speaks
	Cluster                [16]byte // the one that the client expects; zero accepts any
	Name                   string   // for the node's log; it is cut to 255 bytes
	Bearer                 string   // the secret of a token; optional, and only over TLS
}

// Welcome is the node's answer to a Hello.
type Welcome struct {
	Refusal     Refusal
	Reason      string // for the refusal; it is cut to 512 bytes
	Version     uint16 // of the messages
	Cluster     [16]byte
	Store       [16]byte
	Node        string
	MaxInFlight uint32 // requests on this connection
	MaxValue    uint32 // bytes
}

// Refusal is the reason why a node rejects a connection.
type Refusal byte

// The refusals, with the numbers that are sent.
const (
	NotRefused     Refusal = 0
	RefusedVersion Refusal = 1 // there is no common version
	RefusedCluster Refusal = 2 // the client expects another cluster
	RefusedToken   Refusal = 3 // the credentials are missing or not valid
	RefusedBusy    Refusal = 4 // a limit of connections is reached
	RefusedDrain   Refusal = 5 // the node is shutting down
)

// RefusedError means that either side has rejected the handshake.
type RefusedError struct {
	Code   Refusal
	Reason string // for people
	Node   string // empty if unknown
}

func (e *RefusedError) Error() string { return "frames refused: " + e.Reason }

// Encode returns the hello as a preface.
func (h *Hello) Encode() []byte {
	body := binary.BigEndian.AppendUint16(nil, h.MinVersion)
	body = binary.BigEndian.AppendUint16(body, h.MaxVersion)
	body = append(body, h.Cluster[:]...)
	body = append(body, zeros[:reservedSize]...)
	body = appendName(body, h.Name)
	if h.Bearer != "" {
		body = appendName(body, h.Bearer)
	}
	return preface(helloCode, body)
}

// ReadHello reads exactly one Hello from r. Its error wraps ErrNotFrames or is r's.
func ReadHello(r io.Reader) (Hello, error) {
	code, d, err := readPreface(r)
	if err != nil {
		return Hello{}, err
	}
	if code != helloCode {
		return Hello{}, fmt.Errorf("%w: preface %d", ErrNotFrames, code)
	}
	h := Hello{MinVersion: d.u16(), MaxVersion: d.u16(), Cluster: [16]byte(d.fixed(16))}
	d.take(reservedSize)
	h.Name = d.name()
	if len(d.rest) > 0 {
		h.Bearer = d.name()
	}
	return h, d.prefaceError()
}

// Encode returns the welcome as a preface.
func (w *Welcome) Encode() []byte {
	body := binary.BigEndian.AppendUint16(nil, w.Version)
	body = append(body, 0) // flags, of which there are none
	body = append(body, w.Cluster[:]...)
	body = append(body, w.Store[:]...)
	body = append(body, zeros[:reservedSize]...)
	body = binary.BigEndian.AppendUint32(body, w.MaxInFlight)
	body = binary.BigEndian.AppendUint32(body, w.MaxValue)
	body = appendName(body, w.Node)
	reason := w.Reason[:min(len(w.Reason), maxPrefaceReason)]
	body = binary.BigEndian.AppendUint16(body, uint16(len(reason)))
	body = append(body, reason...)
	return preface(byte(w.Refusal), body)
}

// ReadWelcome reads exactly one Welcome from r. Its error wraps ErrNotFrames or is r's; a refusal is no error.
func ReadWelcome(r io.Reader) (Welcome, error) {
	code, d, err := readPreface(r)
	if err != nil {
		return Welcome{}, err
	}
	w := Welcome{Refusal: Refusal(code), Version: d.u16()}
	d.u8() // flags
	w.Cluster = [16]byte(d.fixed(16))
	w.Store = [16]byte(d.fixed(16))
	d.take(reservedSize)
	w.MaxInFlight = d.u32()
	w.MaxValue = d.u32()
	w.Node = d.name()
	w.Reason = string(d.take(int(d.u16())))
	d.require(len(w.Reason) <= maxPrefaceReason)
	return w, d.prefaceError()
}

func preface(code byte, body []byte) []byte {
	b := append([]byte(prefaceMagic), code)
	b = binary.BigEndian.AppendUint16(b, uint16(len(body)))
	b = append(b, body...)
	return binary.BigEndian.AppendUint32(b, Checksum(b))
}

// readPreface returns a preface's code and a decoder of its body.
func readPreface(r io.Reader) (code byte, body decoder, err error) {
	b := make([]byte, prefaceHead, 256)
	if _, err := io.ReadFull(r, b); err != nil {
		return 0, body, err
	}
	length := int(binary.BigEndian.Uint16(b[prefaceHead-2:]))
	if string(b[:len(prefaceMagic)]) != prefaceMagic || length > maxPrefaceBody {
		return 0, body, ErrNotFrames
	}
	b = append(b, make([]byte, length+4)...)
	if _, err := io.ReadFull(r, b[prefaceHead:]); err != nil {
		return 0, body, err
	}
	end := prefaceHead + length
	if Checksum(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return 0, body, fmt.Errorf("%w: preface checksum mismatch", ErrNotFrames)
	}
	return b[len(prefaceMagic)], decoder{rest: b[prefaceHead:end]}, nil
}

func appendName(dst []byte, name string) []byte {
	name = name[:min(len(name), maxPrefaceName)]
	dst = append(dst, byte(len(name)))
	return append(dst, name...)
}

func (d *decoder) name() string { return string(d.take(int(d.u8()))) }

func (d *decoder) prefaceError() error {
	if d.bad {
		return fmt.Errorf("%w: preface too short", ErrNotFrames)
	}
	return nil
}
