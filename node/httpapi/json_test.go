package httpapi

import (
	"runtime"
	"strings"
	"testing"
)

// A list that is far too long is refused before it is decoded: an operation of three bytes
// takes more than a hundred in memory, which no budget knows of.
func TestLongListsAreNotDecoded(t *testing.T) {
	r := newRig(t)
	for path, body := range map[string]string{
		"/v1/kv/default:batch": `{"operations":[{"key":"\"\\"}` + strings.Repeat(",{}", 300_000) + "]}",
		"/v1/kv/default:get":   `{"keys":[""` + strings.Repeat(`,""`, 300_000) + "]}",
	} {
		r.want(400, "invalid_argument", "POST", path, "{}") // what is set up once does not count
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r.want(400, "invalid_argument", "POST", path, body)
		runtime.ReadMemStats(&after)
		if made := after.TotalAlloc - before.TotalAlloc; made > 15*uint64(len(body)) {
			t.Errorf("%s: %d bytes were allocated for a body of %d", path, made, len(body))
		}
	}
	key := `"\"` + strings.Repeat(",", 1000) + `"` // commas in a string separate nothing
	r.want(200, "", "POST", "/v1/kv/default:get", `{"keys":[`+strings.Repeat(key+",", 50)+key+"]}")
}
