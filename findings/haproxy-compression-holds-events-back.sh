#!/usr/bin/env bash
# HAProxy 2.6.12: with "compression algo gzip", a server-sent event is not complete until the next one is sent.
#
# Expected: a proxy either leaves text/event-stream alone or flushes its compressor when the server pauses.
# What happens: it compresses the stream, and what it sends cannot be decoded up to the event's end. The client sees the event only
#   when more data follows. "Cache-Control: no-transform" on the response cures it.
# Why it matters: a watcher is always one change behind, without any error, and on a quiet key for as long as the heartbeat takes.
#   quorate therefore sends no-transform.
# Needs Debian 12.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
apt-get download -qq 'haproxy=2.6.12*' liblua5.3-0 libopentracing1 libopentracing-c-wrapper0 2>/dev/null
for package in *.deb; do dpkg -x "$package" deb; done
LD_LIBRARY_PATH=$(echo "$dir"/deb/usr/lib/*-linux-gnu); export LD_LIBRARY_PATH
deb/usr/sbin/haproxy -v | sed -n 1p

python3 - <<'PY'
import http.client, http.server, socket, subprocess, threading, time, zlib

PAUSE = 3  # seconds between the two events

class Origin(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Transfer-Encoding", "chunked")
        if self.path == "/no-transform":
            self.send_header("Cache-Control", "no-transform")
        self.end_headers()
        for event, pause in ((b"event: put\ndata: first\n\n", PAUSE), (b"event: put\ndata: second\n\n", 0), (b"", 0)):
            self.wfile.write(b"%x\r\n%s\r\n" % (len(event), event))
            time.sleep(pause)
    def log_message(self, *_): pass

origin = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Origin)
threading.Thread(target=origin.serve_forever, daemon=True).start()
with socket.socket() as s:
    s.bind(("127.0.0.1", 0))
    port = s.getsockname()[1]
open("conf", "w").write(f"listen x\n mode http\n bind 127.0.0.1:{port}\n option http-no-delay\n compression algo gzip\n"
                        f" server origin 127.0.0.1:{origin.server_port}\n")

def wait_for_first_event(path):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=20)
    began = time.time()
    c.request("GET", path, headers={"Accept-Encoding": "gzip"})
    r, text = c.getresponse(), b""
    decode = zlib.decompressobj(31).decompress if r.getheader("Content-Encoding") else bytes
    while b"\n\n" not in text:
        text += decode(r.read1())
    took = time.time() - began
    r.read()
    print(f"{path}: the first event is complete after {took:.1f} s; the second was sent after {PAUSE} s")
    return took

proxy = subprocess.Popen(["deb/usr/sbin/haproxy", "-db", "-f", "conf"], stderr=subprocess.DEVNULL)
try:
    for _ in range(100):
        try: socket.create_connection(("127.0.0.1", port)).close(); break
        except OSError: time.sleep(0.1)
    assert wait_for_first_event("/plain") >= PAUSE, "HAProxy has changed"
    assert wait_for_first_event("/no-transform") < PAUSE / 2, "no-transform does not help"
finally:
    proxy.kill()
    proxy.wait()
PY
