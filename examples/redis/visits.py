"""redis-py. Arguments: a name for the keys, and the port. See run.sh."""
import itertools, sys, time
import redis
from redis.cache import CacheConfig

name, port = sys.argv[1], int(sys.argv[2])
r = redis.Redis(port=port, decode_responses=True)

assert r.set(f"{name}:lock", "me", nx=True, ex=600)
assert not r.set(f"{name}:lock", "other", nx=True, ex=600)
assert r.pipeline(transaction=False).set(f"{name}:session", "a", ex=600).append(f"{name}:session", "da").execute() == [True, 3]

# What cannot be kept is refused: a transaction as a whole, and caching in the client.
for attempt in r.pipeline().set(f"{name}:session", "eve").execute, lambda: redis.Redis(port=port, cache_config=CacheConfig()).get("k"):
    try:
        attempt()
    except redis.RedisError:
        continue
    sys.exit("not refused")

counted = unknown = after = 0
for i in itertools.takewhile(lambda _: after < 64, itertools.count()):
    try:
        r.incr(f"{name}:page:{i % 16}")
        counted += 1
        after += r.exists("killed")
    except redis.ResponseError as e:
        if str(e).startswith("UNKNOWN"):
            unknown += 1
        elif not str(e).startswith("UNAVAILABLE"):
            raise
    time.sleep(0.01)

total = sum(map(int, r.mget(list(r.scan_iter(f"{name}:page:*", count=5)))))
assert counted <= total <= counted + unknown, total
assert r.get(f"{name}:session") == "ada" and r.ttl(f"{name}:session") > 0
assert r.delex(f"{name}:lock", ifeq="me") == 1
print(f"{counted} visits acknowledged, {unknown} unknown, {total} stored")
