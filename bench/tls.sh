#!/usr/bin/env bash
# Measures what TLS and a token cost the server on kept HTTP connections (Linux).
#
#   bench/tls.sh QUORATE [NODES=3] [ROUNDS=5] [PORT=7400]
#
# One cluster in the trust mode accept serves plain and TLS clients in turn, at the same rate, so everything else is equal.
# Each line of output has the microseconds of server CPU per operation, for plain and for TLS, and their ratio.
set -euo pipefail
quorate=$1 nodes=${2:-3} rounds=${3:-5} port=${4:-7400}
dir=$(mktemp -d) pids=() addrs="" join="" names=()
trap 'kill "${pids[@]}"; wait; rm -r "$dir"' EXIT

for i in $(seq "$nodes"); do
  names+=("n$i=127.0.0.1") addrs+="127.0.0.1:$((port + 10 * i))," join+="127.0.0.1:$((port + 10 * i + 1)),"
done
"$quorate" trust create --out "$dir/pki" "${names[@]}" >/dev/null
for i in $(seq "$nodes"); do
  at=$((port + 10 * i))
  "$quorate" serve --name "n$i" --data "$dir/n$i" --trust "$dir/pki/n$i" --trust-mode accept --api "127.0.0.1:$at" --gossip "127.0.0.1:$((at + 1))" \
    --peer "127.0.0.1:$((at + 2))" --join "${join%,}" --bootstrap-expect "$nodes" 2>"$dir/n$i.log" &
  pids+=($!)
done
export QUORATE_ADDRS=${addrs%,}
for addr in ${addrs//,/ }; do
  curl -fs -o /dev/null --retry 60 --retry-delay 1 --retry-all-errors "http://$addr/readyz?sync"
done
"$quorate" --trust "$dir/pki/admin" token create load --allow read,write:default >"$dir/token" 2>/dev/null
mkdir "$dir/client" && cp "$dir/pki/admin/ca.crt" "$dir/client"

cpu_ns() { for pid in "${pids[@]}"; do cat /proc/"$pid"/task/*/schedstat; done | awk '{ns += $1} END {printf "%.0f", ns}'; }
rate=4000 seconds=3
run() {
  local before
  before=$(cpu_ns)
  "$quorate" bench --keys 2000 --concurrency 16 --rate $rate --duration ${seconds}s --warmup 0s --preload=false "$@" >/dev/null 2>&1
  echo $((($(cpu_ns) - before) / (rate * seconds)))
}
"$quorate" bench --keys 2000 --duration 1s --warmup 0s >/dev/null 2>&1
for mix in 100 0; do
  for _ in $(seq "$rounds"); do
    echo "$(run --mix $mix) $(run --mix $mix --trust "$dir/client" --token-file "$dir/token")" |
      awk -v mix=$mix '{printf "%3d%% reads  %6.1f  %6.1f  %.3f\n", mix, $1 / 1000, $2 / 1000, $2 / $1}'
  done
done
