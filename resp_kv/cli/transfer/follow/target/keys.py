"""The keys in which an import keeps its state at the target. All of them are deleted at the switch.

    RECORD      a hash in the first followed database: the lease, and the checkpoint
    CLAIM       stands in for the record in another database, while a command deletes or moves the record
    markers     the position of the last command that was applied: one for each shard of the source in a whole
                database, and one for each slot in a spread database
    WAITING, HELD, MOVED     the index of deadlines in each database (deadlines.py)
    DOUBTFUL    the keys of each database that may differ from the source's (doubts.py)
    JOURNAL     transactions that are being applied in several scripts (journal.py)
"""

from functools import cache

from redis.crc import key_slot

from resp_kv import import_record
from resp_kv.cli.transfer.large.staging_key import suffixes

PREFIX, RECORD = import_record.PREFIX, import_record.RECORD
CLAIM, WAITING, HELD, MOVED, DOUBTFUL, JOURNAL = [
    PREFIX + b"{state}:" + name
    for name in (b"claim", b"waiting", b"held", b"moved", b"doubtful", b"journal")]


def shard_marker(shard: int) -> bytes:
    return PREFIX + b"{state}:offset:%d" % shard


@cache
def slot_marker(slot: int) -> bytes:
    return PREFIX + b"offset:{%b}" % suffixes()[slot]


def marker_beside(key: bytes) -> bytes:
    return slot_marker(key_slot(key))
