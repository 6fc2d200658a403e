#!/usr/bin/env bash
# Valkey 9.1.0: "valkey-cli --rdb" stops working once one hash field has an expiry.
#
# Expected: the client that comes with a server can fetch a dump of whatever that server can save.
# What happens: the server sends this client the old RDB version 11, which cannot hold a field's expiry, and gives up. The client
#   says only "Error reading bulk length while SYNCing". The reason is in the server's log. SAVE works.
# Why it matters: a backup job that has run for years breaks on the day that an application first calls HEXPIRE. It is also
#   the usual way to get a dump for "quorate import", so docs/IMPORT.md advises SAVE.
# Needs micromamba.
set -euo pipefail
dir=$(mktemp -d); trap 'kill ${pid:-} 2>/dev/null; wait; rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -q -y -p "$dir/env" -c conda-forge valkey-server=9.1.0 >/dev/null
env/bin/valkey-server --port 0 --unixsocket socket --save '' --repl-diskless-sync-delay 0 >log & pid=$!
cli() { env/bin/valkey-cli -s socket "$@"; }
for _ in $(seq 100); do cli ping >/dev/null 2>&1 && break; sleep 0.1; done
cli --version

cli hset session token x >/dev/null
cli --rdb before.rdb 2>/dev/null
echo "before HEXPIRE: --rdb works, and gets $(head -c 9 before.rdb)"

cli hexpire session 1000 fields 1 token >/dev/null
if cli --rdb after.rdb 2>said; then echo "changed: --rdb works after HEXPIRE"; exit 1; fi
echo "after HEXPIRE: $(grep 'Error reading bulk length' said)"
grep -o "Can't store key .* in RDB version 11" log
[ "$(cli save)" = OK ]
echo "SAVE works, and writes $(head -c 9 dump.rdb)"
