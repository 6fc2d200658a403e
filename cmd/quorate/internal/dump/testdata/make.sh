#!/usr/bin/env bash
# Has a real server write a fixture into the current directory. It listens on PORT and the next ports.
#
#   make.sh redis NAME PORT SERVER CLI    # Redis or Valkey; writes NAME.rdb
#   make.sh shard NAME PORT SERVER CLI    # the same, for one primary of a cluster
#   make.sh etcd NAME PORT ETCD ETCDCTL   # writes NAME.db.gz
#   make.sh consul NAME PORT CONSUL       # writes NAME.json
set -euo pipefail
kind=$1 out=$PWD/$2 port=$3 server=$4 cli=${5:-$4}
dir=$(mktemp -d); trap 'kill $pid; wait $pid || true; rm -rf "$dir"' EXIT; cd "$dir"
await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done; cat log; exit 1; }

redis() {
	"$server" --bind 127.0.0.1 --port "$port" --save '' --enable-debug-command yes --maxmemory-policy allkeys-lfu --set-max-intset-entries 4 >log & pid=$!
	await "$cli" -p "$port" ping
	local long; long=$(printf 'abc%.0s' $(seq 100))
	# A server answers the commands that it lacks with an error, and goes on.
	"$cli" -p "$port" >replies <<-END
		DEBUG SET-ACTIVE-EXPIRE 0
		SET text hello
		SET empty ""
		SET "bin\xff\x00" "\x00\xfe\n"
		MSET int8 -7 int16 -30000 int32 2000000000 int64 -9223372036854775808 padded 007 42 "integer key"
		SET lzf $long
		SET later soon PXAT 4102444800123
		SET expired gone PX 50
		RPUSH list a b 3
		SADD set:ints 1 2
		SADD set:small a b
		SADD set:large $long b
		HSET hash:small f v
		HSET hash:large f $long
		HSET hash:small:ttl f v g w
		HEXPIREAT hash:small:ttl 4102444800 FIELDS 1 f
		HSET hash:large:ttl f $long g w
		HEXPIREAT hash:large:ttl 4102444800 FIELDS 1 f
		ZADD zset:small 1.5 a
		ZADD zset:large 1.5 $long
		XADD stream 1-1 f v
		XADD stream 2-1 f w
		XGROUP CREATE stream g 0
		XREADGROUP GROUP g c STREAMS stream >
		XNACK stream g FAIL IDS 1 1-1
		XADD stream IDMP producer id * f x
		ARSET array 0 short 1 3.5 $long
		ARINSERT array x
		VADD vectors VALUES 2 1 0 a
		FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
		SELECT 3
		SET text three
		DEBUG SLEEP 0.1
		SAVE
	END
	grep ERR replies | cut -c1-70 >&2 || true
	cp dump.rdb "$out.rdb"
}

shard() {
	"$server" --bind 127.0.0.1 --port "$port" --save '' --cluster-enabled yes --cluster-require-full-coverage no >log & pid=$!
	await "$cli" -p "$port" ping
	"$cli" -p "$port" cluster addslotsrange 0 8000
	await "$cli" -e -p "$port" set b 1
	"$cli" -p "$port" set f 1
	"$cli" -p "$port" save
	cp dump.rdb "$out.rdb"
}

etcd() {
	local url=http://127.0.0.1:$port
	"$server" --listen-client-urls "$url" --advertise-client-urls "$url" --listen-peer-urls "http://127.0.0.1:$((port + 1))" >log 2>&1 & pid=$!
	ctl() { "$cli" --endpoints "$url" "$@"; }
	await ctl put changed old
	ctl put changed new
	ctl put deleted secret
	ctl del deleted
	ctl put again first
	ctl del again
	ctl put again second
	ctl put empty "" </dev/null
	ctl put leased held --lease "$(ctl lease grant 3600 | cut -d' ' -f2)"
	ctl snapshot save snapshot.db
	gzip -9n <snapshot.db >"$out.db.gz"
}

consul() {
	"$server" agent -dev -http-port "$port" -server-port $((port + 1)) -serf-lan-port $((port + 2)) -serf-wan-port -1 -dns-port -1 -grpc-port -1 >log 2>&1 & pid=$!
	export CONSUL_HTTP_ADDR=127.0.0.1:$port
	await "$cli" kv put app/name shop
	"$cli" kv put app/folder/
	"$cli" kv put -flags 18446744073709551615 app/flagged x
	"$cli" kv export >"$out.json"
}

"$kind"
