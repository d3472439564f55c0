"""Which entries a consumer group has finished (docs/decisions/0008-merge-on-write.md).

    receipt    hlc:u64 actor:u64  ->  id*

A node appends only to receipts that it began itself, so two sides of a cut never overwrite each other's.
Losing a receipt makes its entries be delivered again, and never loses one.
"""

from struct import Struct
from zlib import crc32

from cluster.collections.ids import Ids

NAME = Struct(">QQ")
ID_BYTES = 16
RECEIPT_BYTES_MAX = 16 * ID_BYTES
SAMPLES = 2                        # looked at for each new receipt, so stale ones go faster than new come


class Receipts:
    """Methods that change it return {name: receipt, or None for gone}, to be stored."""

    __slots__ = ("stored",)

    def __init__(self):
        self.stored = Ids()

    def portions(self, count):
        """Yields all ids, in lists of about `count`."""
        receipts = count * ID_BYTES // RECEIPT_BYTES_MAX + 1
        for start in range(0, len(self.stored), receipts):
            yield [id for _, receipt in self.stored.slice(start, receipts) for id in ids_in(receipt)]

    def add(self, id, stamp, entries):
        """`stamp`: a new (timestamp, actor). `entries`: the ids that the stream still has."""
        new_name, changes = NAME.pack(*stamp), {}
        name, receipt = self.stored.last() or (b"", b"")
        if name[8:] != new_name[8:] or len(receipt) >= RECEIPT_BYTES_MAX:
            name, receipt, changes = new_name, b"", self.prune(new_name, entries)
        changes[name] = receipt + id
        self.stored.put(name, changes[name])
        return changes

    def prune(self, seed, entries):
        """Drop some whose entries are all gone: the oldest, for XTRIM, and a few at random, for XDEL."""
        changes = {}
        for draw in (0, *[crc32(seed, sample) for sample in range(SAMPLES)]):
            for name, receipt in self.stored.slice(draw % max(len(self.stored), 1), 1):
                if not any(id in entries for id in ids_in(receipt)):
                    self.stored.remove(name)
                    changes[name] = None
        return changes

    def clear(self):
        stored, self.stored = self.stored, Ids()
        return {name: None for name, _ in stored.slice(0, len(stored))}


def ids_in(receipt):
    return [receipt[at:at + ID_BYTES] for at in range(0, len(receipt), ID_BYTES)]
