#!/usr/bin/env bash
# Redis 8.8.0: the base file of an append-only log passes for a dump, also with Redis' own tools.
#
# Expected: a file that is only the older half of a data set is not accepted as the whole, since its header says aof-base = 1.
# What happens: with appendonly yes and save "", it is the server's only .rdb file. redis-check-rdb finds it in order, and a server
#   that gets it as dump.rdb starts without a warning, with an old value and a key that had been deleted.
# Why it matters: whoever looks for "the RDB file" to move or restore data silently goes back to the last rewrite.
#   "quorate import" therefore reads that field, and refuses the file.
# Needs micromamba.
set -euo pipefail
dir=$(mktemp -d); trap 'kill ${pid:-} 2>/dev/null; wait; rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -q -y -p "$dir/env" -c conda-forge redis-server=8.8.0 >/dev/null
cli() { env/bin/redis-cli -s "$dir/socket" "$@"; }
await() { for _ in $(seq 200); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; exit 1; }
start() { env/bin/redis-server --port 0 --unixsocket "$dir/socket" --save '' "$@" >log & pid=$!; await cli -e dbsize; }
rewritten() { grep -q 'AOF rewrite finished successfully' log; }
env/bin/redis-server --version
mkdir old new

start --dir old --appendonly yes
cli mset price old revoked token >/dev/null
cli bgrewriteaof >/dev/null
await rewritten
cli set price new >/dev/null
cli del revoked >/dev/null
kill $pid; wait $pid

base=$(find old -name '*.rdb')
echo "the only RDB file: $base"
env/bin/redis-check-rdb "$base" | grep -E "aof-base = '1'|RDB looks OK"
cp "$base" new/dump.rdb
start --dir new
held="price=$(cli get price) revoked=$(cli get revoked)"
echo "a server that loads it holds $held; the source held price=new and no revoked"
[ "$held" = "price=old revoked=token" ]
if grep -E ' # ' log | grep -iE 'aof|append'; then echo "changed: the server warns"; exit 1; fi
