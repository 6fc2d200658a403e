package protocol

import (
	"encoding/base64"
	"strings"
)

// secretPrefix lets people and scanners recognise a leaked secret.
const secretPrefix = "qrt_"

// SecretLength is the length of every token's secret: the prefix and 256 bits in base64.
const SecretLength = len(secretPrefix) + 43

// NewSecret returns the secret made of the given random bits.
func NewSecret(random [32]byte) string {
	return secretPrefix + base64.RawURLEncoding.EncodeToString(random[:])
}

// WellFormedSecret reports whether text has the form of a secret, which makes it safe in a header.
func WellFormedSecret(text string) bool {
	if len(text) != SecretLength || !strings.HasPrefix(text, secretPrefix) {
		return false
	}
	var random [32]byte
	n, err := base64.RawURLEncoding.Decode(random[:], []byte(text[len(secretPrefix):]))
	return err == nil && n == len(random)
}
