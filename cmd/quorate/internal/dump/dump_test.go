package dump

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"github.com/quoratedb/quorate/protocol"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// fixture returns a file that a real server wrote (testdata/make.sh).
func fixture(t testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err == nil && strings.HasSuffix(name, ".gz") {
		var z *gzip.Reader
		z, err = gzip.NewReader(bytes.NewReader(data))
		if err == nil {
			data, err = io.ReadAll(z)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func readAll(r io.Reader, file *os.File) (all []Record, err error) {
	err = Read(r, file, func(rec Record) error {
		all = append(all, rec)
		return nil
	})
	return all, err
}

func fromPipe(data []byte) ([]Record, error) { return readAll(bytes.NewReader(data), nil) }

func fromFile(t *testing.T, data []byte) ([]Record, error) {
	name := filepath.Join(t.TempDir(), "dump")
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	return readAll(f, f)
}

// expect compares records with values, or reasons in parentheses, by "bucket/key". It returns the first
// value of each key.
func expect(t *testing.T, records []Record, want map[string]string) map[string]Value {
	t.Helper()
	got, values := map[string]string{}, map[string]Value{}
	for _, r := range records {
		name := strings.TrimPrefix(r.Bucket+"/"+r.Key, "default/")
		got[name] = "(" + r.Unsupported + ")"
		if r.Unsupported == "" {
			got[name], values[name] = string(r.Values[0].Data), r.Values[0]
		}
	}
	if !maps.Equal(got, want) || len(records) != len(want) {
		t.Errorf("got %d records\n%q\nwant\n%q", len(records), got, want)
	}
	return values
}

var rdbFixtures = []string{"redis-7.0.rdb", "redis-8.8.rdb", "valkey-9.1.rdb"}

func TestRDBOfRealServers(t *testing.T) {
	for _, name := range rdbFixtures {
		t.Run(name, func(t *testing.T) {
			want := map[string]string{
				"text":        "hello",
				"empty":       "",
				"bin\xff\x00": "\x00\xfe\n",
				"lzf":         strings.Repeat("abc", 100),
				"int8":        "-7",
				"int16":       "-30000",
				"int32":       "2000000000",
				"int64":       "-9223372036854775808",
				"padded":      "007",
				"42":          "integer key",
				"later":       "soon",
				"expired":     "gone",
				"db3/text":    "three",
			}
			for kind, keys := range map[string]string{
				"list":       "list",
				"set":        "set:ints set:small set:large",
				"sorted set": "zset:small zset:large",
				"hash":       "hash:small hash:large hash:small:ttl hash:large:ttl",
				"stream":     "stream",
			} {
				for key := range strings.FieldsSeq(keys) {
					want[key] = "(Redis " + kind + ")"
				}
			}
			if name == "redis-8.8.rdb" {
				want["array"], want["vectors"] = "(Redis array)", "(Redis module value)"
			}
			records, err := fromPipe(fixture(t, name))
			if err != nil {
				t.Fatal(err)
			}
			for key, v := range expect(t, records, want) {
				if (v.ExpiresMS != 0) != (key == "later" || key == "expired") || key == "later" && v.ExpiresMS != 4102444800123 {
					t.Errorf("%q expires at %d", key, v.ExpiresMS)
				}
			}
		})
	}
}

func exportOf(t testing.TB, records []Record) []byte {
	var out bytes.Buffer
	w := NewWriter(&out)
	for _, r := range records {
		if err := w.Write(r); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

var sample = []Record{
	{Bucket: "b", Properties: &Properties{Mode: "eventual", Conflict: "lww", Sloppy: new(false), TTLMS: 5}},
	{Bucket: "b", Key: "<é>\n", Values: []Value{{[]byte{0, 0xff}, "image/png", 17}}, ETag: `"e"`, Context: "c"},
	{Bucket: "b", Key: "\xff", Values: []Value{{Data: []byte{}}}},
	{Bucket: "b", Key: "s", Values: []Value{{Data: []byte("new")}, {[]byte{}, "text/plain", 9}}},
	{Bucket: "b", Key: "n", Counter: &Counter{Value: -1 << 63, Stripes: 8}},
}

func TestExportRoundTrip(t *testing.T) {
	text := exportOf(t, sample)
	got, err := fromPipe(append(text, text...))
	if want := append(sample[:len(sample):len(sample)], sample...); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%v: got %+v from\n%s", err, got, text)
	}
}

// Version 1 must stay readable for good.
func TestExportFormat(t *testing.T) {
	const want = `{"quorate_export":1}
{"bucket":"b","properties":{"mode":"eventual","conflict":"lww","sloppy":false,"ttl_ms":5}}
{"bucket":"b","key":"<é>\n","value":"AP8=","content_type":"image/png","expires_ms":17,"etag":"\"e\"","context":"c"}
{"bucket":"b","key64":"_w","value":""}
{"bucket":"b","key":"s","values":[{"value":"bmV3"},{"value":"","content_type":"text/plain","expires_ms":9}]}
{"bucket":"b","key":"n","counter":"-9223372036854775808","stripes":8}
{"end":true,"keys":4,"sha256":"`
	if got := string(exportOf(t, sample)); !strings.HasPrefix(got, want) {
		t.Fatalf("got the export\n%s\nwant it to begin with\n%s", got, want)
	}
}

func TestEveryTruncationIsNoticed(t *testing.T) {
	files := [][]byte{bytes.TrimSpace(exportOf(t, sample)), bytes.TrimSpace(fixture(t, "consul-1.7.json"))}
	for _, name := range rdbFixtures {
		files = append(files, fixture(t, name))
	}
	for i, data := range files {
		for n := range data {
			if _, err := fromPipe(data[:n]); err == nil {
				t.Fatalf("file %d passes with %d of its %d bytes", i, n, len(data))
			}
		}
	}
}

func TestEveryChangedByteIsNoticed(t *testing.T) {
	for i, data := range [][]byte{bytes.TrimSpace(exportOf(t, sample)), fixture(t, "redis-8.8.rdb"), fixture(t, "valkey-9.1.rdb")} {
		for n := range data {
			data[n] ^= 1
			if _, err := fromPipe(data); err == nil {
				t.Fatalf("file %d passes with byte %d changed", i, n)
			}
			data[n] ^= 1
		}
	}
}

// rdbOf returns a file whose checksum is turned off.
func rdbOf(header, entries string) string {
	return header + entries + "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
}

func rdbString(s string) string {
	return string(binary.BigEndian.AppendUint32([]byte{0x80}, uint32(len(s)))) + s
}

func TestLimits(t *testing.T) {
	pair := func(key string, size int) string {
		return "\x00" + rdbString(key) + rdbString(strings.Repeat("v", size))
	}
	longest := strings.Repeat("k", protocol.MaxKey)
	records, err := fromPipe([]byte(rdbOf("REDIS0011", pair("", 1)+pair(longest+"k", 1)+pair(strings.Repeat("k", 1<<17), 1)+
		pair("large", protocol.MaxValue+1)+pair(longest, protocol.MaxValue))))
	var got []string
	for _, r := range records {
		got = append(got, fmt.Sprint(r.Unsupported, len(r.Values)))
	}
	if want := "[empty key0 key_too_long0 key_too_long0 value_too_large0 1]"; err != nil || fmt.Sprint(got) != want {
		t.Fatalf("got %v, %v; want %s", got, err, want)
	}
}

func TestExpiryInSeconds(t *testing.T) {
	records, err := fromPipe([]byte("REDIS0002\xfd\x02\x00\x00\x00\x00\x01a\x01x\xfc\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01b\x01y\xff"))
	if v := expect(t, records, map[string]string{"a": "x", "b": "y"}); err != nil || v["a"].ExpiresMS != 2000 || v["b"].ExpiresMS != 1 {
		t.Fatalf("got %+v, %v; want a to expire at 2000 ms and b at 1 ms", v, err)
	}
}

func TestRefusals(t *testing.T) {
	export := string(exportOf(t, sample))
	lines := strings.SplitAfter(export, "\n")
	for input, want := range map[string]string{
		"":             "empty",
		"\x1f\x8b\x08": "decompress",
		rdbOf("REDIS0011", "") + "*2\r\n$6\r\nSELECT":       "append-only",
		rdbOf("REDIS0011", "") + strings.Repeat("0f", 20):   "",
		rdbOf("REDIS0099", "\x63\x01k"):                     "99 is unknown",
		rdbOf("REDIS0012", "\x16\x01k\x00"):                 "22 is unknown",
		rdbOf("VALKEY080", "\x18\x01k"):                     "24 is unknown",
		rdbOf("REDIS0011", "\x00\x01k\xc3\x02\x03\x20\x05"): "invalid encoding",
		string(fixture(t, "etcd-3.4.db.gz")):                "pipe",
		strings.Join(lines[1:len(lines)-2], ""):             "",
		strings.Replace(export, lines[2], "", 1):            "checksum",
		lines[0] + export:                                   "before the previous one has ended",
		`{"quorate_export":2,"new":true}`:                   "newer",
		`{"key":"k","value":"","ttl_ms":5}`:                 "ttl_ms",
		`{"key":"k"}`:                                       "exactly one",
		`{"key":"k","value":"","counter":"1"}`:              "exactly one",
		`{"key":"k","content_type":"text/plain"}`:           "value is missing",
		`{"key":"k","counter":"1.5"}`:                       "64 bits",
		`{"key":"k","key64":"aw","value":""}`:               "either key",
		"{\"key\":\"\xff\",\"value\":\"\"}":                 "UTF-8",
		`{"key":"k","value":""}{"key":"l","value":""}`:      "one object",
		`[{"key":"k","value":"","namespace":"n"}]`:          "namespace",
		`[] []`: "data follows",

		// Parts that must not pass for the whole.
		rdbOf("REDIS0014", "\xfa\x08aof-base\xc0\x01\x00\x01k\x01v"):            "with SAVE",
		rdbOf("VALKEY080", "\xfa\x08aof-base\x011"):                             "with SAVE",
		rdbOf("REDIS0009", "\xfa\x0caof-preamble\xc0\x01"):                      "with SAVE",
		rdbOf("REDIS0014", "\xfa\x08aof-base\xc0\x00"):                          "",
		"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n":                                     "with SAVE",
		"file appendonly.aof.2.base.rdb seq 2 type b\n":                         "with SAVE",
		`{"header":{},"kvs":[{"key":"aw==","value":""}],"more":true,"count":2}`: "header",    // etcdctl get --limit
		`[{"LockIndex":0,"Key":"k","Flags":0,"Value":null}]`:                    "LockIndex", // Consul's HTTP API
		`[{"key":"k","flags":0}]`:                                               "no value",
		`{"keys":[{"key":"k","value":""}],"cursor":"c"}`:                        "keys", // a page of a listing
	} {
		if _, err := fromPipe([]byte(input)); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.60q: got %v, want %q", input, err, want)
		}
	}
}

func TestAShardOfAClusterIsNamed(t *testing.T) {
	for _, name := range []string{"redis-8.8-shard.rdb", "valkey-9.1-shard.rdb"} {
		records, err := fromPipe(fixture(t, name))
		if err != nil || len(records) != 3 || !strings.Contains(records[2].Note, "every primary") {
			t.Errorf("%s: got %+v and %v, want two keys and a note", name, records, err)
		}
	}
}

func TestTheCallersErrorIsReturnedUnchanged(t *testing.T) {
	stop := errors.New("stop")
	if err := Read(bytes.NewReader(fixture(t, "redis-7.0.rdb")), nil, func(Record) error { return stop }); err != stop {
		t.Fatal(err)
	}
}

func TestEtcdSnapshot(t *testing.T) {
	data := fixture(t, "etcd-3.4.db.gz")
	if !bytes.Contains(data, []byte("secret")) {
		t.Fatal("the fixture should still hold a deleted value")
	}
	before := time.Now()
	records, err := fromFile(t, data)
	if err != nil {
		t.Fatal(err)
	}
	values := expect(t, records, map[string]string{"changed": "new", "again": "second", "empty": "", "leased": "held"})
	if began := values["leased"].ExpiresMS - 3600_000; began < before.UnixMilli() || began > time.Now().UnixMilli() ||
		values["again"].ExpiresMS != 0 {
		t.Errorf("got %+v; want leased to expire an hour after it was read, and again never to expire", values)
	}
	for _, damaged := range [][]byte{data[:len(data)-32], data[:24], bytes.Replace(data, []byte("second"), []byte("sekond"), -1)} {
		if records, err := fromFile(t, damaged); err == nil || len(records) > 0 {
			t.Errorf("a damaged snapshot gave %d records and %v", len(records), err)
		}
	}
}

func TestConsulExport(t *testing.T) {
	records, err := fromPipe(fixture(t, "consul-1.7.json"))
	values := expect(t, records, map[string]string{"app/name": "shop", "app/folder/": "", "app/flagged": "x"})
	if err != nil || values["app/flagged"].ContentType != "application/octet-stream; consul-flags=18446744073709551615" {
		t.Fatalf("got %+v, %v; want the flags of app/flagged in its content type", values, err)
	}
}

// FuzzRead checks that no input crashes a reader, and that whatever is read survives an export.
func FuzzRead(f *testing.F) {
	for _, name := range append(rdbFixtures, "consul-1.7.json") {
		f.Add(fixture(f, name))
	}
	f.Add(exportOf(f, sample))
	f.Fuzz(func(t *testing.T, data []byte) {
		records, _ := fromPipe(data)
		for _, r := range records {
			if r.Unsupported != "" || !r.IsKey() {
				continue
			}
			if again, err := fromPipe(exportOf(t, []Record{r})); err != nil || !reflect.DeepEqual(again, []Record{r}) {
				t.Fatalf("%+v became %+v, %v; want it unchanged by an export and a read", r, again, err)
			}
		}
	})
}

func FuzzParseMessage(f *testing.F) {
	f.Add([]byte("\x0a\x01k\x10\x02\x2a\x01v\x30\x07"))
	f.Fuzz(func(_ *testing.T, data []byte) { _, _ = parseMessage(data) })
}
