#!/usr/bin/env bash
# Python's requests and aiohttp, and curl -f: the answer "300 Multiple Choices" passes every check for errors.
#
# Expected: a store that answers a read with 300 and a list of the conflicting values (as Riak does for siblings) stops a client
#   that checks for errors: raise_for_status(), response.ok, curl --fail.
# What happens: without a Location header nothing is followed and nothing is raised. The list is handed over as if it were the value,
#   and the next read-modify-write stores it.
# Why it matters here: quorate answered siblings with 300 until this was tried; it is 409 now.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check requests==2.34.2 aiohttp==3.14.5
cat >try.py <<'PY'
import asyncio, http.server, subprocess, sys, threading
import aiohttp, requests

class Siblings(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = b"Siblings:\nv1\nv2\n"
        self.send_response(300)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *a): pass

server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Siblings)
threading.Thread(target=server.serve_forever, daemon=True).start()
url = f"http://127.0.0.1:{server.server_port}/cart"
r = requests.get(url)
r.raise_for_status()
print("requests", requests.__version__, "- status", r.status_code, "ok", r.ok, "raised nothing, value:", r.content)

async def main():
    async with aiohttp.ClientSession(raise_for_status=True) as s, s.get(url) as a:
        return a.status, a.ok, await a.read()
print("aiohttp", aiohttp.__version__, "- status %d ok %s raised nothing, value: %s" % asyncio.run(main()))

c = subprocess.run(["curl", "-sS", "--fail", url], capture_output=True)
print(subprocess.run(["curl", "--version"], capture_output=True, text=True).stdout.split(" (")[0], "- --fail exits", c.returncode, "value:", c.stdout)
sys.exit(0 if r.ok and c.returncode == 0 else "CHANGED: 300 is an error now")
PY
venv/bin/python try.py
