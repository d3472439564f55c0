"""Large collections on a cluster: a head that has no items, and *leaves* beside it that do.

A leaf is a record of its own (placement/keys.pyx) with the items whose names hash to its number, and is
itself a small packed collection: it is merged, compared and purged by the rules of any other
(versions/head.pyx). The cut is the same on every node, so two sides that write meanwhile agree on it. There
are levels, of 16 to 16,384 leaves. Each write of an item writes its leaf, so when these have many items, new
ones go to the next level. **The others stay where they are**: growing costs nothing.

Every write of a leaf also writes the head, which notes who has written last. So **an equal head means equal
leaves**: the node that runs the commands of a key keeps the whole value in memory (known.py), and a command
costs one quorum read of the head. Where the head has changed, or another node takes over, the leaves are read
anew. Who only reads, without the lock of the key, uses what is known or has the command run under the lock
(MustLock). A command that runs with keys of another database can have neither. It reads the leaves for
itself, and then the head once more.

**The head decides what is dead.** DEL, EXPIRE and PERSIST write no leaf: an item counts only if its head does
not cover it, and leaves have no deadlines. A leaf takes over the cover when it is written next, by a command
or by repair/reaper.py. A key that is created over dead leaves keeps their level and does not read them.

**Gathering anew.** When a collection gets too large for its head, all items are written again, with the dot
of that write, and all that is older is covered. Leaf MARK says up to which level an earlier collection of the
same key may have left leaves. If the new head does not cover them, since the old one has been purged, they
are deleted then. Items that another side of a cut has written to the head stay there until they are changed.
"""

from functools import partial

from cluster.atomic.leaf_numbers import COUNTS, FIRST, by_leaves
from cluster.atomic.leaf_numbers cimport former_hash_of, hash_of, is_entry, leaf_at, leaf_of
from cluster.collections.collection cimport Collection
from cluster.collections.hash import Hash
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys cimport leaf_key
from cluster.versions.editing cimport DEAD, added_at, edit
from cluster.versions.head import EVERYBODY, gathered
from cluster.versions.head cimport Head, cover_at, exists, head_record
from cluster.versions.hlc cimport Clock
from cluster.versions.joining import (
    at_level, begun, change_items, over_text, spread, under, with_leaves, without)
from cluster.versions.joining cimport delete, expire, join, without_ripe
from cluster.versions.opened cimport lent
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State, digest, from_record, live, state_of_head, to_record
from cluster.versions.version cimport version_from
from libc.stdint cimport uint32_t, uint64_t

MARK = 65_535
ITEMS_PER_LEAF, BYTES_PER_LEAF = 64, 8 << 10         # on average, then comes the next level
SHORT_BYTES = BYTES_PER_LEAF // ITEMS_PER_LEAF
PACKED_ITEMS_MAX, PACKED_BYTES_MAX = 64, 16 << 10    # of a head
ORDERED_FIELDS_MAX = 128             # up to here a Hash in memory keeps the order of its fields
COMMAND_BYTES_MAX = 32 << 20         # that one command writes: frames have an end
LOOSE_MS = 10_000                    # for each MB: then what was read of too few replicas is read anew
LOADS_MAX = 5                        # of one collection, by a command that cannot have its lock
RESTLESS = "ERR the key in the other database changes all the time; nothing was done"
TOO_MUCH = (f"ERR on a cluster one command writes at most {COMMAND_BYTES_MAX >> 20} MB of a hash, set, "
            "sorted set, list or stream; nothing was stored")


class MustLock(StoreError):
    """The command has to run where others of its key do, and by turns with them."""

    def __init__(self):
        super().__init__("ERR internal error: a large collection was read without its lock")


def level_for(Py_ssize_t count, Py_ssize_t size):
    """Where so many items, of so many bytes, lie well."""
    level = 1
    while level < len(COUNTS) and (
            count > COUNTS[level - 1] * ITEMS_PER_LEAF or size > COUNTS[level - 1] * BYTES_PER_LEAF):
        level += 1
    return level


cpdef Py_ssize_t bytes_in(dict changes) except -1:
    cdef bytes subkey, value
    cdef Py_ssize_t total = 0
    for subkey, value in changes.items():
        total += len(subkey) + (0 if value is None else len(value))
    return total


cdef Py_ssize_t limited_bytes(dict changes) except -1:
    """The same. Raises StoreError where they are too many for one command."""
    cdef Py_ssize_t total = bytes_in(changes)
    if total > COMMAND_BYTES_MAX:
        raise StoreError(TOO_MUCH)
    return total


cdef tuple name_of(State state, uint64_t now_ms):
    """Equal for heads that show the same items."""
    return digest(state), state.head is not None and cover_at(state.head, now_ms) is not state.head.cover


cdef class Large:
    """One collection. `leaves`: {number: its record, as versions.to_record has it}; `name`: of the head
    with which these were read; `value`: what commands use, None until one asks; `until_ms`: 0, or, if some
    leaves may be missing since fewer than a majority of the replicas were read, when to read them anew.
    `fetched`: None, or, if it began over dead leaves without reading them, those that were read since.
    `is_of_all`: every replica was read, so it also has what was acknowledged by fewer than a majority.

    Of the run under way: `changes`, {subkey: value, or None for gone}, not yet in leaves, and those of them
    that are numbers which were `added` to; `written`, {number: Head}; `edited`, {number: record}.
    `read`: the Heads of `leaves` that were looked into, until the command ends."""

    cdef readonly object leaves
    cdef readonly dict changes, written, edited, read
    cdef readonly set added, fetched
    cdef readonly object name
    cdef public uint64_t until_ms
    cdef bint is_of_all
    cdef public Collection value
    cdef readonly Py_ssize_t bytes

    def __init__(self, leaves, name, view, set fetched=None):
        self.leaves, self.name, self.fetched, self.is_of_all = leaves, name, fetched, view.reads_all
        self.read = {}
        self.bytes = sum([len(one[-1]) for one in leaves.values()]) if type(leaves) is dict else leaves.bytes
        self.until_ms = 0 if view.whole else view.clock.now_ms + LOOSE_MS * (1 + (self.bytes >> 20))
        self.begin()

    def begin(self):
        self.changes, self.added, self.written, self.edited = {}, set(), {}, {}
        if self.value is not None:
            self.value.begin()

    cdef note(self, list changes, added):
        """What a run sets stays set, whatever it adds later."""
        for subkey, value in changes:
            if subkey not in added:
                self.added.discard(subkey)
            elif subkey not in self.changes:
                self.added.add(subkey)
            self.changes[subkey] = value

    def forget_run(self):
        """What it has changed in the value is taken back."""
        has_written = self.changes or self.written or self.edited
        if self.value is not None and (has_written or self.value.changed) and not self.value.restore():
            self.value = None
        self.begin()

    cdef int take_back_refused(self) except -1:
        """What a command has changed in the value without being able to write it, while its run goes on."""
        if self.value is None or not self.value.changed:
            return 0
        if self.changes or self.written or self.edited or not self.value.restore():
            self.value = None
        else:
            self.value.begin()
        return 0

    cdef Head head_of(self, int number):
        """The Head of a leaf, None where there is nothing or the whole database was deleted."""
        cdef Head head = self.written.get(number)
        if head is None:
            head = self.read.get(number)
        if head is None and number in self.leaves:
            hlc, actor, deadline_ms, tombstone, value = self.leaves[number]
            head = from_record(hlc, actor, deadline_ms, 0, tombstone, value).head
            self.read[number] = head
        return head

    cdef bint is_empty(self, int number) except -1:
        """Whether nothing lives in a leaf, as far as that shows without a look inside."""
        return number not in self.written and (number not in self.leaves or self.leaves[number][3])

    cdef dict grouped(self, Head head):
        """`changes` by their leaves: {number: [(subkey, value), ...]}.

        A value takes the place of the one that is shown, so that both sides of a cut write to one leaf. A
        removal goes to every leaf that knows the name: an earlier one may have reached too few replicas."""
        cdef dict groups = {}, places
        for subkey, value in self.changes.items():
            home = leaf_of(subkey, head.spread, head.tag)
            is_new = value is not None and self.value is not None and self.value.was_missing(subkey)
            if not is_new and (head.spread > 1 or is_entry(subkey, head.tag)):
                places = self.places_of(subkey, head, DEAD if value is None else DEAD + 1)
                latest = max(places, key=places.get) if places else home
                if value is None or subkey in self.added or self.has_room(latest, value):
                    home = latest
                for number in places:
                    if number != home:
                        groups.setdefault(number, []).append((subkey, None))
            groups.setdefault(home, []).append((subkey, value))
        return groups

    cdef dict places_of(self, bytes subkey, Head head, uint64_t least_hlc):
        """{number of a leaf: editing.added_at} of an item. The last level counts only beside another."""
        cdef bint is_grouped = is_entry(subkey, head.tag)
        cdef dict places = self.places_by(hash_of(subkey, head.tag), subkey, head, least_hlc, is_grouped)
        if is_grouped and max(places.values(), default=DEAD) <= DEAD:
            places |= self.places_by(former_hash_of(subkey), subkey, head, least_hlc, True)
        return places

    cdef dict places_by(self, uint32_t folded, bytes subkey, Head head, uint64_t least_hlc, bint all_levels):
        cdef dict places = {}
        cdef uint64_t hlc
        cdef int level
        for level in range(1, head.spread + 1):
            number = leaf_at(folded, level)
            record = self.record_of(number) if all_levels or places or level < head.spread else None
            hlc = 0 if record is None else added_at(record, head.tag, subkey, head.cover)
            if hlc >= least_hlc:
                places[number] = hlc
        return places

    cdef tuple record_of(self, number):
        return head_record(self.written[number]) if number in self.written else self.leaves.get(number)

    cdef bint has_room(self, number, bytes value) except -1:
        """A leaf that has filled with short values does not keep them all when they get long."""
        record = self.record_of(number) if len(value) > SHORT_BYTES else None
        return record is None or len(record[-1]) <= 2 * BYTES_PER_LEAF

    cdef bint try_edit(self, int number, Head head, list changes, uint64_t line_hlc) except -1:
        """Write the changes of a leaf in its bytes. False: it has to be decoded for that."""
        if number in self.written or number not in self.leaves:
            return False
        record = edit(self.leaves[number], head, changes, self.added, line_hlc)
        if record is not None:
            self.edited[number] = record
        return record is not None

    def heads(self):
        """[(number, Head), ...] of all that are there."""
        cdef int number
        heads = [(number, self.head_of(number)) for number in sorted({*self.leaves, *self.written})]
        return [(number, head) for number, head in heads if head is not None]

    cdef int keep(self, int number, tuple record) except -1:
        self.bytes += len(record[-1]) - len(self.leaves[number][-1] if number in self.leaves else b"")
        self.leaves[number] = record
        self.read.pop(number, None)
        return 0

    def settle(self, records, name):
        """The run has ended with these records, {number: as in `leaves`}, beside those that it has edited.
        If they are not stored nobody will find an equal head."""
        for number, record in (records | self.edited).items():
            self.keep(number, record)
        self.name = name
        self.begin()

    def shed(self, Py_ssize_t count):
        """As Collection.shed."""
        for _ in range(min(len(self.leaves), count // 16)):
            self.leaves.popitem()
        return self.value.shed(count)

    def serves(self, name, view):
        """Whether it is what a command is to see that has read this head."""
        return self.name == name and (self.is_of_all or not view.reads_all) and (
            self.until_ms == 0 or (not view.whole and view.clock.now_ms < self.until_ms))


cdef class Leaves:
    """Those of one View. `known` is the node's Known; `locked` the stored keys that nobody else uses
    meanwhile, or None where a reader may put together for itself what is there."""

    cdef object view, known, locked
    cdef Clock clock
    cdef dict found                  # stored key -> the Large of the head that was read, for all runs
    cdef dict open                   # stored key -> the Large that this run works on: that, or a new one
    cdef dict loads                  # stored key -> how often it was read without its lock
    cdef readonly tuple loading      # (stored key, name, Loading) for which the next run has to wait
    cdef readonly bint has_loaded
    cdef bint is_torn                # this run has written a head and could not write its leaves

    def __init__(self, view, known, locked):
        self.view, self.known, self.locked, self.found, self.open = view, known, locked, {}, {}
        self.clock, self.loads = view.clock, {}

    def begin(self):
        """A new run."""
        cdef Large large
        for large in self.found.values():
            large.forget_run()
        self.open, self.is_torn = {}, False

    def forget_read(self):
        """Heads are read anew. What no head vouches for is of no use then."""
        self.found = {stored: large for stored, large in self.found.items() if large.name is not None}
        self.loading = None

    def end(self, changes):
        """The command has ended, and writes these Versions; [] for none, or if it has failed."""
        cdef Large large
        versions = {change.key: change for change in changes} if self.open else {}
        for stored, large in self.open.items():
            if stored in versions:
                found = {number: versions[leaf_key(stored, number)] for number in large.written}
                large.settle({number: (one.hlc, one.actor, one.deadline_ms, one.tombstone, one.value)
                              for number, one in found.items()},
                             name_of(self.view.written[stored], self.clock.now_ms))
                self.use(stored, large)
        for stored, large in self.found.items():
            large.forget_run()
            large.read.clear()
            if self.locked is not None and stored in self.locked:
                self.known.give_back(stored, large)
            else:
                self.known.drop(large)
        self.found, self.open = {}, {}

    cdef Large use(self, stored, Large large):
        if self.found.get(stored) is not large:
            self.known.drop(self.found.get(stored))
            self.found[stored] = large
        return large

    # -- reading ------------------------------------------------------------------------------

    cpdef Large of(self, stored):
        """The Large of a stored key whose head has leaves. Raises NeedsDisk, MustLock."""
        cdef Large large = self.at_hand(stored)
        if large is not None:
            return large
        cdef State state = self.view.states.get(stored)
        if state is None:                  # a guess: the run is thrown away, and no leaves are read for it
            raise NeedsDisk
        if self.locked is not None and not self.locked:
            raise MustLock
        if state.head.adds and not exists(state.head, self.clock.now_ms):
            return self.begin_empty(stored)
        return self.read(stored, name_of(state, self.clock.now_ms), state.head, state.head.spread)

    cdef Large at_hand(self, stored):
        """The same if no leaves have to be read for it, else None."""
        cdef Large large = self.open.get(stored)
        if large is not None:
            return large
        view = self.view
        name = name_of(view.states.get(stored) or view.state(stored), view.clock.now_ms)
        large = self.found.get(stored)
        if large is None or large.name != name:
            large = None if self.locked is None else self.known.look(stored)
            if large is None or not large.serves(name, view):
                return None
            if stored in view.states and stored not in self.locked:
                return None if self.locked else large      # only to be read, and who locks keys may write
            self.use(stored, self.known.take(stored))
        self.open[stored] = large
        return large

    cdef Large begin_empty(self, stored):
        """For a head that covers whatever lies in its leaves."""
        self.open[stored] = large = Large({}, None, self.view, set())
        return large

    def read(self, stored, name, head, level):
        """All leaves up to a level. Raises NeedsDisk; above the first level always, since `load` does it."""
        if name is not None and self.locked and stored not in self.locked:
            self.loads[stored] = self.loads.get(stored, 0) + 1
            if self.loads[stored] > LOADS_MAX:
                raise StoreError(RESTLESS)
        if level > 1 or stored in self.loads:
            self.loading = stored, name, self.known.loading(stored, head, COUNTS[:level], self.clock.now_ms)
            raise NeedsDisk
        states = enumerate(self.states_of(stored, range(FIRST[1])))
        records = {number: to_record(state) for number, state in states if state.siblings}
        self.open[stored] = large = self.use(stored, Large(records, name, self.view))
        return large

    def load(self):
        """One step of `loading`, between two runs. Raises NeedsDisk."""
        stored, name, loading = self.loading
        if loading.step(partial(self.states_of, stored, once=True)):
            self.use(stored, Large(loading.records, name, self.view)).value = loading.value
            self.loading, self.has_loaded = None, True
            if stored in self.loads:
                self.view.forget([stored])

    def states_of(self, stored, numbers, once=False):
        """Of leaves, from a quorum each. `once`: the view need not keep them. Raises NeedsDisk."""
        keys = [leaf_key(stored, number) for number in numbers]
        self.view.follows.update(dict.fromkeys(keys, stored))
        states = self.view.all_certain(keys)
        if once:
            self.view.forget(keys)
        return states

    def value(self, stored, head, kind):
        """The collection as commands use it."""
        cdef Large large = self.of(stored)
        large.take_back_refused()
        if large.value is None or type(large.value) is not kind:
            large.value = kind.load(self.items(stored, head))
            if not large.changes:          # else the next run could not go back to before them
                large.value.begin()
        return large.value

    def items(self, stored, head):
        """[(subkey, value), ...]"""
        return list(self.items_of(self.of(stored), head).items())

    cdef dict items_of(self, Large large, Head head):
        cdef dict items = gathered(head, [leaf for _, leaf in large.heads()], self.clock.now_ms)
        items.update(large.changes)
        return {subkey: value for subkey, value in items.items() if value is not None}

    # -- writing ------------------------------------------------------------------------------

    def write(self, stored, value, changes, added=()):
        """Write items of a collection: [(subkey, value, or None for gone), ...]; those in `added` as numbers
        that were added to. `value` has them already; an empty one is deleted, unless it is a stream."""
        cdef Large large = self.of(stored)
        cdef State state = self.view.state(stored)
        cdef Head head
        now_ms, tag = self.clock.now_ms, value.tag[0]
        hlc, actor = self.dot()
        large.note(changes, added)
        head = begun(state.head, tag, now_ms, hlc, actor)
        if head is not state.head:
            head = join(state.head, head)              # as replicas will have it, so that it is known again
            self.write_mark(stored, head.spread)
        if head.deadline_ms:
            head = under(head, cover_at(head, now_ms))
        strays = head.parts.get(tag) and [subkey for subkey, _ in changes if subkey in head.parts[tag]]
        if strays:
            head = without(head, strays, hlc)
        head = with_leaves(head, hlc, actor)
        if len(value) == 0 and value.tag != b"x":
            head = delete(head, now_ms, hlc, actor)
        self.write_head(stored, head)
        large.value = value

    def prepare(self, stored):
        """Read what has to be known of a key before a collection with leaves can be written there, where that
        is not so yet. Raises NeedsDisk."""
        self.view.certain(stored)
        mark, first = leaf_key(stored, MARK), [leaf_key(stored, number) for number in range(FIRST[1])]
        self.view.follows.update(dict.fromkeys(first, stored))
        return live(self.view.all_certain([mark, *first])[0], self.clock.now_ms)

    def spread(self, stored, Head head):
        """Take the items out of a head that has got too large; its dot is that of the write under way.

        Leaves may lie there already: from before the collection was created, which count for nothing, or of
        another coordinator, which does the same just now."""
        cdef Sibling mark = self.prepare(stored)
        cdef Large large = self.found.get(stored)
        cdef int level = 1 if mark is None else len(mark.value)
        if level > 1 and mark.hlc <= head.cover.get(EVERYBODY, 0):
            large = self.begin_empty(stored)
            large.changes = gathered(head, (), self.clock.now_ms)
            self.gather(stored, large, head, level)
            return
        if level == 1 or large is None or large.name is not None:
            large = self.read(stored, None, over_text(head, head.hlc), level)      # records, and no items
        self.open[stored], large.value = large, None
        leaves = [over_text(leaf, head.birth_hlc - 1) for _, leaf in large.heads()]
        large.changes = gathered(head, leaves, self.clock.now_ms)
        self.gather(stored, large, head, 1)

    def finish(self, uint64_t line_hlc):
        """A run has ended: write into leaves what it has changed. These forget what lies below the line of
        their partition, as replicas do. Raises StoreError, NeedsDisk."""
        cdef Large large
        if self.is_torn:                   # a transaction or a script has gone on after the error
            raise StoreError(TOO_MUCH)
        for stored, large in self.open.items():
            if large.changes:
                self.write_out(stored, large, line_hlc)
            large.take_back_refused()

    def edited(self):
        """[Version, ...] of the leaves that `finish` has changed in their bytes; the view has all others."""
        cdef Large large
        cdef list versions = []
        for stored, large in self.open.items():
            for number, record in large.edited.items():
                row = lent(record)
                versions.append(version_from(leaf_key(stored, number), &row))
        return versions

    cdef int write_out(self, bytes stored, Large large, uint64_t line_hlc) except -1:
        cdef Head head = self.view.written[stored].head
        if head is None or not head.spread:            # it was replaced; `changes` stay for `forget_run`
            return 0
        head = self.grown(stored, large, head)
        if large.fetched is not None and large.added:
            self.fetch(stored, large, {leaf_of(subkey, head.spread, head.tag) for subkey in large.added})
        for number, some in large.grouped(head).items():
            if not large.try_edit(number, head, some, line_hlc):
                self.write_items(stored, large, head, number, some, line_hlc)
        large.changes, large.added = {}, set()
        return 0

    cdef Head grown(self, bytes stored, Large large, Head head):
        """The head at the level that its `changes` call for. Raises StoreError."""
        count = 0 if large.value is None else len(large.value)
        cdef int level = level_for(count, large.bytes + limited_bytes(large.changes))
        if level > head.spread:
            head = at_level(head, level)
            self.write_mark(stored, level)
            self.write_head(stored, head)
        return head

    cdef int gather(self, bytes stored, Large large, Head head, int level) except -1:
        """Write all items anew, which are in `changes`, to leaves of this level or a higher one."""
        cdef int number
        cdef Head leaf
        cdef uint64_t hlc = head.hlc, actor = head.actor & ~<uint64_t>1, now_ms = self.clock.now_ms
        self.is_torn |= bytes_in(large.changes) > COMMAND_BYTES_MAX
        level = max(level, level_for(len(large.changes), limited_bytes(large.changes)))
        for number, leaf in large.heads():
            if not large.is_empty(number):
                self.write_leaf(stored, large, number, delete(leaf, now_ms, hlc, actor))
        self.write_mark(stored, level)
        for number, some in by_leaves(large.changes.items(), level, head.tag).items():
            self.write_items(stored, large, head, number, some, 0)
        if head.tag == c"h" and len(large.changes) <= ORDERED_FIELDS_MAX:
            large.value = Hash.load(list(large.changes.items()))       # the leaves do not have that order
        large.changes, large.added = {}, set()
        return self.write_head(stored, spread(head, level))

    cdef int write_items(self, bytes stored, Large large, Head head, int number, list changes,
                         uint64_t line_hlc) except -1:
        """Those of one leaf, with the head's dot."""
        cdef Head leaf = large.head_of(number)
        if leaf is not None:
            leaf = under(leaf, head.cover)
            leaf = (line_hlc and without_ripe(leaf, line_hlc)) or leaf
        leaf = change_items(leaf, head.tag, changes, self.clock.now_ms, head.hlc, head.actor & ~<uint64_t>1,
                            large.added)
        return self.write_leaf(stored, large, number, under(leaf, head.cover))

    cdef int fetch(self, bytes stored, Large large, set numbers) except -1:
        """A number that is added to has to know a dead one of its name, or replicas would add the two up
        (versions/count.pyx). Raises NeedsDisk."""
        missing = sorted(numbers - large.fetched)
        for number, state in zip(missing, self.states_of(stored, missing)):
            if state.head is not None:
                large.keep(number, to_record(state))
        large.fetched.update(missing)
        return 0

    def write_mark(self, stored, level):
        self.view.put_blind(leaf_key(stored, MARK), b"*" * level)

    cdef int write_leaf(self, bytes stored, Large large, int number, Head leaf) except -1:
        large.written[number] = leaf
        self.view.written[leaf_key(stored, number)] = state_of_head(leaf)
        return 0

    cdef int write_head(self, bytes stored, Head head) except -1:
        self.view.written[stored] = state_of_head(head)
        return 0

    def delete(self, stored, head):
        """All that the head knows of. The mark is renewed: of two sides of a cut, the one with the lower
        level may have written it last."""
        hlc, actor = self.dot()
        self.begin_empty(stored)
        self.write_mark(stored, head.spread)
        self.write_head(stored, delete(with_leaves(head, hlc, actor), self.clock.now_ms, hlc, actor))

    def expire(self, stored, head, deadline_ms):
        """Give it another deadline, 0 for none. What has expired already stays dead."""
        cdef Large large = self.at_hand(stored)
        hlc, actor = self.dot()
        if large is not None and large.changes:        # they are written with the head's last dot
            head = with_leaves(head, hlc, actor)
        if head.deadline_ms == 0:
            self.write_mark(stored, head.spread)
        head = under(head, cover_at(head, self.clock.now_ms))
        self.write_head(stored, expire(head, deadline_ms, hlc, actor))

    cdef tuple dot(self):
        return self.clock.stamp(), self.view.actor
