"""Writing all items of a collection again, where that is too much for one entry of the log.

COPY does it, and so do a RENAME that cannot claim the items (claiming.pyx) and a command that removes more
items than an entry has room for. That one copies the key to itself, without them.

The items go to the target's replicas in portions, as plain writes, while the command keeps its keys locked
and other keys are served. They belong to a new generation (items/layout.pyx), which no head names yet, so
nobody sees them. The command then runs again, and writes the head. If it fails before that, the items count
as dead once the line has passed them; until it has ended, this node holds the line back.

A plain SET takes no lock. So both keys are read again at the end, and the copy is good only if neither has
changed.
"""

from cluster.atomic.opening cimport Opening, name_of
from cluster.atomic.view cimport View
from cluster.errors import NeedsDisk, StoreError
from cluster.items.index cimport ItemIndex
from cluster.items.layout cimport LiveItem, live_item, prefix_for, put_version, subkey_of
from cluster.items.replica cimport IndexedReplica
from cluster.items.working cimport WorkingCopy
from cluster.placement.keys cimport KIND_BYTES
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

from cluster.atomic.steps import Steps
from cluster.items.listing import Listing
from cluster.quorum.failure import refusal

ITEMS_PER_PORTION, BYTES_PER_PORTION = 500, 512 << 10
NO_ROOM_MS = 10
INCOMPLETE = refusal("ERR this node has not stored all of the copy")


cdef class Copies:
    """Those of one View. `close` has to be called."""

    cdef View view
    cdef Opening opening
    cdef dict copyings                     # by target, and whether items are left out

    def __init__(self, View view, Opening opening):
        self.view, self.opening, self.copyings = view, opening, {}

    def finished(self, bytes source, WorkingCopy original, bytes target, frozenset unwanted):
        """Return the Copying of all items but those with the subkeys that are `unwanted`, or with those of an
        earlier run. Raises NeedsDisk until it is complete, and StoreError."""
        self.view.state(target)            # so that it is read
        names = (original.index.items, original.name,
                 name_of(self.opening.read_state(target), self.view.clock.now_ms))
        cdef Copying copying = self.copyings.get((target, bool(unwanted)))
        if copying is None or copying.names != names or not copying.is_complete:
            self.opening.count_try(target)
            self.opening.work = self.copy(source, original.index, target, names, unwanted)
            raise NeedsDisk
        copying.index = (<IndexedReplica>self.view.coordinator.replica).indexes.of(copying.prefix)
        if copying.index.cursor is not None or copying.index.checksum != copying.checksum:
            raise StoreError(INCOMPLETE)
        return copying

    def copy(self, bytes source, ItemIndex index, bytes target, tuple names, frozenset unwanted):
        """The copy is made of this replica's records, so nothing may be in flight."""
        purpose = target, bool(unwanted)
        if not (yield from self.opening.wait_while_staged(source, target)):
            if purpose in self.copyings:
                self.copyings[purpose].close()
            self.copyings[purpose] = Copying(self.view, index, target, names, unwanted)
            yield from self.copyings[purpose].work()
        self.view.forget(source)
        self.view.forget(target)

    def close(self):
        for copying in self.copyings.values():
            copying.close()


cdef class Copying:
    """The copy of one collection's items under the `generation` of a target, which is also their timestamp.
    `names` are those of the source's items and of both heads when it began."""

    cdef View view
    cdef bytes items, prefix
    cdef dict cover
    cdef uint64_t checksum
    cdef tuple names
    cdef bint is_complete
    cdef readonly uint64_t generation
    cdef frozenset unwanted
    cdef readonly set left_out             # the unwanted subkeys that were there
    cdef readonly ItemIndex index          # of the copy, once it is finished

    def __init__(self, View view, ItemIndex source, bytes target, tuple names, frozenset unwanted):
        self.view, self.items, self.cover, self.names = view, source.items, source.cover, names
        self.generation, self.unwanted, self.left_out = view.clock.stamp(), unwanted, set()
        self.prefix = prefix_for(target, self.items[len(self.items) - KIND_BYTES], self.generation)
        (<IndexedReplica>view.coordinator.replica).copying.add(self.generation)

    def close(self):
        (<IndexedReplica>self.view.coordinator.replica).copying.discard(self.generation)

    def work(self):
        """Yield what to wait for, as `Opening.work` does. Raises StoreError."""
        env, start, steps = self.view.coordinator.env, self.items, Steps(self.view)
        while start is not None:
            listing = yield from steps.walk(Listing(start, self.items + b"\xff"))
            for portion in self.portions(listing.versions):
                while not env.store.has_room():
                    self.view.execution.note_progress()
                    yield NO_ROOM_MS, None
                error = yield from steps.write(portion, self.view.execution.task.levels.write)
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
            if subkey in self.unwanted:
                self.left_out.add(subkey)
                continue
            version = put_version(self.prefix, subkey, item.value, self.generation,
                                  self.view.collection_actor)
            version.lend(&row)
            self.checksum += live_item(version.key, &row, None).digest
            portion.append(version)
            size += version.size
            if len(portion) == ITEMS_PER_PORTION or size > BYTES_PER_PORTION:
                yield portion
                portion, size = [], 0
        if portion:
            yield portion
