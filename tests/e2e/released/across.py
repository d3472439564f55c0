"""Two transactions across slots that their nodes leave unfinished, and what must become of them.

    decided      is committed at its home and one more partition, and holds its other keys: all of it counts
    undecided    holds all its keys: none of it counts
"""

from collections import defaultdict

from resp_kv.routing.across.parts import decoded_part
from tests.e2e.across.test_backups_and_dumps import is_part
from tests.e2e.released.release import ask
from tests.e2e.server import eventually

DEADLINE_MS = 7_258_118_400_007
FIELDS = 300
NAMES = ("counter", "hash", "list", "deleted", "created")
BEFORE = ["10", DEADLINE_MS, "0", FIELDS, ["first"], "here", None]
AFTER = ["11", DEADLINE_MS, "1", FIELDS, ["first", "second"], None, "new"]
OUTCOMES = {"decided": AFTER, "undecided": BEFORE}


def keys_of(transaction):
    return [f"across:{transaction}:{name}" for name in NAMES]


def leave_across_slots(nodes, write):
    """Each of two nodes, which run stalling.py, begins one."""
    write.select(0)
    for node, transaction in zip(nodes, OUTCOMES, strict=True):
        counter, large, queue, deleted, created = keys_of(transaction)
        write("SET", counter, 10, "PXAT", DEADLINE_MS)
        write("HSET", large, *[word for field in range(FIELDS) for word in (field, 0)])
        write("RPUSH", queue, "first")
        write("SET", deleted, "here")
        write("EXISTS", created)
        node.link().send([line.encode().split() for line in (
            "MULTI", f"INCR {counter}", f"HINCRBY {large} 0 1", f"RPUSH {queue} second", f"DEL {deleted}",
            f"SET {created} new", "EXEC")])
        eventually(lambda node=node: "an attempt stands still" in node.log)


def outcomes_at(link):
    """Return what OUTCOMES has. The reads wait for keys that are held."""
    def shown(counter, large, queue, deleted, created):
        return [ask(link, *command) for command in (
            ("GET", counter), ("PEXPIRETIME", counter), ("HGET", large, 0), ("HLEN", large),
            ("LRANGE", queue, 0, -1), ("GET", deleted), ("GET", created))]

    return {transaction: shown(*keys_of(transaction)) for transaction in OUTCOMES}


def attempts_in(records):
    """Return the stored parts of each attempt."""
    attempts = defaultdict(list)
    for part in [decoded_part(record.value) for record in records if record.value and is_part(record.key)]:
        attempts[part.header.lane].append(part)
    return list(attempts.values())
