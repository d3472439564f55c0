"""Counting the items of a collection into an empty index, in steps, while writes go on.

A walk lists the next keys from a snapshot, in a thread. The loop then reads each of them as it is by now, and
moves the index's cursor past it. Below the cursor the index follows writes by itself. Of a write beyond the
cursor only the key is noted, since the snapshot may lack it.
"""

from bisect import bisect_left

from cluster.errors import DamagedStore, StoreError
from cluster.items.index cimport ItemIndex
from cluster.items.layout cimport stored_at

from cluster.items.listing import Recount

KEYS_AT_ONCE, KEYS_PER_STEP = 1000, 400
NO_ROOM_MS = 20


cdef class Scan:
    """Goes on as long as it is the `scan` of its index. `error` is the StoreError that has closed that."""

    cdef ItemIndex index
    cdef object env
    cdef bytes end, following              # of all items, and of those that are listed; None: no more
    cdef list keys                         # listed and not counted yet, ascending
    cdef set noted
    cdef Py_ssize_t dead                   # the records that the walk has passed between those keys
    cdef readonly object error
    cdef public object wake                # called when it has ended, unless it is None

    def __init__(self, env, ItemIndex index):
        self.env, self.index, self.end, self.noted = env, index, index.items + b"\xff", set()

    def begin(self):
        """Raises StoreError."""
        cdef list found = self.env.store.read_dots(
            stored_at(self.index.cursor), stored_at(self.end), KEYS_AT_ONCE, True)
        if found is None:
            self.index.scan = self
            self.walk()
        else:
            self.index.count_up_to([self.end[:1] + key[1:] for key in found[::4]], None)

    def note(self, bytes key):
        """An item at or beyond the cursor was stored."""
        if self.keys is None:
            self.noted.add(key)
        elif self.following is None or key < self.following:
            at = bisect_left(self.keys, key)
            if self.keys[at:at + 1] != [key]:
                self.keys.insert(at, key)

    def walk(self):
        self.keys = None
        self.env.walk(Recount(self.index.cursor, self.end, self.index.cover), self.listed)

    def listed(self, listing):
        if self.index.scan is not self or listing.aborted:
            return
        if listing.error is not None:
            return self.fail(DamagedStore(f"IOERR {listing.error}"))
        self.keys, self.following = [version.key for version in listing.versions], listing.stopped_at
        self.dead = listing.dead
        while self.noted:
            self.note(self.noted.pop())
        self.step()

    def step(self):
        if self.index.scan is not self:
            return
        try:
            if not self.env.store.has_room_to_remove():
                self.env.call_later(NO_ROOM_MS, self.step)
                return
            some, self.keys = self.keys[:KEYS_PER_STEP], self.keys[KEYS_PER_STEP:]
            self.index.count_up_to(some, self.keys[0] if self.keys else self.following)
            if some and self.dead:
                share = self.dead * len(some) // (len(some) + len(self.keys))
                self.dead -= share
                self.index.note_dead(some[-1], share)
        except StoreError as error:
            return self.fail(error)
        except ValueError as error:
            return self.fail(StoreError(f"IOERR {error}"))
        if self.keys:
            self.env.call_later(0, self.step)
        elif self.following is not None:
            self.walk()
        else:
            self.index.scan = None
            self.end_wait()

    def fail(self, error):
        self.error = error
        self.index.close()
        self.end_wait()

    def end_wait(self):
        if self.wake is not None:
            self.wake()
