#!/usr/bin/env bash
# Compares the Redis port with frames and with Redis, for 50 clients without pipelining (Linux).
#
#   bench/redis.sh QUORATE LOADGEN [ROUNDS=3] [SECONDS=2] [PORT=7400]      # LOADGEN: go build ./loadgen
#
# Three nodes, of which all clients of a bucket use one, against a Redis primary with two replicas and appendfsync always.
# The systems take turns in each round. redis-benchmark can send neither frames nor WAIT, so loadgen drives all
# three, and redis-benchmark the Redis port as well. It prints the median of the successful operations per second.
set -euo pipefail
quorate=$1 loadgen=$2 rounds=${3:-3} seconds=${4:-2} port=${5:-7400}
dir=$(mktemp -d) pids=() keys=10000 buckets=(strong lww lww)
trap 'kill "${pids[@]}"; wait; rm -r "$dir"' EXIT

at() { echo "127.0.0.1:$((port + 10 * $1 + $2))"; }
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done; "$@"; }
for i in 0 1 2; do
  "$quorate" serve --name "n$i" --data "$dir/n$i" --api "$(at $i 0)" --gossip "$(at $i 1)" --peer "$(at $i 2)" --frames "$(at $i 3)" --redis "$(at $i 4)" \
    --redis-databases "${buckets[i]}" --join "$(at 0 1),$(at 1 1),$(at 2 1)" --bootstrap-expect 3 2>"$dir/n$i.log" &
  pids+=($!)
  mkdir "$dir/r$i"
  replica=(--replicaof 127.0.0.1 $((port + 5)))
  redis-server --bind 127.0.0.1 --port $((port + 10 * i + 5)) --dir "$dir/r$i" --appendonly yes --appendfsync always --save '' \
    --repl-diskless-sync-delay 0 "${replica[@]:0:3*(i > 0)}" >"$dir/r$i.log" &
  pids+=($!)
done
for i in 0 1 2; do await curl -fs "http://$(at $i 0)/readyz?sync"; done
await "$quorate" bucket create strong --mode strong --addrs "$(at 0 0)"
await "$quorate" bucket create lww --conflict lww --addrs "$(at 0 0)"
await redis-cli -e -p $((port + 4)) mset $(seq 2000) # every partition has a primary

# load NAME PHASE FLAGS...
load() { "$loadgen" -system "$1" -phases "$2:50:80:uniform" -keys $keys -dur "${seconds}s" -warm 300ms -out "$dir/runs" "${@:3}" >&2; }
all() {
  load redis "$1" -driver redis -addrs "$(at 0 5)" -opts wait=1
  for i in 0 1; do
    load "${buckets[i]},frames" "$1" -driver frames -addrs "$(at $i 3)" -opts "bucket=${buckets[i]};mode=${buckets[i]};conns=50"
    load "${buckets[i]},redis-port" "$1" -driver redis -addrs "$(at $i 4)"
  done
}
all load
rm "$dir/runs"
for _ in $(seq "$rounds"); do
  all put
  all get
  for i in 0 1; do
    redis-benchmark -p $((port + 10 * i + 4)) -c 50 -d 80 -r $keys -n $((10000 * seconds)) -t set,get --csv | tr -d '"' |
      awk -F, -v bucket="${buckets[i]}" 'NR > 1 {print bucket ",redis-benchmark", ($1 == "SET" ? "put" : "get"), $2}' >>"$dir/rates"
  done
done
python3 - "$dir/runs" "$dir/rates" <<'PY'
import collections, json, statistics, sys
rates = collections.defaultdict(list)
for run in map(json.loads, open(sys.argv[1])):
    rates[run["phase"][:3], run["system"]].append(run["good_ops_s"])
for system, mode, rate in map(str.split, open(sys.argv[2])):
    rates[mode, system].append(float(rate))
for (mode, system), all in sorted(rates.items()):
    print(f"{mode}  {system:24} {statistics.median(all):8.0f}   ({min(all):.0f} to {max(all):.0f})")
PY
