"""The loads of the aging benchmark, and of its short form in tests/sim/aging.

Each operation makes one thing and ends the one that was made `live` operations earlier, so the live data
stays the same. In the commands of a row,

    <new>, <old>    are the numbers of those two operations, always with as many digits
    <half>          is a number between them
    <value>         is 100 bytes that do not compress
"""

from collections.abc import Iterator
from dataclasses import dataclass
from hashlib import shake_128
from typing import Any

Command = list[bytes]

RATIO_MAX = 1.2
OLD_UNITS = 10
MARKER_BYTES = 80                  # on each node at most, with its share of the hints
FIRST_NUMBER = 200_000_000
VALUE_BYTES = 100
SMALL, LARGE = 16, 300             # items of a collection that is one record, and of one that is not
KEYS = 200
BATCH = 50                         # operations that are sent together
DAY_S = 86_400


@dataclass(frozen=True)
class Row:
    """`reads` follow each batch of operations. The reply of `size` must be `live`."""

    name: str
    live: int
    makes: str
    ends: str = ""
    reads: str = ""
    size: str = ""
    begins: str = ""
    held_bytes: int = MARKER_BYTES     # that an operation may leave on each disk, for an absent node
    reconnects: bool = False           # for each operation
    weight: int = 1                    # a unit of history has so many times fewer operations

    def filling(self) -> list[Command]:
        """Return the commands that make the live data."""
        return self.commands(self.begins, 0) + [
            command for number in range(-self.live, 0) for command in self.commands(self.makes, number)]

    def batches(self, first: int, count: int) -> Iterator[list[Command]]:
        """Yield the commands of `count` operations, of which `first` have run before."""
        step = 1 if self.reconnects else BATCH
        for start in range(first, first + count, step):
            numbers = range(start, min(start + step, first + count))
            batch = [command for number in numbers
                     for command in self.commands(f"{self.makes}; {self.ends}", number)]
            yield batch + self.commands(self.reads, numbers[-1])

    def commands(self, template: str, number: int) -> list[Command]:
        new = FIRST_NUMBER + number
        for name, meant in (("<new>", new), ("<old>", new - self.live), ("<half>", new - self.live // 2)):
            template = template.replace(name, str(meant))
        value = shake_128(b"%d" % new).digest(VALUE_BYTES)
        return [[value if word == b"<value>" else word for word in line.split()]
                for line in template.encode().split(b";") if line.strip()]


def of_keys(name: str, makes: str, ends: str, reads: str = "", **rest: Any) -> Row:
    return Row(name, KEYS, makes, ends, reads, "DBSIZE", **rest)


def small_and_large(name: str, makes: str, ends: str, reads: str, size: str, **rest: Any) -> list[Row]:
    return [Row(f"{name}-{kind}", live, makes, ends, reads, size, **rest)
            for kind, live in (("small", SMALL), ("large", LARGE))]


ADD_ENTRY = "XADD k <new>-1 f <value>"
TRIM = "XTRIM k MINID <old>-2"
MEMBER_COUNT = 150
MEMBERS = " ".join(f"<new>:{member}" for member in range(MEMBER_COUNT))
LONG_COMMENT = "--" + "x" * 8192   # 500 such scripts fill their cache

TYPES = {
    "strings": [
        of_keys("strings-deleted", "SET k<new> <value>", "DEL k<old>; GET k<half>"),
        of_keys("strings-expiring", f"SET k<new> <value> EX {DAY_S}", "PEXPIRE k<old> 1; GET k<half>"),
        Row("sessions", 0, "SET k<new> <value> PX 20", size="DBSIZE"),
        of_keys("counters", "INCR k<new>", "INCR k<half>; DEL k<old>"),
        Row("counter-reset", 1, "DEL k; INCR k; INCR k", size="DBSIZE"),
    ],
    "keyspace": [
        of_keys("keys-counted", "SET k<new> <value>", "DEL k<old>", "DBSIZE"),
        of_keys("keys-scanned", "SET k<new> <value>", "DEL k<old>", "SCAN 0 COUNT 1000; RANDOMKEY"),
        Row("flushes", 1, "FLUSHDB; SET k<new> <value>", "GET k<new>", size="DBSIZE", held_bytes=0,
            weight=15),
    ],
    "hashes": [
        of_keys("hashes-deleted", "HSET k<new> f <value> g 1", "DEL k<old>; HGETALL k<half>"),
        of_keys("hashes-expiring", "HSET k<new> f <value> g 1", "PEXPIRE k<old> 1; HGETALL k<half>",
                held_bytes=2 * (VALUE_BYTES + MARKER_BYTES)),
        *small_and_large("hash", "HSET k <new> <value>", "HDEL k <old>; HGET k <half>", "HGETALL k",
                         "HLEN k"),
    ],
    "fields": [
        of_keys("hashes-with-ttls", f"HSETEX k<new> EX {DAY_S} FIELDS 1 f <value>", "DEL k<old>", weight=3),
        *small_and_large("fields", f"HSETEX k EX {DAY_S} FIELDS 1 <new> <value>",
                         "HPEXPIRE k 1 FIELDS 1 <old>", "HGETALL k", "HLEN k", held_bytes=2 * MARKER_BYTES,
                         weight=4),
    ],
    "sets": [
        *small_and_large("set", "SADD k <new>", "SREM k <old>; SISMEMBER k <half>", "SMEMBERS k", "SCARD k"),
        Row("set-refilled", 1, f"DEL k; SADD k {MEMBERS}", "SREM k <new>:0; SMEMBERS k", size="DBSIZE",
            held_bytes=MEMBER_COUNT * MARKER_BYTES, weight=50),
        Row("sets-deleted", 10, f"SADD k<new> {MEMBERS}", "DEL k<old>", size="DBSIZE",
            held_bytes=MEMBER_COUNT * MARKER_BYTES, weight=50),
        *small_and_large("zset", "ZADD k <new> <new>", "ZPOPMIN k; ZRANK k <half>", "ZRANGE k 0 -1",
                         "ZCARD k"),
    ],
    "queues": [
        *small_and_large("list", "RPUSH k <value>", "LPOP k", "LRANGE k 0 -1", "LLEN k"),
        *small_and_large("stream", ADD_ENTRY, TRIM, "XRANGE k - +", "XLEN k"),
        *small_and_large("consumers", f"{ADD_ENTRY}; XREADGROUP GROUP g c<new> STREAMS k >",
                         f"XACK k g <old>-1; XGROUP DELCONSUMER k g c<old>; {TRIM}", "XPENDING k g", "XLEN k",
                         begins="XGROUP CREATE k g 0 MKSTREAM", held_bytes=2 * MARKER_BYTES, weight=15),
        Row("groups", SMALL,
            f"XGROUP CREATE k g<new> $ MKSTREAM; {ADD_ENTRY}; XREADGROUP GROUP g<new> c STREAMS k >",
            "XGROUP DESTROY k g<old>; XDEL k <old>-1", "XINFO GROUPS k", "XLEN k",
            held_bytes=2 * MARKER_BYTES, weight=15),
    ],
    "json": [
        of_keys("json-deleted", 'JSON.SET k<new> $ {"id":<new>,"tags":[1]}', "DEL k<old>; JSON.GET k<half>",
                weight=3),
        *small_and_large("json", 'JSON.MERGE k $ {"m<new>":[<new>]}', 'JSON.MERGE k $ {"m<old>":null}',
                         "JSON.GET k", "JSON.OBJLEN k", begins="JSON.SET k $ {}", held_bytes=0, weight=15),
    ],
    "clients": [
        Row("scripts", 600, f"EVAL return(<new>){LONG_COMMENT} 1 k", held_bytes=0, weight=15),
        Row("channels", KEYS, "SUBSCRIBE c<new>; PSUBSCRIBE p<new>*",
            "UNSUBSCRIBE c<old>; PUNSUBSCRIBE p<old>*", held_bytes=0, weight=3),
        Row("connections", 1, "CLIENT SETNAME c<new>; INCR k; WATCH k<new>; SUBSCRIBE c<new>", size="DBSIZE",
            held_bytes=0, reconnects=True, weight=15),
    ],
}
ROWS = {row.name: row for rows in TYPES.values() for row in rows}
SETUPS = ("one", "spread", "whole", "spread-down", "whole-down")


def can_run(row: Row, setup: str) -> bool:
    """FLUSHDB of a spread database is refused while a node is down."""
    return setup != "spread-down" or "FLUSHDB" not in row.makes
