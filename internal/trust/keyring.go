package trust

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

const (
	// KeyBytes is the length of a gossip key.
	KeyBytes = 32
	// MaxKeys limits a Keyring, because a forged packet is tried with each key.
	MaxKeys = 8

	// sealedMark is the first byte of a sealed packet. memberlist has no message of this type.
	sealedMark = 0xe5
	saltBytes  = 16
	tagBytes   = 16
	// sealOverhead is how many bytes Seal adds.
	sealOverhead = 1 + saltBytes + tagBytes
)

// Keyring holds the keys of gossip packets. The first key seals, and all of them open.
type Keyring [][KeyBytes]byte

// ParseKeyring parses gossip.keys: one key of 32 bytes on each line, in base64.
func ParseKeyring(text []byte) (k Keyring, err error) {
	for i, line := range strings.Fields(string(text)) {
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != KeyBytes {
			return nil, fmt.Errorf("key %d is not %d bytes in base64", i+1, KeyBytes)
		}
		k = append(k, [KeyBytes]byte(key))
	}
	if len(k) == 0 || len(k) > MaxKeys {
		return nil, fmt.Errorf("%d keys, want 1 to %d", len(k), MaxKeys)
	}
	return k, nil
}

// NewKeyring returns a keyring with one random key.
func NewKeyring() Keyring {
	k := make(Keyring, 1)
	rand.Read(k[0][:])
	return k
}

// Text returns the content of gossip.keys.
func (k Keyring) Text() (b []byte) {
	for _, key := range k {
		b = append(base64.StdEncoding.AppendEncode(b, key[:]), '\n')
	}
	return b
}

// Fingerprints returns a short name for each key, which does not reveal it.
func (k Keyring) Fingerprints() (names []string) {
	for _, key := range k {
		names = append(names, fingerprint(key[:]))
	}
	return names
}

// Seal encrypts and authenticates a packet: sealedMark, a random salt, then AES-256-GCM under a key derived
// from the salt. With one key for all packets, random nonces would be safe for only 2^32 of them, which a
// large cluster sends in weeks.
func (k Keyring) Seal(packet []byte) []byte {
	out := make([]byte, 1+saltBytes, sealOverhead+len(packet))
	out[0] = sealedMark
	rand.Read(out[1:])
	return packetCipher(k[0], out[1:]).Seal(out, zeroNonce[:], packet, nil)
}

// ErrNotSealed is returned for a packet that none of the keys has sealed.
var ErrNotSealed = errors.New("the packet was not sealed with a known gossip key")

// Open is the inverse of Seal.
func (k Keyring) Open(sealed []byte) ([]byte, error) {
	if len(sealed) < sealOverhead || sealed[0] != sealedMark {
		return nil, ErrNotSealed
	}
	for _, key := range k {
		if packet, err := packetCipher(key, sealed[1:1+saltBytes]).Open(nil, zeroNonce[:], sealed[1+saltBytes:], nil); err == nil {
			return packet, nil
		}
	}
	return nil, ErrNotSealed
}

// zeroNonce is safe because each derived key seals one packet.
var zeroNonce [12]byte

func packetCipher(key [KeyBytes]byte, salt []byte) cipher.AEAD {
	// None of these fails with the fixed sizes given here.
	derived, _ := hkdf.Expand(sha256.New, key[:], "quorate gossip packet "+string(salt), KeyBytes)
	block, _ := aes.NewCipher(derived)
	aead, _ := cipher.NewGCM(block)
	return aead
}
