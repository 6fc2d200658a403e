#!/usr/bin/env bash
# rclone serve s3: objects are listed by age, so a listing of several pages can leave out objects that nobody has touched.
#
# Expected: as in S3, keys come in the order of their names, and a listing has every object that existed all the while.
# What happens: they come oldest first, and the next page begins after the last key of the previous one. If that object is
#   overwritten in between, it has moved to the end, and the listing ends there without an error.
# Why it matters here: a backup overwrites its progress file while others list its directory. quorate relies on no order, and takes
#   a file for absent only if a read says so too.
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

def page(query=""):
    text = request("GET", "?list-type=2" + query)[1]
    token = re.search("<NextContinuationToken>(.+?)<", text)
    return re.findall("<Key>(.+?)<", text), token and token[1]

def main():
    for key in "dcba":
        request("PUT", "/" + key, "value")
        time.sleep(1.1)
    everything = page()[0]
    print("written in the order d, c, b, a; listed as", everything)
    first, token = page("&max-keys=2")
    request("PUT", "/" + first[-1], "newer")
    second, token = page("&max-keys=2&continuation-token=" + token)
    print(f"two to a page, with {first[-1]} overwritten in between: {first}, {second}, next token {token}")
    if everything != list("dcba") or token or set(first + second) == set(everything):
        return "CHANGED: the listing is in the order of names, or has all objects"

server = subprocess.Popen(["env/bin/rclone", "serve", "s3", "root", "--addr", f"127.0.0.1:{port}", "--config", ""], stderr=subprocess.DEVNULL)
try:
    wait_for(lambda: request("GET", "?list-type=2")[0] == 200)
    sys.exit(main())
finally:
    server.kill()
PY
python3 main.py
