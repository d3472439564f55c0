"""The large collections of one View: a head without items, and a record for each item (items/layout.pyx).

Every write of items also writes the head, so an equal head means equal items. The node that has the key's
lock keeps a working copy (items/working.pyx) that is good as long as the head is the one that it has written
or read last. A command then costs one read of the head, and of the records that it needs. Otherwise the copy
is made again from this node's own replica (opening.pyx), which seldom takes more than one comparison.

A command without the lock reads this node's replica if that matches the head's checksum, and else is run
again under the lock (MustLock). Keys of another partition cannot be locked; they are fetched into memory.

DEL, EXPIRE, PERSIST and most RENAMEs write only heads. When a collection gets too large for its head, all its
items are written as records with the dot of that write, and all that is older is covered. The same is done
with what is left when one command has removed most of very many items.
"""

from functools import partial

from cluster.atomic.opening cimport name_of
from cluster.bus.waits cimport FOR_DISK_READ
from cluster.collections.fields cimport FEW
from cluster.commits.leader cimport VERSION_BYTES
from cluster.errors import StoreError
from cluster.items.layout cimport prefix_of, witness_for
from cluster.items.replica cimport IndexedReplica
from cluster.items.writes cimport ItemWrites
from cluster.placement.keys cimport PLACE_BYTES, unit_of
from cluster.versions.expiry cimport has_expiry
from cluster.versions.head cimport Origin, cover_at, exists, live_items
from cluster.versions.joining cimport (
    begun, delete, expire, item_cover, join, spread, with_checksum, with_items, without_items)
from cluster.versions.state cimport state_of_head
from cpython.dict cimport PyDict_Update
from libc.stdint cimport uint32_t

from cluster.atomic import write_limit
from cluster.atomic.claiming import Claiming, is_claimed
from cluster.atomic.copying import Copies
from cluster.storage.residents import KINDS
from cluster.versions.head import EVERYBODY, create_alone
from cluster.versions.joining import over_text, relocated, under

COMMAND_BYTES_MAX = write_limit.BYTES_MAX      # of the items of one collection, before they become Versions
COPIED_BYTES_MAX, COPIED_ITEMS_MAX = 1 << 20, 2000     # of a copy that is one entry of the log
REMOVED_ITEMS_MAX = 10_000         # that always get tombstones
REMOVED_BYTES_MAX = 160 << 20      # of the tombstones in one entry of the log
REST_BYTES_MAX = 16 << 20          # of the items that one entry writes anew in their place
cdef enum:
    WAITS_MAX = 2                  # of a command for the disk; then it reads by itself


class MustLock(StoreError):
    """The command has to run where others of its key do, and by turns with them."""

    def __init__(self):
        super().__init__("ERR internal error: a large collection was read without its lock")


cdef class Draft:
    """What one run has done to a collection. `changes` is {subkey: value, or None for gone}, and `added` are
    those of them that are numbers which were added to, or None. It `is_new` if it has replaced all that was
    there."""

    cdef int note(self, dict changes, added) except -1:
        """What a run sets stays set, whatever it adds later."""
        if not added and not self.added:
            PyDict_Update(self.changes, changes)
            return 0
        self.added = self.added or set()
        for subkey, value in changes.items():
            if subkey not in added:
                self.added.discard(subkey)
            elif subkey not in self.changes:
                self.added.add(subkey)
            self.changes[subkey] = value
        return 0


cdef class LargeCollections:
    """Reads may raise NeedsDisk. If it `is_loading` then, `load` has to be called until it returns True."""

    def __init__(self, View view):
        self.view, self.drafts, self.read, self.opening = view, {}, [], Opening(view)

    # -- the runs of a command ----------------------------------------------------------------

    def begin(self):
        """Take back what the last run has changed."""
        cdef Draft draft
        for draft in self.drafts.values():
            if draft.changes or draft.copy.has_unkept_changes():
                draft.copy.value = None
            draft.copy.is_writing = False
        self.drafts, self.read = {}, []
        if self.claiming is not None:
            self.claiming.begin()

    def forget_read(self):
        self.opening.work = None
        self.opening.asked.clear()

    def stop_loading(self):
        self.begin()
        self.opening.work = None

    def forget(self, stored):
        """What replicas gave for an earlier head of a key says nothing about the next one."""
        self.opening.asked.pop(stored, None)

    @property
    def is_loading(self):
        return self.opening.work is not None or any([(<ItemIndex>index).has_missed for index in self.read])

    def load(self, then):
        """Return True if the command can run again now. Otherwise `then()` is called when this has to be."""
        cdef bint has_missed = self.opening.work is None and self.is_loading
        self.begin()
        if has_missed:
            self.waits += 1
            self.view.execution.note_wait(FOR_DISK_READ)
            self.view.coordinator.env.when_loaded(then)
            return False
        for delay_ms, source in self.opening.work or ():
            self.has_loaded, env, once = True, self.view.coordinator.env, [then]
            env.call_later(delay_ms, partial(call_once, once))
            if source is not None:
                source.wake = partial(env.call_later, 0, partial(call_once, once))
            return False
        self.opening.work = None
        return True

    def close(self):
        self.begin()
        self.opening.work = None
        if self.copies is not None:
            self.copies.close()

    def finish(self):
        """A run has ended: make the Versions of its items, and give the heads their checksums. Raises
        StoreError."""
        cdef Draft draft
        cdef State state
        for stored, draft in list(self.drafts.items()):
            state = self.view.overlay.written_state(stored)
            if state is None or state.head is None or not state.head.spread:
                continue
            if len(draft.changes) > REMOVED_ITEMS_MAX and not draft.is_new and (
                    removed_bytes(draft) > REMOVED_BYTES_MAX):
                draft = self.without_removed(stored, draft, state.head)
            self.write_out(stored, draft, (<State>self.view.overlay.written[stored]).head)

    def versions(self):
        """Return the Versions of items that `finish` has made."""
        return [version for draft in self.drafts.values() for version in (<Draft>draft).versions or ()]

    def bytes_written(self):
        """Return at most the size of the items that the run has set."""
        return sum([added_bytes(stored, draft) for stored, draft in self.drafts.items()])

    def bytes_changed(self, bytes stored):
        """Return the size of the items that the run has set or removed in one collection."""
        cdef Draft draft = self.drafts.get(stored)
        if draft is None:
            return 0
        return bytes_in(draft.changes) + len(draft.changes) * (VERSION_BYTES + PLACE_BYTES + len(
            stored if draft.copy.index is None else draft.copy.index.items))

    def end(self, bint is_proposed):
        """The command has ended, and its writes are on their way or not."""
        cdef Draft draft
        cdef State state
        for stored, draft in list(self.drafts.items()) if is_proposed else ():
            if draft.versions is not None:
                state = self.view.overlay.written[stored]
                if draft.is_new:
                    draft.copy.index.watcher, draft.copy.unborn_hlc = draft.copy, state.head.hlc
                draft.copy.checksum = draft.checksum
                draft.copy.propose(name_of(state, self.view.clock.now_ms), state.head, draft.changes,
                                   draft.versions)
                del self.drafts[stored]
        self.begin()

    # -- reading ------------------------------------------------------------------------------

    cpdef Collection value(self, bytes stored, Head head):
        """Return the collection as commands use it."""
        cdef Draft draft = self.drafts.get(stored)
        if draft is None and self.view.locked is not None and stored not in self.view.locked:
            return self.read_only(stored, head)
        draft = draft or self.draft(stored, head)
        return draft.copy.current(draft.changes)

    def items(self, bytes stored, Head head):
        """Return [(subkey, value), ...]."""
        if stored not in self.drafts and self.view.locked and stored not in self.view.locked:
            return list(self.opening.fetched(stored).items())
        cdef Draft draft = self.draft(stored, head)
        return draft.copy.items(draft.changes)

    def stored_bytes(self, bytes stored, Head head):
        if stored not in self.drafts and self.view.locked and stored not in self.view.locked:
            return bytes_in(self.opening.fetched(stored))
        cdef Draft draft = self.draft(stored, head)
        return (0 if draft.copy.unborn_hlc else draft.copy.index.bytes) + bytes_in(
            draft.copy.staged_changes(draft.changes))

    cdef Collection read_only(self, bytes stored, Head head):
        """Few fields keep their order, and a stream its groups, only in the working copy."""
        if self.view.locked:
            return KINDS[head.tag].load(list(self.opening.fetched(stored).items()))
        cdef ItemIndex index = None if head.tag == c"x" else self.opening.matching_index(stored)
        if index is None or index.size <= FEW:
            raise MustLock
        cdef Collection value = KINDS[head.tag]()
        self.use(index)
        value.attach(index.trees)
        return value

    cpdef Draft draft(self, bytes stored, Head head):
        """Return the run's Draft of a key whose head is large."""
        cdef Draft draft = self.drafts.get(stored)
        if draft is not None:
            return draft
        if self.view.locked is None or not exists(head, self.view.clock.now_ms):
            return self.begin_new(stored, head)        # a dry run looks at no item
        if not self.view.locked:
            raise MustLock
        if stored not in self.view.locked:             # it is of another partition, so the write is refused
            return self.begin_new(stored, head)
        return self.add_draft(stored, self.opening.copy_of(stored))

    cdef Draft add_draft(self, bytes stored, WorkingCopy copy):
        cdef Draft draft = Draft.__new__(Draft)
        draft.copy, draft.changes = copy, {}
        self.drafts[stored] = draft
        if copy.index is not None:
            self.use(copy.index)
        return draft

    cdef int use(self, ItemIndex index) except -1:
        index.allow_waiting(self.waits < WAITS_MAX and not self.view.source.is_synchronous())
        self.read.append(index)
        return 0

    cdef Draft begin_new(self, bytes stored, Head head):
        """Begin a Draft without items. Removals stay, since the head may not cover all that was removed."""
        cdef Draft before = self.drafts.get(stored)
        cdef Draft draft = self.add_draft(stored, WorkingCopy(None, head, item_cover(head, head.cover), None))
        draft.is_new = True
        if before is not None:
            before.copy.value = None
            if before.copy.tag == head.tag and len(before.changes) <= REMOVED_ITEMS_MAX:
                draft.changes = {subkey: None for subkey, value in before.changes.items() if value is None}
        return draft

    # -- writing ------------------------------------------------------------------------------

    cpdef write(self, bytes stored, Collection value, dict changes, added):
        """Write items: {subkey: value, or None for gone}, those in `added` as numbers that were added
        to. `value` has them already. An empty one is deleted, unless it is a stream."""
        cdef State state = self.view.state(stored)
        cdef Draft draft = self.drafts.get(stored)
        if len(changes) > <Py_ssize_t>REMOVED_ITEMS_MAX and draft and value is draft.copy.value and (
                0 < len(value) < len(changes) // 2 and value.tag != b"h") and is_rest_short(draft.copy):
            return self.write_rest(stored, draft, changes)
        if draft is not None and draft.state is state and value is draft.copy.value and len(value):
            draft.copy.keep()              # the dot of its last write will do, since nobody has seen it
            draft.note(changes, added)
            return
        cdef Head before = state.head
        cdef uint64_t now_ms = self.view.clock.now_ms, hlc = self.view.clock.stamp()
        cdef uint64_t actor = self.view.collection_actor
        cdef Head head = begun(before, (<bytes>value.tag)[0], now_ms, hlc, actor)
        if head is before:
            draft = self.draft(stored, head)
        else:
            head = join(before, head)      # as replicas will have it, so that it is known again
            if before.hlc < self.line_of(stored) or before.origin is not None:
                head.generation = 0        # as on a side that has purged the old head
            head = self.located(stored, head)
            draft = self.begin_new(stored, head)
        draft.note(changes, added)
        if value is draft.copy.value:
            draft.copy.keep()
        else:
            draft.copy.value = None
        if has_expiry(head.expiry):
            head = under(head, cover_at(head, now_ms))
        head = with_items(head, hlc, actor)
        if len(value) == 0 and head.tag != c"x":
            head = delete(head, now_ms, hlc, actor)
            self.begin_new(stored, head)
        self.write_head(stored, head)
        draft.state = self.view.overlay.written[stored]

    def note_dot_shown(self, bytes stored):
        """Give the next write of a collection a new dot, although the run has written it already."""
        cdef Draft draft = self.drafts.get(stored)
        if draft is not None:
            draft.state = None

    def write_rest(self, bytes stored, Draft draft, dict changes):
        """A command has removed most items. Cover all, and write those anew that are left."""
        cdef Head head = self.view.state(stored).head
        cdef uint64_t hlc = self.view.clock.stamp(), actor = self.view.collection_actor
        draft.note(changes, ())            # so that they are taken back if the rest is not in memory
        draft.copy.value.changed = {}
        draft.copy.keep()
        cdef list left = draft.copy.items(draft.changes)
        head = spread(with_items(under(head, cover_at(head, self.view.clock.now_ms)), hlc, actor))
        self.begin_new(stored, head).changes.update(left)
        self.write_head(stored, head)

    def spread(self, bytes stored, Head head):
        """Take the items out of a head, whose dot is that of the write under way."""
        cdef dict items = live_items(head, self.view.clock.now_ms)
        head = self.located(stored, spread(head))
        self.begin_new(stored, head).changes.update(items)
        self.write_head(stored, head)

    cdef Head located(self, bytes stored, Head head):
        """Return the head of a collection that is born large, with a prefix that no other key holds. Records
        of an earlier collection may still lie there below the line, where replicas have purged its head."""
        cdef uint64_t line_hlc = self.line_of(stored)
        cdef bytes items = prefix_of(stored, head)     # raises if the key can have no items
        if self.view.locked and is_claimed(self.view, items):
            head = relocated(head, head.hlc)
        return over_text(head, min(line_hlc, head.hlc) - 1) if line_hlc else head

    # -- all items at once --------------------------------------------------------------------

    def rename(self, bytes source, Head original, bytes target, uint64_t deadline_ms):
        """Give the items of a long collection to the target, as items/claims.pyx says. Return False, and do
        nothing, if it is short or new, or if they cannot be claimed."""
        cdef View view = self.view
        if not view.locked or source not in view.locked or unit_of(source) != unit_of(target):
            return False
        cdef Draft draft = self.draft(source, original)
        if draft.is_new or not is_long(draft.copy):
            return False
        cdef uint64_t hlc = view.stamp_above(view.state(target))
        self.claiming = self.claiming or Claiming(view, self.opening)
        if not self.claiming.is_secured(source, draft.copy, target, hlc):
            return False
        origin = Origin(draft.copy.index.stored, hlc, view.collection_actor | 1,
                        item_cover(original, cover_at(original, view.clock.now_ms)))
        self.replace(target, original.tag, hlc, hlc, original.generation, origin, deadline_ms)
        self.drafts[target], draft.state = self.drafts.pop(source), None
        self.delete(source, relocated(with_items(original, hlc, view.collection_actor), hlc))
        return True

    def copy_in_steps(self, bytes source, Head original, bytes target, uint64_t deadline_ms):
        """Make `target` a copy of a long collection, as copying.pyx says. Return False, and do nothing,
        if it is short, if this run has changed either key, or if they are not both locked."""
        cdef View view = self.view
        cdef dict written = view.overlay.written
        if not view.locked or source not in view.locked or source in written or target in written:
            return False
        if target not in view.locked and not view.execution.lock_at_once(target):
            return False
        cdef WorkingCopy copy = self.draft(source, original).copy
        if not is_long(copy):
            return False
        self.copies = self.copies or Copies(view, self.opening)
        copying = self.copies.finished(source, copy, target, frozenset())
        self.replace(target, original.tag, view.stamp_above(view.state(target)), copying.generation,
                     copying.generation, None, deadline_ms)
        self.go_on_with(target, copying.index, copy)
        return True

    def replace(self, bytes stored, tag, uint64_t hlc, uint64_t first_hlc, generation, origin, deadline_ms):
        """Write the head of a collection whose items are stored already. It covers all before `first_hlc`."""
        cdef Head before = self.view.state(stored).head
        cdef uint64_t actor = self.view.collection_actor
        cdef Head head = with_items(create_alone(bytes([tag]), hlc, actor), hlc, actor)
        head.cover = {EVERYBODY: first_hlc - 1}
        head = relocated(head, generation, origin)
        if deadline_ms:
            head = expire(head, deadline_ms, hlc, actor)
        self.begin_new(stored, head)
        self.write_head(stored, head if before is None else without_items(join(before, head)))

    def go_on_with(self, bytes stored, ItemIndex index, WorkingCopy original):
        """Return a new Draft of a key whose items have been copied into this index."""
        cdef Head head = self.view.state(stored).head
        cdef WorkingCopy copy = WorkingCopy(index, head, item_cover(head, head.cover), None)
        copy.is_vouched, copy.is_merged = True, original.is_merged
        return self.add_draft(stored, copy)

    def without_removed(self, bytes stored, Draft draft, Head head):
        """The run has removed too many items for their tombstones. Copy the others, and return the Draft of
        its remaining changes. Raises NeedsDisk, and StoreError if it removes other items each time."""
        self.copies = self.copies or Copies(self.view, self.opening)
        copying = self.copies.finished(stored, draft.copy, stored, frozenset(
            [subkey for subkey, value in draft.changes.items() if value is None]))
        if not copying.left_out <= draft.changes.keys():
            raise StoreError(write_limit.TOO_LARGE)
        cdef uint64_t actor = self.view.collection_actor
        # This run may have covered the time of the copy. With an origin the items count as written last.
        origin = Origin(stored, head.adds[actor >> 32], actor | 1, {})
        self.write_head(stored, relocated(head, copying.generation, origin))
        cdef Draft rest = self.go_on_with(stored, copying.index, draft.copy)
        rest.changes = {subkey: value for subkey, value in draft.changes.items()
                        if value is not None or subkey not in copying.left_out}
        draft.copy.value = None
        return rest

    # -- the head alone -----------------------------------------------------------------------

    def delete(self, bytes stored, Head head):
        """Delete all that the head knows of."""
        cdef uint64_t hlc = self.view.clock.stamp(), actor = self.view.collection_actor
        head = delete(without_items(with_items(head, hlc, actor)), self.view.clock.now_ms, hlc, actor)
        self.begin_new(stored, head)
        self.write_head(stored, head)

    def expire(self, bytes stored, Head head, deadline_ms):
        """Give it another deadline, 0 for none. What has expired already stays dead."""
        cdef Draft draft = self.drafts.get(stored)
        cdef WorkingCopy copy = None if draft is not None else self.opening.current_copy(stored)
        cdef uint64_t hlc = self.view.clock.stamp(), actor = self.view.collection_actor
        if copy is not None:               # so that it goes on under the new head
            self.add_draft(stored, copy)
        elif draft is not None and draft.changes:      # they are written with the head's last dot
            head = with_items(head, hlc, actor)
        head = under(head, cover_at(head, self.view.clock.now_ms))
        self.write_head(stored, expire(head, deadline_ms, hlc, actor))

    cdef int write_head(self, bytes stored, Head head) except -1:
        self.view.overlay.written[stored] = state_of_head(head)
        return 0

    cdef uint64_t line_of(self, bytes stored) except? 0:
        if self.view.coordinator is None:
            return 0
        return self.view.coordinator.replica.lines[self.view.coordinator.roster.plan_of(stored).partition]

    cdef int write_out(self, bytes stored, Draft draft, Head head) except -1:
        cdef WorkingCopy copy = draft.copy
        cdef bytes subkey, value
        if draft.is_new and not draft.changes:
            return self.write_head(stored, with_checksum(head, 0, 0))
        if bytes_in(draft.changes) > COMMAND_BYTES_MAX:
            raise StoreError(write_limit.TOO_LARGE)
        if draft.is_new:
            copy.index = (<IndexedReplica>self.view.coordinator.replica).indexes.of(prefix_of(stored, head))
            self.opening.note_new(stored, copy)
        cdef WorkingCopy former = <WorkingCopy>copy.index.watcher if draft.is_new else copy
        cdef ItemWrites writes = ItemWrites(
            copy.index, {} if former is None else former.pending, item_cover(head, head.cover),
            head.adds.get(self.view.collection_actor >> 32, 0), self.view.collection_actor)
        copy.index.allow_waiting(False)
        for subkey, value in draft.changes.items():
            writes.write(subkey, value, draft.added is not None and subkey in draft.added,
                         value is not None and copy.lacks(subkey))
        draft.versions = writes.versions
        draft.checksum = writes.added + (0 if draft.is_new else copy.checksum - writes.removed)
        copy.is_writing = True
        cdef uint32_t witness = witness_for(head) | copy.has_missed_entries() if copy.is_vouched else 0
        return self.write_head(stored, with_checksum(head, witness, draft.checksum))


def call_once(list callbacks):
    if callbacks:
        callbacks.pop()()


cdef bint is_long(WorkingCopy copy) except -1:
    """Return whether its items are stored, and too many to be copied by one entry of the log."""
    return not copy.unborn_hlc and (copy.index.size > COPIED_ITEMS_MAX or copy.index.bytes > COPIED_BYTES_MAX)


cdef bint is_rest_short(WorkingCopy copy) except -1:
    """Return whether the items of its value fit one entry of the log, going by their average size."""
    return copy.unborn_hlc or len(copy.value) * (
        VERSION_BYTES + len(copy.index.items) + copy.index.bytes // max(copy.index.size, 1)) <= REST_BYTES_MAX


cdef Py_ssize_t added_bytes(bytes stored, Draft draft) except -1:
    cdef bytes subkey, value
    cdef Py_ssize_t total = 0
    for subkey, value in draft.changes.items():
        if value is not None:
            total += VERSION_BYTES + len(stored) + len(subkey) + len(value)
    return total


cdef Py_ssize_t removed_bytes(Draft draft) except -1:
    cdef Py_ssize_t each = VERSION_BYTES + len(draft.copy.index.items) + PLACE_BYTES
    return sum([each + len(subkey) for subkey, value in draft.changes.items() if value is None])


cdef Py_ssize_t bytes_in(dict changes) except -1:
    cdef bytes subkey, value
    cdef Py_ssize_t total = 0
    for subkey, value in changes.items():
        total += len(subkey) + (0 if value is None else len(value))
    return total
