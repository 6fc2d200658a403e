"""A ring-aware quorate client: it sends each request straight to a node that owns the key.

It uses only the standard library. README.md explains the steps.
"""

import json
import secrets
import struct
import sys
import time
from urllib.error import HTTPError
from urllib.parse import quote, urlsplit
from urllib.request import Request, urlopen

MASK = 2**64 - 1  # all arithmetic is on unsigned 64-bit numbers
C1, C2 = 0x87C37B91114253D5, 0x4CF5AD432745937F


def _rotate(x, bits):
    return (x << bits | x >> (64 - bits)) & MASK


def _finish(x):
    x = (x ^ x >> 33) * 0xFF51AFD7ED558CCD & MASK
    x = (x ^ x >> 33) * 0xC4CEB9FE1A85EC53 & MASK
    return x ^ x >> 33


def murmur3(data: bytes) -> int:
    """Returns the first 64 bits of MurmurHash3_x64_128 with seed 0, unsigned."""
    h1 = h2 = 0
    for at in range(0, len(data), 16):
        block = data[at : at + 16]
        k1, k2 = struct.unpack("<QQ", block.ljust(16, b"\0"))
        k1 = _rotate(k1 * C1 & MASK, 31) * C2 & MASK
        k2 = _rotate(k2 * C2 & MASK, 33) * C1 & MASK
        if len(block) == 16:
            h1 = ((_rotate(h1 ^ k1, 27) + h2) * 5 + 0x52DCE729) & MASK
            h2 = ((_rotate(h2 ^ k2, 31) + h1) * 5 + 0x38495AB5) & MASK
        else:
            h1, h2 = h1 ^ k1, h2 ^ k2
    h1, h2 = h1 ^ len(data), h2 ^ len(data)
    h1 = (h1 + h2) & MASK
    h2 = (h2 + h1) & MASK
    return (_finish(h1) + _finish(h2)) & MASK


def key_hash(bucket: str, key: bytes, tags: bool = False) -> int:
    """Returns a key's position on the ring. tags is the bucket's property of that name."""
    if tags:
        tag, closed, _ = key.partition(b"{")[2].partition(b"}")
        if tag and closed:
            key = tag
    return murmur3(bucket.encode() + b"\0" + key)


def partition_of(position: int, partitions: int) -> int:
    """Returns the high 64 bits of the unsigned 128-bit product."""
    return position * partitions >> 64


class Bucket:
    """One bucket of the cluster at endpoint, such as "http://127.0.0.1:7400". Not for several threads."""

    def __init__(self, endpoint: str, name: str):
        self.endpoint, self.name = endpoint, name
        self.refresh(endpoint)

    def refresh(self, node: str):
        """Fetches the ring and the bucket's properties from a node."""
        with urlopen(f"{node}/v1/buckets/{self.name}", timeout=5) as response:
            self.properties = json.load(response)
        with urlopen(f"{node}/v1/cluster/ring", timeout=5) as response:
            self.ring = json.load(response)
        scheme = urlsplit(self.endpoint).scheme
        self.urls = {n["name"]: f"{scheme}://{n['api']}" for n in self.ring["nodes"] if n["state"] != "retired"}

    def partition(self, key: bytes) -> dict:
        """Returns the ring's entry for the key's partition."""
        partitions = self.ring["partitions"]
        position = key_hash(self.name, key, self.properties.get("tags", False))
        return partitions[partition_of(position, len(partitions))]

    def owners(self, key: bytes) -> list:
        """Returns the names of the key's owners, the best first."""
        partition = self.partition(key)
        if self.properties["mode"] == "strong":
            return sorted(partition["replicas"], key=lambda name: name != partition["primary"])
        return partition["replicas"][: self.properties["n"]]

    def request(self, method: str, key: bytes, value: bytes = None, headers: dict = None):
        """Returns the status, headers and body of the first node that answers.

        Raises OSError if none does, or if a write is refused after an attempt that got no answer:
        not_applied speaks only of its own attempt. The outcome of a write is then unknown.
        """
        headers = {"Quorate-Ring": str(self.ring["ring_version"]), **(headers or {})}
        if value is not None:
            headers.setdefault("Content-Type", "application/octet-stream")
        if method != "GET":  # makes it safe to try the next node
            headers.setdefault("Idempotency-Key", f"{int(time.time() * 1000)}-{secrets.token_hex(12)}")
        path = f"/v1/kv/{self.name}/{quote(key, safe='')}"
        owners = [self.urls[name] for name in self.owners(key) if name in self.urls]
        unanswered = None  # the error of a write that may have arrived
        for node in dict.fromkeys([*owners, *self.urls.values(), self.endpoint]):  # the others forward
            try:
                status, reply, body = _send(Request(node + path, value, headers, method=method))
            except OSError as error:
                failure = error
                if method != "GET" and not isinstance(getattr(error, "reason", None), ConnectionRefusedError):
                    unanswered = error
                continue
            if int(reply.get("Quorate-Ring", 0)) not in (0, self.ring["ring_version"]):  # lower after a rollback
                try:
                    self.refresh(node)
                except OSError:
                    pass  # the old ring only costs a hop, and the next reply brings us here again
            if unanswered and status >= 400 and status != 412:  # a failed condition holds for all attempts
                raise unanswered
            return status, reply, body
        raise failure


def _send(request):
    try:
        response = urlopen(request, timeout=10)
    except HTTPError as error:  # a status such as 404 is an answer too
        response = error
    with response:
        return response.status, response.headers, response.read()


if __name__ == "__main__":
    bucket = Bucket(sys.argv[1] if len(sys.argv) > 1 else "http://127.0.0.1:7400", "default")
    for key in b"apple", b"pear", b"plum":
        status, reply, _ = bucket.request("PUT", key, b"ripe")
        print(f"{key.decode()}: partition {bucket.partition(key)['id']}, owners {bucket.owners(key)},",
              f"{status} from {reply['Quorate-Served-By']}")
