"""Making sure that this node has all items of a large collection, before a command uses them.

The head was read at the command's level. The items are this node's own, and are complete if their checksum
is the head's (items/layout.pyx). That is the usual case, also for a new leader and after a restart.

Otherwise the node has missed writes, or the head is a merge. Then it fetches from the replicas that live
(repair/fetch.py), and goes further back only as long as the checksum says that something is missing:

    1. what was written since the checksum matched last, or since the key was last deleted
    2. what was written since repair proved the replicas equal
    3. everything, into an index that is counted again: its disk has lost records, or was put back in time

The command keeps its lock meanwhile, and other commands go on.
"""

from functools import partial
from itertools import chain, islice

from cluster.bus.waits cimport FOR_DISK_READ, FOR_LOCK, FOR_REPLICA
from cluster.bus.wire cimport SLOPPY
from cluster.errors import DamagedStore, NeedsDisk, StoreError, WriteRefused
from cluster.items.index cimport is_within
from cluster.items.layout cimport LiveItem, has_witness, live_item, prefix_of, subkey_of
from cluster.placement.keys cimport DATABASE_AT, KIND_BYTES, SLOTS, owner_of
from cluster.quorum.need cimport Need
from cluster.quorum.plan cimport readable
from cluster.versions.head cimport Head, cover_at, items_in, live_items
from cluster.versions.joining cimport item_cover, without_items
from cluster.versions.row cimport Row
from cluster.versions.state cimport digest, merge, state_of_head
from cluster.versions.version cimport Version

from cluster.branches import reached
from cluster.quorum.failure import refusal
from cluster.quorum.levels import LOCAL
from cluster.quorum.outcome import MOVED_ON

LOOK_MS = 1                        # between two looks at what is staged
WATCH_MS = 50                      # the same for a Scan or a Fetch, which also tell of their progress
TRIES_MAX, STEPPED_TRIES = 20, 3
STAGED_LOOKS_MAX = 100             # in one try at a key that is not locked, and so may be staged for ever
ENTRIES_PER_STEP = 500
RESTLESS = refusal("TIMEOUT other nodes change this key all the time")
TOO_FEW = refusal("NOQUORUM too few replicas gave the items of this key")
BEING_MENDED = refusal("NOQUORUM too few replicas gave the items of this key, since others are damaged there")
NO_ROOM = "MISCONF this replica lacks items of the key, and its disk is too full to take them"
LOST_ITEMS = "IOERR this replica had items of the key in a damaged block, see `resp-kv doctor`"
TOO_LARGE = refusal("ERR the key in the other database does not fit in memory")


cdef class Opening:
    """That of one View. Where something has to be waited for, it sets `work` and raises NeedsDisk."""

    def __init__(self, View view):
        self.view, self.asked, self.copies, self.tries = view, {}, {}, {}

    cdef IndexedReplica replica(self):
        return <IndexedReplica?>self.view.coordinator.replica

    cdef State read_state(self, bytes stored):
        """Return the State that was read of a key. Raises NeedsDisk in a run that goes on with a guess."""
        cdef State state = self.view.reads.states.get(stored)
        if state is None:
            raise NeedsDisk
        return state

    def has_lost_items(self, bytes stored, Head head):
        cdef IndexedReplica replica = self.replica()
        return replica.refilling_count != 0 and head is not None and head.spread and (
            replica.has_lost_items(stored, prefix_of(stored, head)))

    cdef int count_try(self, bytes stored) except -1:
        self.tries[stored] = self.tries.get(stored, 0) + 1
        if self.tries[stored] > TRIES_MAX:
            raise StoreError(RESTLESS)
        return 0

    # -- with the key's lock ------------------------------------------------------------------

    cdef WorkingCopy current_copy(self, bytes stored):
        """Return the working copy for the head that was read, or None."""
        cdef State state = self.view.reads.states.get(stored)
        if state is None or state.head is None or self.view.coordinator is None or not self.view.locked:
            return None
        cdef IndexedReplica replica = self.replica()
        if replica.refilling_count and self.has_lost_items(stored, state.head):
            return None
        cdef ItemIndex index = replica.indexes.held.get(prefix_of(stored, state.head))
        cdef WorkingCopy copy = None if index is None else <WorkingCopy>index.watcher
        if copy is None or not copy.is_current(name_of(state, self.view.clock.now_ms),
                                               replica.staged_hlc(stored) != 0):
            return None
        if (copy.is_vouched and not self.view.reads_all) or stored in self.asked:
            return copy
        cdef Plan plan = self.view.coordinator.roster.plan_of(stored)
        cdef uint32_t wanted = self.to_ask(plan)
        return copy if not wanted or (copy.since == plan.since and not wanted & ~copy.asked) else None

    cdef WorkingCopy copy_of(self, bytes stored):
        """Return the working copy of a key that is locked. Raises NeedsDisk and StoreError."""
        cdef State state = self.read_state(stored)
        cdef WorkingCopy copy = self.current_copy(stored)
        if copy is not None:
            return copy
        self.count_try(stored)
        work = self.make_copy(stored)
        delays = list(islice(work, 1))
        if not delays and self.view.reads.states.get(stored) == state:
            copy = self.current_copy(stored)
        if copy is None:
            self.work = chain(delays, work)
            raise NeedsDisk
        return copy

    cdef int note_new(self, bytes stored, WorkingCopy copy) except -1:
        """A collection that the command has created lacks nothing that any replica has."""
        cdef Plan plan = self.view.coordinator.roster.plan_of(stored)
        copy.asked, copy.since = plan.everywhere if self.view.reads_all else 0, plan.since
        return 0

    def make_copy(self, bytes stored):
        cdef View view = self.view
        cdef ItemIndex index
        cdef WorkingCopy copy
        cdef Head head
        if (yield from self.wait_while_staged(stored)) or stored in (view.reads.read_staged or ()):
            view.forget(stored)            # what was staged may have failed, and must not be stored
            return
        cdef Plan plan = view.coordinator.roster.plan_of(stored)
        if not 0 <= plan.mine < plan.readable:
            raise StoreError(MOVED_ON)
        head = self.take_in(stored, plan)
        if head is None or not head.spread:
            return
        index = yield from self.counted_index(stored, head)
        is_matched = has_witness(head) and index.checksum == head.checksum
        if stored not in self.asked and (view.reads_all or not is_matched):
            yield from self.catch_up(stored, plan, head)
            head = self.take_in(stored, plan)
            if head is None or not head.spread:
                return
            index = yield from self.counted_index(stored, head)
            is_matched = has_witness(head) and index.checksum == head.checksum
        copy = WorkingCopy(index, head, index.cover, name_of(view.reads.states[stored], view.clock.now_ms))
        copy.asked, is_met = self.asked.get(stored, (0, False))
        copy.since, copy.is_vouched = plan.since, is_matched or (is_met and view.source.whole)
        copy.is_merged = not is_matched or head.witness & 1
        if copy.is_merged and head.tag == c"x" and self.tries[stored] <= STEPPED_TRIES:
            index.allow_waiting(False)
            yield from self.find_missed_entries(copy)

    def wait_while_staged(self, *keys):
        """Return whether any of these stored keys was staged."""
        waits = 0
        while any([self.replica().staged_hlc(key) for key in keys]):
            self.view.execution.note_wait(FOR_LOCK)
            yield LOOK_MS if waits else 0, None
            waits += 1
        return waits > 0

    def take_in(self, bytes stored, Plan plan):
        """Store the head that was read, go by what this replica has then, and return that head."""
        cdef IndexedReplica replica = self.replica()
        cdef State state = self.view.reads.states[stored], own = replica.own_state(stored)
        if self.has_lost_items(stored, state.head):
            raise DamagedStore(LOST_ITEMS)
        if merge(own, state) != own or (own.head is not None and items_in(own.head)):
            replica.adopt(stored, state)
            own = replica.own_state(stored)
        if not replica.refilling[plan.partition]:      # it may have what was deleted long ago
            self.view.clock.follow(own.seen.greatest().hlc)
            state = merge(state, own)
        if state.head is not None and state.head.spread and items_in(state.head):
            state = state_of_head(without_items(state.head))
        self.view.reads.states[stored] = state
        return state.head

    def counted_index(self, bytes stored, Head head):
        """Wait until the index counts just what lives under a head, and return it."""
        cdef ItemIndex index
        while True:
            index = self.replica().indexes.of(prefix_of(stored, head))
            index.allow_waiting(False)
            cover = cover_at(head, self.view.clock.now_ms)
            own = self.replica().own_state(stored).head
            if own is None or is_within(own.cover, cover) or not is_within(
                    item_cover(head, cover), index.cover):
                index.fit(item_cover(head, cover))
            scan = index.scan
            if scan is None:
                return index
            while index.scan is scan:
                self.view.execution.note_progress()
                self.view.execution.note_wait(FOR_DISK_READ)
                yield WATCH_MS, scan
            if scan.error is not None:
                raise scan.error

    def catch_up(self, bytes stored, Plan plan, Head head):
        cdef IndexedReplica replica = self.replica()
        cdef bytes prefix = prefix_of(stored, head)
        cdef uint32_t wanted = self.to_ask(plan)
        cdef uint64_t verified_hlc = replica.verified[plan.partition]
        is_refilling = replica.refilling[plan.partition]
        may_stop = has_witness(head) and not self.view.reads_all
        mine = 0 if is_refilling else 1 << plan.mine
        is_matched = partial(self.is_caught_up, prefix, head, may_stop)
        starts = [0] if is_refilling else [verified_hlc]
        if may_stop and not is_refilling:
            known = replica.indexes.of(prefix)
            latest_hlc = max(known.confirmed_hlc, verified_hlc, max(known.cover.values(), default=0))
            starts = sorted({latest_hlc, verified_hlc}, reverse=True) + [None]
        answered = mine
        for since_hlc in starts if wanted else ():
            if since_hlc is None:
                own = replica.own_state(stored).head
                if own is None or own.hlc != head.hlc:         # it has changed since, and nothing is lost
                    break
                replica.indexes.of(prefix).count_again()
                yield from self.counted_index(stored, head)
            if is_matched():
                break
            answered = yield from self.wait_for(plan, prefix, mine, is_matched, replica.fetch_items(
                plan, wanted & ~(1 << plan.mine), since_hlc or 0, prefix[:-KIND_BYTES], prefix + b"\xff"))
        self.asked[stored] = answered, bool(wanted) and plan.need(self.view.source.level, False).met(answered)

    def is_caught_up(self, bytes prefix, Head head, bint may_stop):
        index = self.replica().indexes.of(prefix)
        return may_stop and index.cursor is None and index.checksum == head.checksum

    def wait_for(self, Plan plan, bytes prefix, uint32_t mine, is_enough, fetch):
        """Wait for a Fetch, and return the replicas that have given all. Raises StoreError if they are too
        few for the level. Where fallbacks count, the replicas that live have all that was acknowledged."""
        cdef View view = self.view
        cdef Need need = plan.need(view.source.level, False)
        fetch.timeout_ms = view.execution.task.levels.read_timeout_ms
        fetch.suffices = lambda answered: need.met(answered | mine)
        try:
            while fetch.pending and not is_enough():
                if view.reads_all and view.leader is not None and self.has_moved(plan, fetch):
                    reached("a move ends a fetch from all replicas")
                    raise StoreError(MOVED_ON)     # its term is over, and the next attempt asks them anew
                if fetch.silent_ms() < WATCH_MS:
                    view.execution.note_progress()
                view.execution.note_wait(FOR_REPLICA, plan.replicas[fetch.pending.bit_length() - 1])
                yield WATCH_MS, fetch
        finally:
            fetch.cancel()
        if fetch.has_met_full_disk:
            raise WriteRefused(NO_ROOM)    # so that another replica leads
        answered = fetch.answered | mine
        if not (need.met(answered) or is_enough() or (
                answered and view.leader is None and view.coordinator.roster.is_sloppy(
                    plan, owner_of(prefix[DATABASE_AT]), view.source.level,
                    view.execution.task.levels.flags & SLOPPY))):
            if self.has_moved(plan, fetch):
                raise StoreError(MOVED_ON)
            raise StoreError(BEING_MENDED if fetch.has_met_damage else TOO_FEW)
        return answered

    def has_moved(self, Plan plan, fetch):
        """Return whether a Fetch is for the command's own partition, and that has another Plan by now."""
        return fetch.into is None and self.view.coordinator.roster.plans[plan.partition].since != plan.since

    cdef uint32_t to_ask(self, Plan plan) except? 0:
        """Return the replicas whose items the level asks for: all that live, since any of them may have given
        the head. Return 0 where this node's own are enough."""
        cdef uint32_t wanted = self.view.coordinator.roster.living(plan) & readable(plan)
        if plan.mine >= 0 and not self.replica().refilling[plan.partition] and (
                not self.replica().refilling[SLOTS]) and (
                plan.need(self.view.source.level, False).met(1 << plan.mine)):
            return 0
        return wanted & plan.near if self.view.source.level in LOCAL else wanted

    def find_missed_entries(self, WorkingCopy copy):
        """Let a stream's groups look for entries behind them, in steps, unless the stream changes."""
        value = copy.current({})
        for _ in value.prepare(ENTRIES_PER_STEP):
            if copy.tree.size > ENTRIES_PER_STEP:
                self.view.execution.note_progress()
                yield 0, None
            if copy.value is not value:
                return
            copy.index.allow_waiting(False)

    # -- without it ---------------------------------------------------------------------------

    cdef ItemIndex matching_index(self, bytes stored):
        """Return this node's index if it has just the items of the head that was read, else None."""
        cdef Head head = self.read_state(stored).head
        if self.view.coordinator is None or self.view.reads_all or not has_witness(head) or (
                not self.view.coordinator.roster.plan_of(stored).is_read_here) or (
                self.has_lost_items(stored, head)):
            return None
        cdef ItemIndex index = self.replica().indexes.if_stored(prefix_of(stored, head))
        cdef dict cover = item_cover(head, cover_at(head, self.view.clock.now_ms))
        if index is None or index.cursor is not None or index.checksum != head.checksum or items_in(head) or (
                not is_within(cover, index.cover)):
            return None
        return index

    cdef dict fetched(self, bytes stored):
        """Return {subkey: value} of a key of another partition. Raises NeedsDisk and StoreError."""
        cdef State state = self.read_state(stored)
        name, items = self.copies.get(stored, (None, None))
        if name != name_of(state, self.view.clock.now_ms):
            self.count_try(stored)
            self.work = self.fetch_all(stored, state)
            raise NeedsDisk
        return items

    def fetch_all(self, bytes stored, State state):
        """The items are good if they have the head's checksum, or if the head is the same afterwards. A
        staged head is ahead of the stored items, so the key is read again when that entry may have ended."""
        if stored in (self.view.reads.read_staged or ()):
            yield from islice(self.wait_while_staged(stored), STAGED_LOOKS_MAX)
            self.view.forget(stored)
            return
        cdef Plan plan = self.view.coordinator.roster.plan_of(stored)
        cdef Head head = state.head
        cdef bytes prefix = prefix_of(stored, head)
        cdef uint64_t now_ms = self.view.clock.now_ms, checksum = 0
        cdef dict records = {}, items = live_items(head, now_ms)
        cdef dict cover = item_cover(head, cover_at(head, now_ms))
        cdef Version version
        cdef LiveItem item
        cdef Row row
        fetch = self.replica().fetch_items(
            plan, self.to_ask(plan) or plan.mine >= 0 and 1 << plan.mine, 0, prefix, prefix + b"\xff",
            records)
        bytes_max = self.replica().indexes.residents.cache.whole_bytes_max // 8
        yield from self.wait_for(plan, prefix, 0, lambda: fetch.bytes > bytes_max, fetch)
        if fetch.bytes > bytes_max:
            raise StoreError(TOO_LARGE)
        for count, version in enumerate(records.values(), 1):
            version.lend(&row)
            item = live_item(version.key, &row, cover)
            if item is not None:
                items[subkey_of(head.tag, version.key[len(prefix)], item.text)] = item.value
                checksum += item.digest
            if count % (4 * ENTRIES_PER_STEP) == 0:
                self.view.execution.note_progress()
                yield 0, None
        self.copies[stored] = name_of(state, now_ms), items
        if not has_witness(head) or checksum != head.checksum:
            self.view.forget(stored)


cdef tuple name_of(State state, uint64_t now_ms):
    """Equal for heads that show the same items."""
    return digest(state), state.head is not None and cover_at(state.head, now_ms) is not state.head.cover
