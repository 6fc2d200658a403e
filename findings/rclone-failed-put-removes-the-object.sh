#!/usr/bin/env bash
# rclone serve s3: a PUT that fails removes the object that it was to replace.
#
# Expected: as in S3, a PUT replaces an object as a whole or not at all.
# What happens: with default settings it writes to the object itself, and removes that when the connection breaks. Neither the
#   old value nor the new one is left.
# Why it matters here: a backup overwrites its progress file, and repeats uploads that time out. quorate does without the progress
#   if it is gone, and looks for all its files before it calls a backup complete.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -q -y -p "$dir/env" -c conda-forge rclone=1.73.3 >install.log 2>&1 || { cat install.log; exit 2; }
env/bin/rclone version | sed -n 1p
mkdir -p root/bucket
cat >main.py <<'PY'
import http.client, os, re, socket, subprocess, sys, time

with socket.create_server(("127.0.0.1", 0)) as s:
    port = s.getsockname()[1]

def request(method, path, body=None, headers={}):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=20)
    c.request(method, "/bucket" + path, body, headers)
    r = c.getresponse()
    return r.status, r.read().decode()

def wait_for(condition):
    for _ in range(200):
        try:
            if condition():
                return
        except OSError:
            pass
        time.sleep(0.1)

def main():
    request("PUT", "/key", "old value")
    before = request("GET", "/key")
    print("before:", *before)
    with socket.create_connection(("127.0.0.1", port)) as c:  # the network fails half way through an upload
        c.sendall(b"PUT /bucket/key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000\r\n\r\n" + b"x" * 1000)
        time.sleep(1)
    wait_for(lambda: not os.listdir("root/bucket"))
    status = request("GET", "/key")[0]
    print("after a PUT that broke off:", status, "and the directory has", os.listdir("root/bucket"))
    if before != (200, "old value") or status != 404:
        return "CHANGED: the old object survives"

server = subprocess.Popen(["env/bin/rclone", "serve", "s3", "root", "--addr", f"127.0.0.1:{port}", "--config", ""], stderr=subprocess.DEVNULL)
try:
    wait_for(lambda: request("GET", "?list-type=2")[0] == 200)
    sys.exit(main())
finally:
    server.kill()
PY
python3 main.py
