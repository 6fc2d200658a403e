package access

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

var ruleTexts = map[string]string{ // to their canonical form, or to "" if they are refused
	"read,write:invoices/2026/": "read,write:invoices/2026/",
	"write,read,read:b":         "read,write:b",
	"read:b/":                   "read:b",
	"read:b//":                  "read:b//",
	"list:*/a:b,c":              "list:*/a:b,c",
	"read:b/%00 é%2A":           "read:b/%00%20%C3%A9%2A",
	"admin:*":                   "admin",
	"admin:b":                   "admin:b",
	"metrics":                   "metrics",
	"read,metrics:*":            "read,metrics:*",

	"": "", "read": "", "read:": "", "admin:": "", ":b": "", "read,:b": "", "Read:b": "", "read:/p": "", "metrics:b": "", "admin:b/p": "",
	"read:b/p*": "", "read:b/%": "", "read:b/%4": "", "read:b/%zz": "", "read:b/%+1": "", "read:b/%ff": "",
}

func TestParseRule(t *testing.T) {
	for text, want := range ruleTexts {
		if r, err := ParseRule(text); (err != nil) != (want == "") || err == nil && r.String() != want {
			t.Errorf("%q: %v, %v; want %q", text, r, err, want)
		}
	}
}

// The ring state accepts only canonical JSON, and its size is bounded by the length of the text.
func FuzzParseRule(f *testing.F) {
	for text := range ruleTexts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := ParseRule(text)
		if err != nil {
			return
		}
		if again, err := ParseRule(r.String()); err != nil || again != r {
			t.Fatalf("%q became %v, then %v: %v", text, r, again, err)
		}
		r.Bucket = "b"
		if b, err := json.Marshal(r); err != nil || len(b) != len(r.String())+2 {
			t.Fatalf("%q is %s in JSON: %v", text, b, err)
		}
	})
}

func TestAllow(t *testing.T) {
	rules := Rules{{Read | Write, "a", "in/"}, {List, AnyBucket, "pub/"}, {Admin, "mine", ""}}
	for _, c := range []struct {
		verb        Verb
		bucket, key string
		want        bool
	}{
		{Read, "a", "in/", true},
		{Write, "a", "in/k", true},
		{Read, "a", "in", false},
		{Read, "a", "x/in/", false},
		{Read, "ab", "in/k", false},
		{List, "a", "in/", false},
		{List, "z", "pub/x", true},
		{List, "z", "", false},
		{List, AnyBucket, "", false},
		{Write, "mine", "k", true},
		{Admin, "mine", "", true},
		{Admin, "a", "", false},
		{Admin, AnyBucket, "", false},
		{Metrics, AnyBucket, "", false},
	} {
		if rules.Allow(c.verb, c.bucket, []byte(c.key)) != c.want ||
			Rules(nil).Allow(c.verb, c.bucket, []byte(c.key)) || !Everything.Allow(c.verb, c.bucket, []byte(c.key)) {
			t.Errorf("case %+v: the rules must answer %v, empty rules must deny, and Everything must allow", c, c.want)
		}
	}
}

func TestSecrets(t *testing.T) {
	secret := protocol.NewSecret([32]byte{255, 254})
	if !protocol.WellFormedSecret(secret) || HashOf(secret) == HashOf(secret+"x") || HashOf(secret) == HashOf(secret[:len(secret)-1]) {
		t.Errorf("secret %s must be well formed, and its hash must change when a character is added or removed", secret)
	}
	for _, bad := range []string{"", secret + "A", secret[1:] + "A", secret[:20] + "\r\n" + secret[22:], "qrt_" + strings.Repeat("=", 43)} {
		if protocol.WellFormedSecret(bad) {
			t.Errorf("%q is accepted", bad)
		}
	}
}

// However greedy a client is, it gets its rate plus one burst.
func TestMeterKeepsTheRate(t *testing.T) {
	for _, size := range []int64{1, 7, 5000} {
		var m Meter
		used := int64(0)
		for now := time.Duration(0); now < 100*time.Second; now += time.Millisecond {
			for m.Wait(now, time.Second) == 0 {
				m.Charge(now, size, 1000)
				used += size
			}
		}
		if used < 100_000 || used > 101_000+size {
			t.Errorf("in parts of %d: %d", size, used)
		}
	}
	var m Meter
	for range 3 {
		m.Charge(0, 1<<62, 1)
	}
	if w := m.Wait(0, time.Second); w <= 0 || w > maxDebt {
		t.Errorf("a huge charge: wait %v", w)
	}
}
