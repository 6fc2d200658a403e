#!/usr/bin/env bash
# Runs eight Redis clients, in their newest versions, against three nodes, and kills one node meanwhile.
#
#   examples/redis/run.sh [PORT=7400]
#
# It needs Go, Python 3, Node.js, Java 17 with Maven, redis-cli, curl and the network, and installs into a temporary folder.
# Each program takes a lock, stores a session, and counts visits to 16 pages until well after the kill. Then it checks
# that no visit was lost or counted twice. The exit status is 0 if all of them succeed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) port=${1:-7400}
dir=$(mktemp -d) nodes=() programs=()
trap 'kill "${programs[@]}" "${nodes[@]}" 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
cp -r "$here"/. "$dir" && cd "$dir"

echo "installing the clients"
(cd "$here/../.." && go build -o "$dir/quorate" ./cmd/quorate)
(cd go-redis && go get github.com/redis/go-redis/v9@latest && go mod tidy && go build -o ../visits-go .) >go.log 2>&1 || { cat go.log; exit 1; }
python3 -m venv venv && venv/bin/pip install -q --disable-pip-version-check redis valkey-glide
npm install --silent --no-audit --no-fund --prefix . redis ioredis
mvn -q -B dependency:copy-dependencies -DoutputDirectory=jars >mvn.log 2>&1 || { cat mvn.log; exit 1; }
javac -cp 'jars/*' ./*.java
{
  redis-cli --version
  venv/bin/pip list --disable-pip-version-check | grep -E '^(redis|valkey-glide) '
  npm ls --prefix . | grep -oE '(io)?redis@.*'
  grep -o 'go-redis/v9 v.*' go-redis/go.mod
  (cd jars && ls jedis-* lettuce-*)
} | sed 's/^/  /'

echo "starting three nodes"
at() { echo "127.0.0.1:$((port + 10 * ($1 - 1) + $2))"; }
for i in 1 2 3; do
  ./quorate serve --name "n$i" --data "n$i" --api "$(at $i 0)" --gossip "$(at $i 1)" --peer "$(at $i 2)" --redis "$(at $i 4)" \
    --join "$(at 1 1),$(at 2 1),$(at 3 1)" --bootstrap-expect 3 --partitions 64 2>"n$i.log" &
  nodes+=($!)
done
# await COMMAND... repeats a command for up to two minutes.
await() {
  for _ in $(seq 600); do "$@" >await.log 2>&1 && return; sleep 0.2; done
  echo "gave up on: $*" && tail await.log ./*.out && exit 1
}
cli() { redis-cli -e -p $((port + 4)) "$@"; }
for i in 1 2 3; do await curl -fs "http://$(at $i 0)/readyz?sync"; done
await ./quorate bucket create redis --mode strong --addrs "$(at 1 0)"
await cli set ready yes ex 1

names=()
# start NAME COMMAND... runs a program against n1 or n2.
start() {
  "${@:2}" "$1" $((port + 4 + ${#names[@]} % 2 * 10)) >"$1.out" 2>&1 &
  names+=("$1") programs+=($!)
}
start redis-cli bash visits.sh
start redis-py venv/bin/python visits.py
start valkey-glide venv/bin/python visits_glide.py
start node-redis node visits.mjs
start ioredis node visits.mjs
start go-redis ./visits-go
start jedis java -cp '.:jars/*' Visits
start lettuce java -cp '.:jars/*' Visits

counting() { [ "$(cli exists "$1:page:15")" = 1 ]; }
for name in "${names[@]}"; do await counting "$name"; done
echo "all are counting; killing n3, the primary of $(curl -fs "http://$(at 1 0)/v1/cluster/ring" | grep -oE '"primary": ?"n3"' | wc -l) of 64 partitions"
kill -9 "${nodes[2]}" && wait "${nodes[2]}" 2>/dev/null || true
await cli set killed yes

status=0
for i in "${!names[@]}"; do
  if wait "${programs[i]}"; then
    printf '  %-13s ok: %s\n' "${names[i]}" "$(tail -1 "${names[i]}.out")"
  else
    printf '  %-13s FAILED\n' "${names[i]}" && cat "${names[i]}.out"
    status=1
  fi
done
exit $status
