"""RENAME and COPY of a collection that is too large for one entry of the log.

The items are written to the target's replicas in portions, as plain writes, while the command keeps both keys
locked and other keys are served. They belong to a new generation (items/layout.pyx), which no head names yet,
so nobody sees them. The command then runs again, and writes only heads. If it fails before that, the items
count as dead once the line has passed them; until it has ended, this node holds the line back.

A plain SET takes no lock. So both keys are read again at the end, and the copy is good only if neither has
changed.
"""

from cluster.atomic.view cimport View
from cluster.errors import StoreError
from cluster.items.index cimport ItemIndex
from cluster.items.layout cimport LiveItem, live_item, prefix_for, put_version, subkey_of
from cluster.items.replica cimport IndexedReplica
from cluster.placement.keys cimport KIND_BYTES
from cluster.requests.request cimport Request, Sink
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

from cluster.items.listing import Listing
from cluster.quorum.failure import refusal

ITEMS_PER_PORTION, BYTES_PER_PORTION = 500, 512 << 10
WATCH_MS, NO_ROOM_MS = 50, 10
SHARED = refusal("ERR a long copy does not run beside the commands of other clients")
REFUSED = "NOQUORUM a replica has refused the copy"
GIVEN_UP = refusal("TIMEOUT nobody waits for the copy any more")


cdef class Copying(Sink):
    """The copy of one collection's items under the `generation` of a target, which is also their timestamp.
    `names` are those of both heads when it began. `close` has to be called."""

    cdef View view
    cdef bytes items, prefix
    cdef dict cover
    cdef object outcome                    # of the walk or the write that is waited for; None until it ends
    cdef readonly uint64_t generation, checksum
    cdef readonly tuple names
    cdef readonly bint is_complete
    cdef public object wake

    def __init__(self, View view, ItemIndex source, bytes target, int tag, tuple names):
        self.view, self.items, self.cover, self.names = view, source.items, source.cover, names
        self.generation = view.clock.stamp()
        self.prefix = prefix_for(target, tag, self.generation)
        (<IndexedReplica>view.coordinator.replica).copying.add(self.generation)

    def close(self):
        (<IndexedReplica>self.view.coordinator.replica).copying.discard(self.generation)

    def work(self, task):
        """Yield what to wait for, as `Opening.work` does. Raises StoreError."""
        env, start = self.view.coordinator.env, self.items
        if task.is_impatient:
            raise StoreError(SHARED)
        while start is not None:
            env.walk(Listing(start, self.items + b"\xff"), self.end_wait)
            listing = yield from self.wait()
            if listing.error is not None or listing.aborted:
                raise StoreError(refusal(f"IOERR {listing.error or 'the scan was stopped'}"))
            for portion in self.portions(listing.versions):
                while not env.store.has_room():
                    yield NO_ROOM_MS, None
                if not task.is_wanted():
                    raise StoreError(GIVEN_UP)
                task.prolong()
                self.view.coordinator.write_to(self.view.coordinator.roster.plan_of(self.prefix), portion,
                                               task.levels.write_timeout_ms, self, task.levels.write)
                error = yield from self.wait()
                if error:
                    raise StoreError(refusal(error.partition(";")[0]))
            start = listing.stopped_at
        self.is_complete = True

    def portions(self, list versions):
        """Yield lists of Versions for the target."""
        cdef Version version
        cdef LiveItem item
        cdef Row row
        cdef Py_ssize_t size = 0
        cdef list portion = []
        cdef int tag = self.items[len(self.items) - KIND_BYTES]
        for version in versions:
            version.lend(&row)
            item = live_item(version.key, &row, self.cover)
            if item is None:
                continue
            subkey = subkey_of(tag, version.key[len(self.items)], item.text)
            version = put_version(self.prefix, subkey, item.value, self.generation, self.view.actor)
            version.lend(&row)
            self.checksum += live_item(version.key, &row, None).digest
            portion.append(version)
            size += version.size
            if len(portion) == ITEMS_PER_PORTION or size > BYTES_PER_PORTION:
                yield portion
                portion, size = [], 0
        if portion:
            yield portion

    def wait(self):
        while self.outcome is None:
            yield WATCH_MS, self
        outcome, self.outcome = self.outcome, None
        return outcome

    def end_wait(self, outcome):
        self.outcome = outcome
        if self.wake is not None:
            self.wake()

    cdef int done(self, Request request) except -1:
        self.end_wait("" if request.succeeded else str(request.text or REFUSED))
        return 0
