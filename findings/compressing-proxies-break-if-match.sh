#!/usr/bin/env bash
# nginx 1.22.1 and Caddy 2.11.2: with compression on, a client that sends back the ETag it has just read gets 412.
#
# Expected: compression is invisible to the application, or at least "Cache-Control: no-transform" switches it off (RFC 9111, 5.2.2.6).
# What happens: nginx makes the ETag weak, which If-Match never accepts, and does so in spite of no-transform. Caddy appends -gzip.
#   It removes that suffix again from If-None-Match, so caching works and hides the problem, but not from If-Match.
# Why it matters: a compare-and-set loop never ends, and only for values that are large enough to be compressed. quorate sends
#   no-transform, names a rewritten ETag in its 412, and docs/PROXIES.md sets "gzip off" for nginx.
# Needs Debian 12 and micromamba.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
apt-get download -qq 'nginx=1.22.1*' 2>/dev/null
dpkg -x nginx_*.deb deb
micromamba create -q -y -p "$dir/env" -c conda-forge caddy=2.11.2 >/dev/null
deb/usr/sbin/nginx -v
env/bin/caddy version

python3 - <<'PY'
import http.client, http.server, os, socket, subprocess, threading, time

class Origin(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body=b""):
        self.send_response(status)
        self.send_header("ETag", '"v1"')
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        if self.path == "/no-transform":
            self.send_header("Cache-Control", "no-transform")
        self.end_headers()
        self.wfile.write(body)
    def do_GET(self):
        if self.headers.get("If-None-Match", "").removeprefix("W/") == '"v1"':
            return self.answer(304)
        self.answer(200, b"[" + b"0," * 2000 + b"0]")
    def do_PUT(self): self.answer(200 if self.headers["If-Match"] == '"v1"' else 412)
    def log_message(self, *_): pass

origin = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Origin)
threading.Thread(target=origin.serve_forever, daemon=True).start()
with socket.socket() as s:
    s.bind(("127.0.0.1", 0))
    port = s.getsockname()[1]

def ask(method, path, headers={}):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    c.request(method, path, headers={"Accept-Encoding": "gzip", **headers})
    return c.getresponse()

def observe(name, command, config):
    open("conf", "w").write(config)
    env = dict(os.environ, XDG_DATA_HOME=here, XDG_CONFIG_HOME=here)
    proxy = subprocess.Popen(command + [here + "/conf"], stderr=subprocess.DEVNULL, env=env)
    try:
        for _ in range(100):
            try: ask("GET", "/"); break
            except OSError: time.sleep(0.1)
        seen = []
        for path in ("/plain", "/no-transform"):
            tag = ask("GET", path).getheader("ETag")
            seen.append((tag, ask("GET", path, {"If-None-Match": tag}).status, ask("PUT", path, {"If-Match": tag}).status))
            print("%s %s: ETag %s, If-None-Match %d, If-Match %d" % (name, path, *seen[-1]))
        return seen
    finally:
        proxy.kill()
        proxy.wait()

here, to = os.getcwd(), f"127.0.0.1:{origin.server_port}"
temp = "".join(f"{kind}_temp_path {here}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
nginx = observe("nginx", ["deb/usr/sbin/nginx", "-e", "stderr", "-c"], f"""daemon off; master_process off; pid {here}/pid; events {{}}
    http {{ {temp} access_log off; gzip on; gzip_types application/json;
        server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://{to}; }} }} }}""")
caddy = observe("caddy", ["env/bin/caddy", "run", "--adapter", "caddyfile", "--config"],
    f"{{\nadmin off\n}}\nhttp://127.0.0.1:{port} {{\nbind 127.0.0.1\nencode gzip\nreverse_proxy {to}\n}}\n")
assert nginx == [('W/"v1"', 304, 412)] * 2, "nginx has changed"
assert caddy == [('"v1-gzip"', 304, 412), ('"v1"', 304, 200)], "Caddy has changed"
PY
