# redis-cli. Arguments: a name for the keys, and the port. See run.sh.
set -euo pipefail
name=$1 port=$2
r() { redis-cli -p "$port" "$@"; }
check() { "${@:2}" || { echo "wrong: $1" && exit 1; }; }

check "a free lock is taken" [ "$(r set "$name:lock" me nx ex 600)" = OK ]
check "a held lock is not" [ "$(r set "$name:lock" other nx ex 600)" = "" ]
r set "$name:session" ada ex 600 >/dev/null

counted=0 unknown=0 after=0
for ((i = 0; after < 64; i++)); do
  reply=$(r incr "$name:page:$((i % 16))")
  case $reply in
  [0-9]*) counted=$((counted + 1)) ;;
  UNKNOWN*) unknown=$((unknown + 1)) ;;
  UNAVAILABLE*) ;;
  *) check "$reply" false ;;
  esac
  if [ "$(r exists killed)" = 1 ]; then after=$((after + 1)); fi
done

mapfile -t pages < <(r --scan --pattern "$name:page:*")
total=$(($(r mget "${pages[@]}" | paste -sd+)))
check "$total visits" [ "$total" -ge $counted -a "$total" -le $((counted + unknown)) ]
check "the session" [ "$(r get "$name:session")" = ada -a "$(r ttl "$name:session")" -gt 0 ]
check "the lock is released" [ "$(r delex "$name:lock" ifeq me)" = 1 ]
echo "$counted visits acknowledged, $unknown unknown, $total stored"
