"""valkey-glide. Arguments: a name for the keys, and the port. See run.sh."""
import asyncio, itertools, sys
from glide import (AdvancedGlideClientConfiguration, ConditionalChange, ExpirySet, ExpiryType, GlideClient, GlideClientConfiguration,
                   NodeAddress, ProtocolVersion, RequestError)


def connect(port, protocol):
    # The default timeout of 250 ms is shorter than a failover.
    return GlideClient.create(GlideClientConfiguration([NodeAddress("127.0.0.1", port)], protocol=protocol, request_timeout=5000,
                                                       advanced_config=AdvancedGlideClientConfiguration(connection_timeout=5000)))


async def main(name, port):
    r, old = await connect(port, ProtocolVersion.RESP3), await connect(port, ProtocolVersion.RESP2)
    expiry = ExpirySet(ExpiryType.SEC, 600)
    assert await r.set(f"{name}:lock", "me", ConditionalChange.ONLY_IF_DOES_NOT_EXIST, expiry)
    assert not await old.set(f"{name}:lock", "other", ConditionalChange.ONLY_IF_DOES_NOT_EXIST, expiry)
    await r.set(f"{name}:session", "ada", expiry=expiry)

    counted = unknown = after = 0
    for i in itertools.takewhile(lambda _: after < 64, itertools.count()):
        try:
            await r.incr(f"{name}:page:{i % 16}")
            counted += 1
            after += await r.exists(["killed"])
        except RequestError as e:
            if "UNKNOWN" in str(e):
                unknown += 1
            elif "UNAVAILABLE" not in str(e):
                raise
        await asyncio.sleep(0.01)

    pages, cursor = [], None
    while cursor != b"0":
        cursor, keys = await r.scan(cursor or b"0", match=f"{name}:page:*", count=5)
        pages += keys
    total = sum(map(int, await r.mget(pages)))
    assert counted <= total <= counted + unknown, total
    assert await r.get(f"{name}:session") == b"ada" and await r.ttl(f"{name}:session") > 0
    assert await r.custom_command(["DELEX", f"{name}:lock", "IFEQ", "me"]) == 1
    print(f"{counted} visits acknowledged, {unknown} unknown, {total} stored")


asyncio.run(main(sys.argv[1], int(sys.argv[2])))
