package node

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/testing/resptest"
	"github.com/quoratedb/quorate/protocol"
)

const (
	httpPortNumber   = 7400
	framesPortNumber = 7403

	portsMaxValue = 256 << 10
)

// portsDatabases are the buckets of the Redis databases. The last two do not exist at first.
var portsDatabases = []string{"strong", "lww", "late", "none"}

// portsRig asks the first node of a cluster through all its client ports.
type portsRig struct {
	*bubble
	n      *bubbleNode
	secure bool   // clients use TLS
	secret string // of the token that they send, or ""
}

// inPorts runs f with a started cluster that has the buckets strong and lww. conf may be nil.
func inPorts(t *testing.T, nodes int, conf func(*Config), f func(r *portsRig)) {
	inBubble(t, nodes, func(b *bubble) {
		for _, n := range b.nodes {
			n.conf = func(c *Config) {
				c.Frames = n.addr(framesPortNumber)
				c.Redis = n.addr(redisPortNumber)
				c.RedisDatabases = portsDatabases
				c.Insecure = true
				c.MaxValueBytes = portsMaxValue
				if conf != nil {
					conf(c)
				}
			}
		}
		b.startAll()
		r := &portsRig{bubble: b, n: b.nodes[0]}
		r.createBucket(r.n, hashring.Bucket{Name: "strong", Mode: hashring.Strong})
		r.createBucket(r.n, hashring.Bucket{Name: "lww", Mode: hashring.Eventual, Conflict: hashring.LWW})
		b.within(10*time.Second, "every partition has an active primary", func() bool {
			inactive := func(p hashring.Partition) bool { return p.Strong == nil || !p.Strong.Activated }
			return !slices.ContainsFunc(r.n.node.ring.Load().Partitions, inactive)
		})
		f(r)
	})
}

func (r *portsRig) propose(through *bubbleNode, cmd hashring.Command) {
	r.t.Helper()
	_, err := through.node.membership.Propose(r.t.Context(), cmd)
	must(r.t, err)
}

func (r *portsRig) createBucket(through *bubbleNode, bucket hashring.Bucket) {
	r.t.Helper()
	r.propose(through, hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &bucket})
}

func (r *portsRig) dialPlain(ctx context.Context, addr string) (net.Conn, error) {
	return r.net.hosts[clientIP].dial(ctx, addr)
}

// dial connects to a port of the node. The connection is closed with the test at the latest.
func (r *portsRig) dial(port int) net.Conn {
	r.t.Helper()
	conn, err := r.dialPlain(r.t.Context(), r.n.addr(port))
	must(r.t, err)
	r.t.Cleanup(func() { _ = conn.Close() })
	if r.secure {
		return tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	return conn
}

// entrance is one way to send a request for a key.
type entrance struct {
	name string
	// ask sends the request on a new connection and returns the name of its result's code.
	ask func(r *portsRig, req protocol.Request) string
	// expresses reports whether the entrance has words for the request.
	expresses func(req protocol.Request) bool
}

var (
	byFastPath = entrance{"HTTP", (*portsRig).askFastPath, fitsHeaders}
	byNetHTTP  = entrance{"HTTP through net/http", (*portsRig).askNetHTTP, fitsHeaders}
	byBatch    = entrance{"an HTTP batch", (*portsRig).askInBatch, fitsBatch}
	byFrames   = entrance{"frames", (*portsRig).askFrames, func(protocol.Request) bool { return true }}
	byRedis    = entrance{"Redis", (*portsRig).askRedis, fitsRedis}

	entrances = []entrance{byFastPath, byNetHTTP, byBatch, byFrames, byRedis}
)

// expect checks that all entrances which can express a request give it the same result.
func (r *portsRig) expect(what string, req protocol.Request, want protocol.Code) {
	r.t.Helper()
	asked := 0
	for _, e := range entrances {
		if !e.expresses(req) {
			continue
		}
		asked++
		if got := e.ask(r, req); got != want.String() {
			r.t.Errorf("%s, by %s: got %.200s, want %s", what, e.name, got, want)
		}
	}
	if asked < 2 {
		r.t.Errorf("%s: only %d entrances can express it, so nothing is compared", what, asked)
	}
}

func fitsHeaders(req protocol.Request) bool { return !strings.ContainsAny(req.ContentType, "\r\n\x00") }

func (r *portsRig) askFastPath(req protocol.Request) string {
	return r.askHTTP(httpRequest(r.t, r.n, req))
}

func (r *portsRig) askNetHTTP(req protocol.Request) string {
	sent := httpRequest(r.t, r.n, req)
	sent.Header.Set("Sec-Fetch-Site", "none") // the fast path leaves a browser's requests to net/http
	return r.askHTTP(sent)
}

func fitsBatch(req protocol.Request) bool {
	wholeMilliseconds := req.TTL%time.Millisecond == 0
	return req.Op == protocol.OpPut && wholeMilliseconds && req.Bucket != ""
}

func (r *portsRig) askInBatch(req protocol.Request) string {
	operation := map[string]any{
		"op":           "put",
		"key64":        base64.RawURLEncoding.EncodeToString(req.Key),
		"value":        base64.StdEncoding.EncodeToString(req.Value),
		"content_type": req.ContentType,
	}
	for name, text := range map[string]string{"context": req.ContextToken, "if_match": req.IfMatch, "idempotency_key": req.IdempotencyKey} {
		if text != "" {
			operation[name] = text
		}
	}
	if req.TTL != 0 {
		operation["ttl_ms"] = req.TTL.Milliseconds()
	}
	body, err := json.Marshal(map[string]any{"operations": []any{operation}})
	must(r.t, err)

	common := protocol.Request{Op: protocol.OpPut, Bucket: req.Bucket, Value: body, ContentType: "application/json"}
	common.R, common.W = req.R, req.W
	common.Consistency, common.Timeout = req.Consistency, req.Timeout
	sent := httpRequest(r.t, r.n, common)
	sent.Method = http.MethodPost
	sent.URL.Path = "/v1/kv/" + req.Bucket + ":batch"
	return r.askHTTP(sent)
}

// askHTTP returns the code of the response or, for a batch, of its first result.
func (r *portsRig) askHTTP(req *http.Request) string {
	if r.secret != "" {
		req.Header.Set("Authorization", "Bearer "+r.secret)
	}
	conn := r.dial(httpPortNumber)
	defer conn.Close()
	go func() { _ = req.Write(conn) }() // a refusal may come before the body is sent
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}

	var document struct {
		Code    string
		Results []struct{ Problem struct{ Code string } }
	}
	_ = json.Unmarshal(body, &document) // a value is no document
	switch {
	case response.StatusCode >= http.StatusBadRequest:
		return cmp.Or(document.Code, response.Status)
	case len(document.Results) > 0:
		return cmp.Or(document.Results[0].Problem.Code, protocol.OK.String())
	}
	return protocol.OK.String()
}

func (r *portsRig) dialFrames() (*client.FramesConn, error) {
	cfg := client.FramesConfig{Dial: r.dialPlain, Bearer: r.secret}
	if r.secure {
		cfg.TLS = &tls.Config{InsecureSkipVerify: true}
	}
	return client.DialFrames(r.t.Context(), r.n.addr(framesPortNumber), cfg)
}

func (r *portsRig) askFrames(req protocol.Request) string {
	conn, err := r.dialFrames()
	if refusal, ok := errors.AsType[*protocol.RefusedError](err); ok && refusal.Code == protocol.RefusedToken {
		return protocol.Unauthenticated.String()
	}
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	var reply protocol.Reply
	if err := conn.Do(r.t.Context(), &req, &reply); err != nil {
		return err.Error()
	}
	return cmp.Or(reply.Code, protocol.OK.String())
}

func fitsRedis(req protocol.Request) bool {
	hasOptions := req.R != 0 || req.W != 0 || req.Timeout != 0
	hasTexts := req.ContentType+req.Consistency+req.ContextToken+req.IfMatch+req.IdempotencyKey != ""
	fitsTTL := req.TTL == 0 || req.Op == protocol.OpPut && req.TTL%time.Millisecond == 0
	return !hasOptions && !hasTexts && fitsTTL && slices.Contains(portsDatabases, req.Bucket)
}

func redisCommand(req protocol.Request) string {
	key := cmp.Or(string(req.Key), `""`)
	value := cmp.Or(string(req.Value), `""`)
	switch {
	case req.Op == protocol.OpGet:
		return "GET " + key
	case req.Op == protocol.OpDelete:
		return "DEL " + key
	case req.TTL != 0:
		return fmt.Sprint("SET ", key, " ", value, " PX ", req.TTL.Milliseconds())
	}
	return "SET " + key + " " + value
}

func (r *portsRig) askRedis(req protocol.Request) string {
	conn := resptest.New(r.dial(redisPortNumber))
	defer conn.Close()
	commands := []string{fmt.Sprint("SELECT ", slices.Index(portsDatabases, req.Bucket)), redisCommand(req)}
	if req.Bucket == portsDatabases[0] { // a SELECT would count against a token's rate
		commands = commands[1:]
	}
	if r.secret != "" {
		commands = slices.Insert(commands, 0, "AUTH "+r.secret)
	}
	for _, command := range commands {
		if code := redisCode(conn.Ask(command)); code != protocol.OK.String() {
			return code
		}
	}
	return protocol.OK.String()
}

// redisCode returns the code that a reply stands for.
func redisCode(reply string) string {
	switch {
	case reply == "nil":
		return protocol.KeyNotFound.String()
	case strings.HasPrefix(reply, "-ERR invalid expire time"): // Redis' own words
		return protocol.InvalidArgument.String()
	case reply[0] == '-':
		_, text, _ := strings.Cut(reply, " ")
		code, _, _ := strings.Cut(text, ":")
		return code
	case reply == "closed":
		return reply
	}
	return protocol.OK.String()
}

// rawPort is a port for clients that misbehave.
type rawPort struct {
	entrance
	number int
	// encode returns the bytes of a get or a put in the bucket strong, as sent after open.
	encode func(req protocol.Request) []byte
}

var rawPorts = []rawPort{
	{byFastPath, httpPortNumber, encodeHTTP},
	{byFrames, framesPortNumber, encodeFrames},
	{byRedis, redisPortNumber, func(req protocol.Request) []byte { return resptest.Encode(redisCommand(req)) }},
}

func encodeHTTP(req protocol.Request) []byte {
	const format = "%s /v1/kv/%s/%s HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\n\r\n%s"
	return fmt.Appendf(nil, format, strings.ToUpper(req.Op.String()), req.Bucket, req.Key, len(req.Value), req.Value)
}

func encodeFrames(req protocol.Request) (frames []byte) {
	message := protocol.AppendRequest(nil, &req)
	if len(message) <= framing.MaxPayload {
		return framing.Client.Append(nil, framing.KindMessage, 1, message)
	}
	var chunks framing.Chunker
	chunks.Add(1, message)
	for chunks.Len() > 0 {
		frames = chunks.AppendRound(frames)
	}
	return frames
}

// send opens a connection, sends bytes, and waits until the node has done all it can with them.
func (r *portsRig) send(port rawPort, bytes []byte) net.Conn {
	r.t.Helper()
	conn := r.dial(port.number)
	if port.number == framesPortNumber {
		hello := protocol.Hello{MinVersion: protocol.FramesVersion, MaxVersion: protocol.FramesVersion}
		_, _ = conn.Write(hello.Encode())
		_, err := protocol.ReadWelcome(conn)
		must(r.t, err)
	}
	go func() { _, _ = conn.Write(bytes) }() // the node may stop reading
	time.Sleep(100 * time.Millisecond)
	return conn
}

// closedWithin reports whether the node ends a connection in time. It discards what the node sends.
func closedWithin(conn net.Conn, d time.Duration) bool {
	deadline := time.Now().Add(d)
	_ = conn.SetReadDeadline(deadline)
	_, _ = io.Copy(io.Discard, conn)
	return time.Now().Before(deadline)
}

func getOf(bucket, key string) protocol.Request {
	return protocol.Request{Op: protocol.OpGet, Bucket: bucket, Key: []byte(key)}
}

func putOf(bucket, key string, valueBytes int) protocol.Request {
	return protocol.Request{Op: protocol.OpPut, Bucket: bucket, Key: []byte(key), Value: bytes.Repeat([]byte("v"), valueBytes)}
}
