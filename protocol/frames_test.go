package protocol

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// goldenRequests are requests with each member given, and with none.
func goldenRequests() []Request {
	return []Request{
		{Op: OpGet, Bucket: "default", Key: []byte("key")},
		{
			Op:          OpHead,
			Bucket:      "b",
			Key:         []byte("k"),
			R:           2,
			AfterToken:  "after",
			IfNoneMatch: `"00"`,
			Sloppy:      No,
			Newest:      true,
			RingVersion: 300,
		},
		{
			Op:             OpPut,
			Bucket:         "default",
			Key:            []byte("key"),
			Value:          []byte("value"),
			ContentType:    "text/plain",
			ContextToken:   "token",
			Consistency:    "all",
			W:              2,
			PW:             1,
			Sloppy:         Yes,
			TTL:            time.Hour,
			Timeout:        250 * time.Millisecond,
			OwnerOnly:      true,
			IfMatch:        "*",
			IdempotencyKey: "1-a",
			RingVersion:    1,
		},
		{Op: OpDelete, Bucket: "default", Key: []byte{0, 255}, ContextToken: "token"},
		{Op: OpRing, IfNoneMatch: `"7"`},
		{Op: OpIncrement, Bucket: "counters", Key: []byte("k"), Delta: -3, RingVersion: 1, IdempotencyKey: "1-a"},
		{Op: OpIncrement, Bucket: "counters", Key: []byte("k")},
	}
}

func goldenReplies() []Reply {
	return []Reply{
		{Status: 204, Outcome: Applied, HasETag: true, ETag: 0xdeadbeef, Context: "token", Receipt: Receipt{3, 2, 2, 2, 0, 2, 2, 0},
			RingVersion: 300, HasPlace: true, Epoch: 4, Partition: 129, ServedBy: "n1", RequestID: [16]byte{7}},
		{
			Status:      200,
			HasETag:     true,
			Context:     "token",
			Receipt:     Receipt{N: 3},
			RingVersion: 1,
			ServedBy:    "n1",
			Siblings:    2,
			ContentType: "text/plain",
			Size:        5,
			Value:       []byte("value"),
		},
		{
			Status:   300,
			HasETag:  true,
			ETag:     1,
			Siblings: 2,
			Values:   []Sibling{{1, 2, 3, "text/plain", []byte("a")}, {Actor: 4, Counter: 500, HLC: 6}},
		},
		{
			Status:     503,
			Outcome:    NotApplied,
			Retryable:  true,
			Code:       "quorum_unavailable",
			Detail:     "need 2, got 1",
			RetryAfter: time.Second,
			Quorum:     true,
			Receipt:    Receipt{N: 3, Need: 2, Acks: 1},
			Failed:     []Failure{{"n2", "unreachable"}, {"n3", "timeout"}},
			Owners:     []string{"n1", "n2"},
			ServedBy:   "n1",
		},
		{Status: 500, Outcome: Unknown, Code: "internal"},
		{
			Status: 200,
			Strong: StrongReply{
				Version: Version{Incarnation: 1, Epoch: 300, Index: 70_000},
				Level:   LevelStale,
				Stale:   true,
				Applied: 70_001,
			},
			Size:  1,
			Value: []byte("v"),
		},
		{Status: 200, Outcome: Applied, Strong: StrongReply{Again: true, Counted: true, Count: -3}},
		{Status: 404, Code: "key_not_found", Strong: StrongReply{Level: LevelQuorum}},
		{Status: 200, Strong: StrongReply{Level: LevelLeader, Hot: true}},
		{Status: 200, Receipt: Receipt{N: 3, Need: 1, Acks: 1, Owners: 1, AgeMS: 300}},
	}
}

var rewrite = flag.Bool("rewrite", false, "write the golden files again")

// A change of these bytes breaks clients, and needs a new FramesVersion.
func TestGoldenClientBytes(t *testing.T) {
	var out bytes.Buffer
	for _, q := range goldenRequests() {
		b := AppendRequest(nil, &q)
		fmt.Fprintf(&out, "%s %s\n", q.Op, hex.EncodeToString(b))
		var got Request
		if err := DecodeRequest(b, &got, nil); err != nil || !reflect.DeepEqual(got, q) {
			t.Errorf("%+v\ncame back as %+v (%v)", q, got, err)
		}
		if len(b) > RequestSize(&q) {
			t.Errorf("%d bytes, %d were announced", len(b), RequestSize(&q))
		}
	}
	for _, r := range goldenReplies() {
		b := AppendReply(nil, &r)
		fmt.Fprintf(&out, "%d %s\n", r.Status, hex.EncodeToString(b))
		var got Reply
		if err := DecodeReply(b, &got); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%+v\ncame back as %+v (%v)", r, got, err)
		}
		if len(b) > ReplySize(&r) {
			t.Errorf("%d bytes, %d were announced", len(b), ReplySize(&r))
		}
		r.ContextBuffer, r.Context = []byte(r.Context), ""
		if again := AppendReply(nil, &r); !bytes.Equal(again, b) {
			t.Errorf("a context from a buffer is encoded as %x, from a string as %x", again, b)
		}
	}
	path := filepath.Join("testdata", "frames.hex")
	if *rewrite {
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

func TestClientRequestBounds(t *testing.T) {
	for name, q := range map[string]Request{
		"bucket":  {Op: OpGet, Bucket: strings.Repeat("b", 256)},
		"key":     {Op: OpGet, Key: make([]byte, maxEncodedKey+1)},
		"value":   {Op: OpPut, Value: make([]byte, MaxEncodedRequest+1)},
		"context": {Op: OpPut, ContextToken: strings.Repeat("c", maxEncodedText+1)},
		"count":   {Op: OpPut, W: All},
		"ttl":     {Op: OpPut, TTL: -1},
		"timeout": {Op: OpPut, Timeout: -1},
	} {
		if err := CheckEncodable(&q); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: got %v, want ErrTooLarge", name, err)
		}
	}
	most := Request{
		Op:     OpPut,
		Bucket: strings.Repeat("b", 255),
		Key:    make([]byte, maxEncodedKey),
		Value:  make([]byte, MaxValue),
		W:      1<<31 - 1,
	}
	for _, text := range most.texts() {
		*text = strings.Repeat("t", maxEncodedText)
	}
	b := AppendRequest(nil, &most)
	var got Request
	if err := CheckEncodable(&most); err != nil || len(b) > MaxEncodedRequest || DecodeRequest(b, &got, nil) != nil {
		t.Errorf("the largest request takes %d bytes, %v; want at most %d, and that it decodes", len(b), err, MaxEncodedRequest)
	}
}

func FuzzDecodeClientRequest(f *testing.F) {
	for _, q := range goldenRequests() {
		f.Add(AppendRequest(nil, &q))
	}
	f.Add([]byte{1, 0, 0, 255, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, b []byte) {
		var q, cached Request
		if DecodeRequest(b, &q, nil) != nil {
			return
		}
		if again := AppendRequest(nil, &q); !bytes.Equal(again, b) {
			t.Fatalf("%x decodes to %+v, which is %x", b, q, again)
		}
		cache := TextCache{last: "before"}
		for range 2 {
			if err := DecodeRequest(b, &cached, &cache); err != nil || !reflect.DeepEqual(cached, q) {
				t.Fatalf("with a cache: %+v, without: %+v (%v)", cached, q, err)
			}
		}
	})
}

func FuzzDecodeClientReply(f *testing.F) {
	for _, r := range goldenReplies() {
		f.Add(AppendReply(nil, &r))
	}
	f.Add(bytes.Repeat([]byte{0xff}, 60))
	f.Fuzz(func(t *testing.T, b []byte) {
		var r Reply
		if DecodeReply(b, &r) != nil {
			return
		}
		if again := AppendReply(nil, &r); !bytes.Equal(again, b) {
			t.Fatalf("%x decodes to %+v, which is %x", b, r, again)
		}
	})
}

// What a PUT and a GET cost in allocations on either side.
func TestClientAllocations(t *testing.T) {
	put := Request{
		Op:          OpPut,
		Bucket:      "default",
		Key:         []byte("user:0000012345"),
		Value:       make([]byte, 80),
		ContentType: "application/octet-stream",
		Timeout:     time.Second,
	}
	get := Reply{
		Status:      200,
		HasETag:     true,
		ETag:        5,
		Context:     strings.Repeat("c", 80),
		Receipt:     Receipt{N: 3, Need: 2, Acks: 2, Owners: 2},
		RingVersion: 9,
		HasPlace:    true,
		Epoch:       3,
		Partition:   4,
		ServedBy:    "n1",
		ContentType: "application/octet-stream",
		Size:        80,
		Value:       make([]byte, 80),
	}
	request, reply := AppendRequest(nil, &put), AppendReply(nil, &get)
	var cache TextCache
	var q Request
	var r Reply
	for name, c := range map[string]struct {
		want float64
		run  func()
	}{
		"encode a request":            {0, func() { request = AppendRequest(request[:0], &put) }},
		"encode a reply":              {0, func() { reply = AppendReply(reply[:0], &get) }},
		"decode a request":            {1, func() { _ = DecodeRequest(request, &q, nil) }},
		"decode a request with cache": {0, func() { _ = DecodeRequest(request, &q, &cache) }},
		"decode a reply":              {1, func() { _ = DecodeReply(reply, &r) }},
	} {
		if got := testing.AllocsPerRun(100, c.run); got != c.want {
			t.Errorf("%s: %v allocations, %v are needed", name, got, c.want)
		}
	}
}

func BenchmarkClient(b *testing.B) {
	put := goldenRequests()[2]
	get := goldenReplies()[1]
	request, reply := AppendRequest(nil, &put), AppendReply(nil, &get)
	var cache TextCache
	var q Request
	var r Reply
	for name, run := range map[string]func(){
		"encode_request": func() { request = AppendRequest(request[:0], &put) },
		"decode_request": func() { _ = DecodeRequest(request, &q, &cache) },
		"encode_reply":   func() { reply = AppendReply(reply[:0], &get) },
		"decode_reply":   func() { _ = DecodeReply(reply, &r) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
		})
	}
}

func TestAnIncrementWithStripes(t *testing.T) {
	want := Request{Op: OpIncrement, Bucket: "b", Key: []byte("k"), Delta: 1, Stripes: 8}
	b := AppendRequest(nil, &want)
	var got Request
	if err := DecodeRequest(b, &got, nil); err != nil || !reflect.DeepEqual(got, want) || b[0] != 134 {
		t.Errorf("%x decodes as %+v (%v)", b, got, err)
	}
}

func TestReplyPartsShareLargeValues(t *testing.T) {
	value := make([]byte, minSharedValue)
	for _, r := range []*Reply{{Value: value}, {Values: []Sibling{{Value: value}, {}}}} {
		parts := ReplyParts(r)
		if !bytes.Equal(bytes.Join(parts, nil), AppendReply(nil, r)) {
			t.Fatal("the parts differ from the whole")
		}
		if slices.ContainsFunc(parts, func(p []byte) bool { return len(p) == 0 }) {
			t.Fatal("a part is empty")
		}
		if !slices.ContainsFunc(parts, func(p []byte) bool { return &p[0] == &value[0] }) {
			t.Error("the value was copied")
		}
	}
}

// Whatever is accepted as a preface keeps its fields when it is sent again.
func FuzzPreface(f *testing.F) {
	hello := Hello{MinVersion: 1, MaxVersion: 3, Cluster: [16]byte{9}, Name: "someone", Bearer: "secret"}
	welcome := Welcome{Refusal: RefusedBusy, Reason: "why", Version: 3, Store: [16]byte{1}, Node: "n1", MaxInFlight: 7, MaxValue: 8}
	if got, err := ReadHello(bytes.NewReader(hello.Encode())); got != hello {
		f.Errorf("%+v came back as %+v (%v)", hello, got, err)
	}
	if got, err := ReadWelcome(bytes.NewReader(welcome.Encode())); got != welcome {
		f.Errorf("%+v came back as %+v (%v)", welcome, got, err)
	}
	f.Add(hello.Encode())
	f.Add(welcome.Encode())
	f.Add(preface(helloCode, []byte{0}))
	f.Add([]byte(prefaceMagic + "\x01\x08\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := ReadHello(bytes.NewReader(b)); err == nil {
			if again, err := ReadHello(bytes.NewReader(h.Encode())); again != h {
				t.Errorf("%+v came back as %+v (%v)", h, again, err)
			}
		}
		if w, err := ReadWelcome(bytes.NewReader(b)); err == nil {
			if again, err := ReadWelcome(bytes.NewReader(w.Encode())); again != w {
				t.Errorf("%+v came back as %+v (%v)", w, again, err)
			}
		}
	})
}
