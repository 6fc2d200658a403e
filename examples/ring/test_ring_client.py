"""python3 -m unittest in this directory, with a cluster of several nodes at QUORATE_URL."""

import json
import os
import pathlib
import unittest
from urllib.request import Request, urlopen

import ring_client

URL = os.environ.get("QUORATE_URL", "http://127.0.0.1:7400")
VECTORS = json.loads(pathlib.Path(__file__).with_name("vectors.json").read_text("utf-8"))


def create(name, **properties):
    body = json.dumps({"name": name, **properties}).encode()
    urlopen(Request(URL + "/v1/buckets", body, {"Content-Type": "application/json"}), timeout=30).close()
    return ring_client.Bucket(URL, name)


class Test(unittest.TestCase):
    def put(self, bucket, key, headers={}):
        status, reply, body = bucket.request("PUT", key, b"v", {"Quorate-Timeout": "30s", **headers})
        self.assertEqual(status, 204, body)
        return reply

    def test_vectors(self):
        for v in VECTORS:
            with self.subTest(v["about"]):
                position = ring_client.key_hash(v["bucket"], bytes.fromhex(v["key_hex"]), v.get("tags", False))
                self.assertEqual(f"{position:016x}", v["hash_hex"])
                for count, partition in v["partition_of"].items():
                    self.assertEqual(ring_client.partition_of(position, int(count)), partition)

    def test_nodes_agree(self):
        for bucket in create("example-ring", n=1), create("example-ring-tags", mode="strong", tags=True):
            for v in VECTORS:
                key = bytes.fromhex(v["key_hex"])
                self.assertEqual(int(self.put(bucket, key)["Quorate-Partition"]), bucket.partition(key)["id"])

    def test_owners_accept(self):
        bucket = create("example-ring", n=1)
        for key in (b"k%d" % i for i in range(20)):
            self.put(bucket, key, {"Quorate-Route": "owner"})

    def test_old_ring_and_dead_owner(self):
        bucket = create("example-ring", n=1)
        owner = bucket.owners(b"k")[0]
        url = bucket.urls[owner]
        bucket.ring["ring_version"], bucket.urls[owner] = 1, "http://127.0.0.1:1"
        self.put(bucket, b"k")
        self.assertEqual(bucket.urls[owner], url)
