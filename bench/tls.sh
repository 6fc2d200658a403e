#!/usr/bin/env bash
# Measures what TLS and a token cost the servers on kept HTTP connections (Linux).
#
#   bench/tls.sh QUORATE [NODES=3] [ROUNDS=8] [RATE=2000] [PORT=7400]
#
# Two equal clusters in the trust mode accept are loaded at the same time and rate, one by plain clients and one over TLS. They
# swap after each round. Each line has the microseconds of server CPU per operation, for plain and for TLS, and their ratio.
set -euo pipefail
quorate=$1 nodes=${2:-3} rounds=${3:-8} rate=${4:-2000} port=${5:-7400}
dir=$(mktemp -d) pids=("" "") addrs=("" "")
trap 'kill ${pids[*]}; wait; rm -r "$dir"' EXIT

"$quorate" trust create --out "$dir/pki" $(seq -f 'n%g=127.0.0.1' "$nodes") >/dev/null
mkdir "$dir/client" && cp "$dir/pki/admin/ca.crt" "$dir/client"
for c in 0 1; do
  base=$((port + 100 * c))
  join=$(seq -s, -f '127.0.0.1:%g' $((base + 11)) 10 $((base + 10 * nodes + 1)))
  addrs[c]=$(seq -s, -f '127.0.0.1:%g' $((base + 10)) 10 $((base + 10 * nodes)))
  for i in $(seq "$nodes"); do
    at=$((base + 10 * i))
    "$quorate" serve --name "n$i" --data "$dir/$c-$i" --trust "$dir/pki/n$i" --trust-mode accept --partitions 64 --api "127.0.0.1:$at" \
      --gossip "127.0.0.1:$((at + 1))" --peer "127.0.0.1:$((at + 2))" --join "$join" --bootstrap-expect "$nodes" 2>"$dir/$c-$i.log" &
    pids[c]+=" $!"
  done
done
for c in 0 1; do
  for addr in ${addrs[c]//,/ }; do
    curl -fs -o /dev/null --retry 60 --retry-delay 1 --retry-all-errors "http://$addr/readyz?sync"
  done
  "$quorate" --trust "$dir/pki/admin" token create load --allow read,write:default --addrs "${addrs[c]}" >"$dir/token$c" 2>/dev/null
  "$quorate" bench --addrs "${addrs[c]}" --keys 1000 --duration 100ms --warmup 0s >/dev/null 2>&1
done

cpu_ns() { for pid in ${pids[$1]}; do cat /proc/"$pid"/task/*/schedstat; done | awk '{ns += $1} END {printf "%.0f", ns}'; }

# run CLUSTER FLAGS... prints the nanoseconds of CPU per operation.
run() {
  local c=$1 before ops
  before=$(cpu_ns "$c")
  ops=$("$quorate" bench --addrs "${addrs[c]}" --keys 1000 --concurrency 4 --rate "$rate" --duration 2s --warmup 0s --preload=false "${@:2}" 2>/dev/null |
    awk '$1 == "operations" {print $2}')
  echo $((($(cpu_ns "$c") - before) / ops))
}

for mix in 100 0; do
  for round in $(seq "$rounds"); do
    c=$((round % 2))
    run $((1 - c)) --mix $mix >"$dir/plain" &
    secure=$(run $c --mix $mix --trust "$dir/client" --token-file "$dir/token$c")
    wait $!
    echo "$(cat "$dir/plain") $secure" | awk -v mix=$mix '{printf "%3d%% reads  %6.1f  %6.1f  %.3f\n", mix, $1 / 1000, $2 / 1000, $2 / $1}'
  done
done
