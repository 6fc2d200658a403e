#!/usr/bin/env bash
# Redis clients for Go, Python and Node.js: one call of INCR, no error, and the counter has risen by two.
#
# Expected: when the connection breaks after a command was sent, the caller gets an error: the command may have been
#   carried out, and INCR, LPUSH or APPEND must not be done twice. Repeating is for reads, or has to be asked for.
# What happens: with their default settings all of them send the command once more, by themselves, whatever it does (redis-py
#   since version 6; ioredis calls it "unfulfilled"). The caller sees a success whose number is one too high.
# Why it matters here: a server that speaks Redis' protocol gets increments twice at each failover, with nothing in the
#   second one that tells it from a new one. Counters behind such a door cannot promise "once", and a test of it that only
#   counts errors sees nothing.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"

python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check redis==8.2.1
npm install --silent --no-audit --no-fund --prefix . ioredis@6.2.0 >/dev/null
mkdir go && cat >go/go.mod <<'MOD'
module finding

go 1.24

require github.com/redis/go-redis/v9 v9.24.1
MOD
cat >go/main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/redis/go-redis/v9"
)

func main() {
	n, err := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[1]}).Incr(context.Background(), "counter").Result()
	fmt.Println(n, err)
}
GO
(cd go && go mod tidy >../tidy.log 2>&1 && go build -o ../incr-go .) || { cat tidy.log; exit 2; }
cat >incr.py <<'PY'
import sys, redis
print(redis.Redis(port=int(sys.argv[1]), protocol=2).incr("counter"), None)
PY
cat >incr.js <<'JS'
const Redis = require("ioredis").default ?? require("ioredis");
const client = new Redis(Number(process.argv[2]));
client.incr("counter").then((n) => { console.log(n, null); client.disconnect(); });
JS

# A server that knows one counter. Its connection breaks once: after an INCR was carried out, before the answer.
cat >try.py <<'PY'
import socketserver, subprocess, sys, threading

class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    counter = 0

class Connection(socketserver.StreamRequestHandler):
    def command(self):
        count = int(self.rfile.readline()[1:] or 0)
        return [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2].decode() for _ in range(count)]
    def handle(self):
        while words := self.command():
            match words[0].upper():
                case "INCR" | "INCRBY":
                    self.server.counter += 1
                    if self.server.counter == 1:
                        return
                    answer = b":%d\r\n" % self.server.counter
                case "HELLO":
                    answer = b"-ERR unknown command 'HELLO'\r\n" # as Redis 5 says
                case "INFO":
                    answer = b"$21\r\nredis_version:5.0.14\n\r\n"
                case _:
                    answer = b"+OK\r\n"
            self.wfile.write(answer)

changed = False
for name, program in {
    "go-redis 9.24.1": ["./incr-go"],
    "redis-py 8.2.1": ["venv/bin/python", "incr.py"],
    "ioredis 6.2.0": ["node", "incr.js"],
}.items():
    with Server(("127.0.0.1", 0), Connection) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        out = subprocess.run([*program, str(server.server_address[1])], stdout=subprocess.PIPE, text=True, timeout=60)
        server.shutdown()
    print(f"{name}: one INCR, answer and error: {out.stdout.strip()!r}; the server carried it out {server.counter} times")
    changed |= server.counter != 2 or not out.stdout.startswith("2 ")
sys.exit("CHANGED" if changed else 0)
PY
venv/bin/python try.py
