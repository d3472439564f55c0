"""A cache that has evicted, on one node and on three.

The least bound is 64 MB, so ballast fills it for a while. With `volatile-ttl`, the keys with an earlier
deadline go first, and those without one stay. In the cluster, the last node is absent meanwhile, and still
has the evicted values.
"""

import math
import random
import shutil
from contextlib import suppress

from resp_kv.shell.storage.own_files import CHECKPOINT
from tests.e2e.released.release import ask
from tests.e2e.server import eventually

CACHES = 0, 1                              # in a cluster, a spread and a whole cache
EVICTING = ("--eviction-databases", "0-2", "--eviction-disk-bytes", "64mb", "--eviction-policy",
            "volatile-ttl")
BALLAST_DATABASE = 2                       # a cache, too
DEADLINE_MS = 7_258_118_400_008
FIELDS = {"small": 5, "large": 300}
STRINGS = 20
BALLAST = random.Random(0).randbytes(100_000)      # an archive stores it only once
BALLAST_KEYS_MAX = 5000
EMPTIED_BYTES_MAX = 16 << 20               # hints keep some, and little dead data is not worth a rewrite


def write_entries(write, prefix, has_ttl):
    """Return the keys that each cache has got."""
    strings = [f"{prefix}:{number}" for number in range(STRINGS)]
    hashes = {f"{prefix}:{size} hash": count for size, count in FIELDS.items()}
    for database in CACHES:
        write.select(database)
        for key in strings:
            write("SET", key, f"value of {key}")
        for key, count in hashes.items():
            write("HSET", key, *[word for field in range(count) for word in (field, f"value of {key}")])
        for key in (*strings, *hashes) if has_ttl else ():
            write("PEXPIREAT", key, DEADLINE_MS)
    return [*strings, *hashes]


def evict(write, keys):
    """Add ballast until these keys have left the caches, and delete it again."""
    def are_gone(database):
        write.select(database)
        return not ask(write.link, "EXISTS", *keys)

    count = 0
    while not all(map(are_gone, CACHES)):
        assert count < BALLAST_KEYS_MAX
        with write.node.client(db=BALLAST_DATABASE) as client:
            for number in range(count, count + 20):
                client.set(f"ballast:{number}", BALLAST, pxat=DEADLINE_MS + 1 + number)
        count += 20
    write.select(BALLAST_DATABASE)
    ask(write.link, "FLUSHDB")


def await_reclaiming(nodes):
    """The ballast shall not be a part of the fixture."""
    for node in nodes:
        ask(node.link(), "SAVE")
        eventually(lambda node=node: table_bytes(node) < EMPTIED_BYTES_MAX)
        shutil.rmtree(node.data / CHECKPOINT)


def table_bytes(node):
    with suppress(FileNotFoundError):      # a compaction has just ended
        return sum(path.stat().st_size for path in node.data.glob("*.sst"))
    return math.inf


def evicted_keys(nodes):
    return sum(node.client().info("stats")["evicted_keys"] for node in nodes)
