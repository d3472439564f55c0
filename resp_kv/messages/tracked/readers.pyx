"""The tracking table: which clients have read which keys.

Each Reader also knows its own keys, so that they can go when it does. That takes several turns for many keys.
"""

cimport cython
from resp_kv.resp.writer cimport ReplyBuffer

from collections import OrderedDict

from cluster.placement.keys import slot_of
from resp_kv.shrinking import shrink

SWEPT_AT_ONCE = 2000

cdef enum:                             # estimates
    KEY_BYTES = 250
    ITEM_BYTES = 120                   # beside the reader's copy of the name


@cython.final
cdef class Reader:
    cdef readonly object client        # None once it has left
    cdef readonly dict keys
    cdef dict alone                    # the readers of each key that nobody else has read

    def __init__(self, client):
        self.client = client
        self.keys = {}
        self.alone = {self: None}


@cython.final
cdef class ReaderTable:
    """An *item* is one reader of one key. `call_later(ms, callback)` is that of the host."""

    cdef object call_later
    cdef readonly object keys          # key -> {Reader: None}, the first to be read in front
    cdef readonly dict readers         # by client
    cdef list departed                 # Readers whose keys have yet to go
    cdef bint has_timer
    cdef readonly Py_ssize_t items
    cdef readonly Py_ssize_t size      # in bytes
    cdef readonly dict keys_by_slot    # on a cluster: how many each slot has, if any

    def __init__(self, call_later):
        self.call_later = call_later
        self.keys = OrderedDict()
        self.readers = {}
        self.departed = []

    def count_slots(self):
        """Call it before any client has read."""
        self.keys_by_slot = {}

    def add(self, client, keys):
        cdef Reader reader = self.readers.get(client) or self.readers.setdefault(client, Reader(client))
        for key in keys:
            if key in reader.keys:
                continue
            reader.keys[key] = None
            self.items += 1
            self.size += ITEM_BYTES + len(key)
            others = self.keys.get(key)
            if others is None:
                self.keys[key] = reader.alone
                self.size += KEY_BYTES
                self.count_in_slot(key, 1)
            elif len(others) == 1:
                self.keys[key] = others | reader.alone
            else:
                others[reader] = None

    def remove(self, Reader reader, key):
        del reader.keys[key]
        self.unlink(reader, key)
        shrink(reader.keys)
        shrink(self.keys)

    def take_oldest(self, Py_ssize_t keys_max, Py_ssize_t bytes_max):
        """Remove keys until both limits hold, of which 0 is none. Return those of each reader."""
        cdef dict taken = {}, readers
        cdef Reader reader
        while 0 < keys_max < len(self.keys) or 0 < bytes_max < self.size:
            key, readers = self.keys.popitem(False)
            self.items -= len(readers)
            self.size -= KEY_BYTES + len(readers) * (ITEM_BYTES + len(key))
            self.count_in_slot(key, -1)
            for reader in readers:
                del reader.keys[key]
                taken.setdefault(reader, []).append(key)
        return taken

    cdef unlink(self, Reader reader, key):
        self.items -= 1
        self.size -= ITEM_BYTES + len(key)
        readers = self.keys[key]
        if len(readers) > 1:
            del readers[reader]
            shrink(readers)
            return
        del self.keys[key]
        self.size -= KEY_BYTES
        self.count_in_slot(key, -1)

    cdef count_in_slot(self, key, int change):
        if self.keys_by_slot is None:
            return
        slot = slot_of(key)
        if count := self.keys_by_slot.get(slot, 0) + change:
            self.keys_by_slot[slot] = count
        else:
            del self.keys_by_slot[slot]

    def clear(self):
        cdef Reader reader
        for reader in [*self.readers.values(), *self.departed]:
            reader.alone.clear()       # a cycle of references
        self.keys.clear()
        self.readers.clear()
        self.departed.clear()
        self.items = self.size = 0
        if self.keys_by_slot is not None:
            self.keys_by_slot.clear()

    def leave(self, client):
        cdef Reader reader = self.readers.pop(client, None)
        if reader is not None:
            reader.client = None
            self.departed.append(reader)
            self.sweep()

    def sweep(self):
        """Remove some keys of the readers that have left, and the others later."""
        cdef Reader reader
        for _ in range(SWEPT_AT_ONCE):
            if not self.departed:
                break
            reader = self.departed[-1]
            if reader.keys:
                self.unlink(reader, reader.keys.popitem()[0])
            else:
                self.departed.pop()
                reader.alone.clear()
        shrink(self.keys)
        if self.departed and not self.has_timer:
            self.has_timer = True
            self.call_later(1, self.sweep_on)

    def sweep_on(self):
        self.has_timer = False
        self.sweep()


def each_behind(bytes head, list keys):
    """Return a message for each key: the head, and then the key as a bulk string."""
    cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
    cdef bytes key
    for key in keys:
        out.raw(head, len(head))
        out.bulk(key, len(key))
    return out.start[:out.size]
