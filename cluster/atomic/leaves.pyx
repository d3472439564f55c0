"""Large collections on a cluster: a head that has no items, and *leaves* beside it that do.

A leaf is a record of its own (placement/keys.pyx) with the items whose names hash to its number, and is
itself a small packed collection: it is merged, compared and purged by the rules of any other
(versions/head.pyx). The cut is the same on every node, so two sides that write meanwhile agree on it. There
are levels, of 16, 256 and 4096 leaves; a collection goes to the next one when its leaves have many items,
since each write of an item writes its leaf.

Every write of a leaf also writes the head, which notes who has written last. So **an equal head means equal
leaves**: the node that runs the commands of a key keeps the whole value in memory (`Known`), and a command
costs one quorum read of the head. Where the head has changed, or another node takes over, the leaves are read
anew. Who only reads, without the lock of the key, uses what is known or has the command run under the lock
(MustLock).

**Gathering anew.** When a collection gets too large for its head or its level, all items are written again,
with the dot of that write, and all that is older is covered. Leaves that an earlier collection of the same
key has left, since a plain SET does not look at what it replaces, are deleted then: leaf MARK says up to
which level there may be some. Items that another side of a cut has written to the head, or to a lower level,
stay there until they are removed.
"""

from collections import OrderedDict

from mmh3 import hash as hash32

from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys cimport leaf_key
from cluster.versions.head import gathered
from cluster.versions.head cimport Head
from cluster.versions.joining import begun, over_text, spread, with_leaves, without
from cluster.versions.joining cimport change, delete, expire
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport digest, from_record, live, state_of_head, to_record, winner
from libc.stdint cimport uint32_t, uint64_t

COUNTS = (16, 256, 4096)             # leaves of each level
FIRST = (0, 16, 272, 4368)           # their numbers; the last is behind all
MARK = 65_535
ITEMS_PER_LEAF, BYTES_PER_LEAF = 64, 8 << 10         # on average, then comes the next level
PACKED_ITEMS_MAX, PACKED_BYTES_MAX = 64, 16 << 10    # of a head
COMMAND_BYTES_MAX = 32 << 20         # that one command writes: frames have an end
KNOWN_BYTES_MAX = 256 << 20
LOOSE_MS = 10_000                   # what was read of too few replicas is read anew after so long
VALUE_COST = 4                       # a value takes about so much more memory than its bytes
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


def bytes_in(changes):
    return sum([len(subkey) + len(value or b"") for subkey, value in changes.items()])


cdef uint64_t deadline_of(Head head, uint64_t now_ms):
    """When a collection ends; 0: never, or it is none any more."""
    cdef Sibling sibling = live(state_of_head(head), now_ms)
    return 0 if sibling is None else sibling.deadline_ms


cpdef int leaf_of(bytes subkey, int level, int tag) except -1:
    """The number of the leaf that has an item.

    Values that are pushed together are mostly popped together, so those of 32 timestamps in a row share a
    leaf. Their positions have an odd actor; others, such as those from a node's time alone, go one by one."""
    cdef const unsigned char* text = subkey
    if tag == c"l" and len(subkey) == 16 and text[15] & 1:
        subkey = b"%b%c" % (subkey[:7], text[7] >> 5)
    cdef int folded = hash32(subkey)
    return <int>FIRST[level - 1] + <int>(<uint32_t>folded % <uint32_t>COUNTS[level - 1])


cdef class Large:
    """One collection. `leaves`: {number: its record, as versions.to_record has it}; `digest`: of the head
    with which these were read; `value`: what commands use, None until one asks; `until_ms`: 0, or, if some
    leaves may be missing since fewer than a majority of the replicas were read, when to read them anew.

    Of the run under way: `changes`, {subkey: value, or None for gone}, not yet in leaves, and those of them
    that are numbers which were `added` to; `written`, {number: Head}; and `now`, the State of a new head.
    `read`: the Heads of `leaves` that were looked into, until the command ends."""

    cdef readonly dict leaves, changes, written, read
    cdef readonly set added
    cdef int empty_below             # all of `leaves` below this number are known to be empty
    cdef readonly object digest, now
    cdef public uint64_t until_ms
    cdef public object value
    cdef readonly Py_ssize_t bytes

    def __init__(self, dict leaves, digest_of_head, uint64_t until_ms=0):
        self.leaves, self.digest, self.until_ms = leaves, digest_of_head, until_ms
        self.read = {}
        self.bytes = sum([len(record[-1]) for record in leaves.values()])
        self.begin()

    def begin(self):
        self.changes, self.added, self.written, self.now = {}, set(), {}, None
        if self.value is not None:
            self.value.begin()

    def note(self, changes, added):
        """What a run sets stays set, whatever it adds later."""
        for subkey, value in changes:
            if subkey not in added:
                self.added.discard(subkey)
            elif subkey not in self.changes:
                self.added.add(subkey)
            self.changes[subkey] = value

    def forget_run(self):
        """What it has changed in the value is taken back."""
        if self.value is not None and (self.changes or self.written or self.value.changed) and (
                not self.value.restore()):
            self.value = None
        self.begin()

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

    cdef list below(self, int level):
        """The leaves of lower levels that are not empty."""
        cdef int first = FIRST[level - 1]
        if first <= self.empty_below and not self.written:
            return []
        found = [number for number in range(first) if not self.is_empty(number)]
        if not found:
            self.empty_below = first
        return found

    def heads(self):
        """[(number, Head), ...] of all that are there."""
        cdef int number
        heads = [(number, self.head_of(number)) for number in sorted({*self.leaves, *self.written})]
        return [(number, head) for number, head in heads if head is not None]

    def settle(self, records):
        """The run has ended with these records, {number: as in `leaves`}; if they are not stored nobody will
        find an equal head."""
        for number, record in records.items():
            self.bytes += len(record[-1]) - len(self.leaves[number][-1] if number in self.leaves else b"")
            self.leaves[number], self.empty_below = record, min(self.empty_below, number)
            self.read.pop(number, None)
        if self.now is not None:
            self.digest = digest(self.now)
        self.begin()

    def serves(self, digest_of_head, whole, now_ms):
        """Whether it is what a command is to see that has read this head; `whole`: of a majority."""
        return self.digest == digest_of_head and (
            self.until_ms == 0 or (not whole and now_ms < self.until_ms))


class Known:
    """The large collections whose commands a node runs, those that were used lately."""

    def __init__(self):
        self.larges, self.bytes, self.bytes_max = OrderedDict(), 0, KNOWN_BYTES_MAX

    def take(self, stored):
        """Out of here, for a command that may change it; None if there is none."""
        large = self.larges.pop(stored, None)
        if large is not None:
            self.bytes -= VALUE_COST * large.bytes
        return large

    def look(self, stored):
        """The same to be read and left there."""
        return self.larges.get(stored)

    def give_back(self, stored, large):
        self.take(stored)
        self.larges[stored] = large
        self.bytes += VALUE_COST * large.bytes
        while self.bytes > self.bytes_max and self.larges:
            self.bytes -= VALUE_COST * self.larges.popitem(last=False)[1].bytes


cdef class Leaves:
    """Those of one View. `known` is the node's Known; `locked` the stored keys that nobody else uses
    meanwhile, or None where a reader may put together for itself what is there."""

    cdef object view, known, locked
    cdef dict open                   # stored key -> Large

    def __init__(self, view, known, locked):
        self.view, self.known, self.locked, self.open = view, known, locked, {}

    def begin(self):
        """A new run."""
        cdef Large large
        for large in self.open.values():
            large.forget_run()

    def end(self, changes):
        """The command has ended, and writes these Versions; [] for none, or if it has failed."""
        cdef Large large
        versions = {change.key: change for change in changes} if self.open else {}
        for stored, large in self.open.items():
            if stored in versions:
                found = {number: versions[leaf_key(stored, number)] for number in large.written}
                large.settle({number: (one.hlc, one.actor, one.deadline_ms, one.tombstone, one.value)
                              for number, one in found.items()})
            else:
                large.forget_run()
            large.read.clear()
            if self.locked is not None and stored in self.locked:
                self.known.give_back(stored, large)
        self.open = {}

    # -- reading ------------------------------------------------------------------------------

    def of(self, stored):
        """The Large of a stored key. Raises NeedsDisk, MustLock."""
        state = self.view.state(stored)
        cdef Large large = self.open.get(stored)
        if large is not None and large.now is state:
            return large
        name = digest(state)
        if large is not None and name == (large.digest if large.now is None else digest(large.now)):
            return large
        is_guess = not self.view.is_read(stored)       # the run is thrown away: no leaves are read for it
        large = self.find_known(stored, name, is_guess)
        if is_guess and large is None:
            raise NeedsDisk
        if is_guess or self.locked is None or stored in self.locked:
            self.open[stored] = large = large or self.read(stored, name, state.head.spread)
        elif large is None:
            raise MustLock
        return large

    def find_known(self, stored, name, is_guess):
        """What a command need not read, or None."""
        if self.locked is None:
            return None
        may_change = is_guess or stored in self.locked
        large = self.known.take(stored) if may_change else self.known.look(stored)
        is_fit = large is not None and large.serves(name, self.view.whole, self.view.clock.now_ms)
        return large if is_fit else None

    def read(self, stored, digest_of_head, level):
        """All leaves up to a level, of a quorum each. Raises NeedsDisk."""
        numbers = range(FIRST[level])
        keys = [leaf_key(stored, number) for number in numbers]
        self.view.follows.update(dict.fromkeys(keys, stored))
        states = self.view.all_certain(keys)
        return Large({number: to_record(state) for number, state in zip(numbers, states) if state.siblings},
                     digest_of_head, 0 if self.view.whole else self.view.clock.now_ms + LOOSE_MS)

    def value(self, stored, head, kind):
        """The collection as commands use it."""
        large = self.of(stored)
        if large.value is None or type(large.value) is not kind:
            large.value = kind.load(self.items(stored, head))
            large.value.begin()
        return large.value

    def items(self, stored, head):
        """[(subkey, value), ...]"""
        return list(self.items_of(self.of(stored), head).items())

    cdef dict items_of(self, Large large, Head head):
        cdef dict items = gathered(head, [leaf for _, leaf in large.heads()], self.view.clock.now_ms)
        items.update(large.changes)
        return {subkey: value for subkey, value in items.items() if value is not None}

    # -- writing ------------------------------------------------------------------------------

    def write(self, stored, value, changes, added=()):
        """Write items of a collection: [(subkey, value, or None for gone), ...]; those in `added` as numbers
        that were added to. `value` has them already; an empty one is deleted, unless it is a stream."""
        cdef Large large = self.of(stored)
        state, now_ms, tag = self.view.state(stored), self.view.clock.now_ms, value.tag[0]
        hlc, actor = self.dot()
        large.note(changes, added)
        head = begun(state.head, tag, now_ms, hlc, actor)
        strays = [subkey for subkey, _ in changes if subkey in head.parts.get(tag, ())]
        if strays:
            head = without(head, strays, hlc)
        head = with_leaves(head, hlc, actor)
        if len(value) == 0 and value.tag != b"x":
            head = delete(head, now_ms, hlc, actor)
        self.write_head(stored, large, head)
        large.value = value

    def prepare(self, stored):
        """Read what has to be known of a key before a collection with leaves can be written there, where that
        is not so yet. Raises NeedsDisk."""
        self.view.certain(stored)
        mark, first = leaf_key(stored, MARK), [leaf_key(stored, number) for number in range(FIRST[1])]
        self.view.follows.update(dict.fromkeys(first, stored))
        return winner(self.view.all_certain([mark, *first])[0])

    def spread(self, stored, Head head):
        """Take the items out of a head that has got too large; its dot is that of the write under way.

        Leaves may lie there already: from before the collection was created, which count for nothing, or of
        another coordinator, which does the same just now."""
        cdef Sibling mark = self.prepare(stored)
        cdef Large large = self.read(stored, None, 1 if mark is None else max(1, len(mark.value)))
        self.open[stored] = large
        leaves = [over_text(leaf, head.birth_hlc - 1) for _, leaf in large.heads()]
        large.changes = gathered(head, leaves, self.view.clock.now_ms)
        self.gather(stored, large, head, 1)

    def finish(self):
        """A run has ended: write into leaves what it has changed. Raises StoreError."""
        cdef Large large
        for stored, large in self.open.items():
            if large.changes:
                self.write_out(stored, large)

    cdef int write_out(self, bytes stored, Large large) except -1:
        cdef Head head = self.view.written[stored].head
        if head is None:                               # a string by now
            large.changes = {}
            return 0
        count = 0 if large.value is None else len(large.value)
        if level_for(count, large.bytes) > head.spread:
            large.changes, large.added = self.items_of(large, head), set()
            self.gather(stored, large, head, head.spread + 1)
        else:
            self.write_items(stored, large, head, head.spread, large.below(head.spread))
        return 0

    cdef int gather(self, bytes stored, Large large, Head head, int level) except -1:
        """Write all items anew, which are in `changes`, to leaves of this level or a higher one."""
        cdef int number
        cdef Head leaf
        cdef uint64_t hlc = head.hlc, actor = head.actor & ~<uint64_t>1, now_ms = self.view.clock.now_ms
        cdef dict changes = large.changes
        level = max(level, level_for(len(changes), bytes_in(changes)))
        for number, leaf in large.heads():
            if not large.is_empty(number):
                self.write_leaf(stored, large, number, delete(leaf, now_ms, hlc, actor))
        self.write_mark(stored, level, deadline_of(head, now_ms))
        self.write_items(stored, large, head, level, None)
        self.write_head(stored, large, spread(head, level))
        return 0

    cdef int write_items(self, bytes stored, Large large, Head head, int level, list below) except -1:
        """Write `changes` to leaves of a level, with the head's dot; no leaf `below` it shall have them."""
        cdef uint64_t now_ms = self.view.clock.now_ms, deadline_ms = deadline_of(head, now_ms)
        cdef uint64_t hlc = head.hlc, actor = head.actor & ~<uint64_t>1
        cdef dict groups = {}
        cdef list some
        cdef int number, lower
        cdef Head leaf
        if bytes_in(large.changes) > COMMAND_BYTES_MAX:
            raise StoreError(TOO_MUCH)
        for subkey, value in large.changes.items():
            groups.setdefault(leaf_of(subkey, level, head.tag), []).append((subkey, value))
            for lower in range(1, level if below else 1):
                if leaf_of(subkey, lower, head.tag) in below:
                    groups.setdefault(leaf_of(subkey, lower, head.tag), []).append((subkey, None))
        for number, some in groups.items():
            leaf = change(large.head_of(number), head.tag, some, now_ms, hlc, actor, large.added)
            if leaf.deadline_ms != deadline_ms:
                leaf = expire(leaf, deadline_ms, hlc, actor)
            self.write_leaf(stored, large, number, leaf)
        large.changes, large.added = {}, set()
        return 0

    def write_mark(self, stored, level, deadline_ms=0):
        """`level` 0: there are no leaves any more."""
        self.view.put_blind(leaf_key(stored, MARK), b"*" * level, level == 0, deadline_ms)

    cdef int write_leaf(self, bytes stored, Large large, int number, Head leaf) except -1:
        large.written[number] = leaf
        self.view.written[leaf_key(stored, number)] = state_of_head(leaf)
        return 0

    cdef int write_head(self, bytes stored, Large large, Head head) except -1:
        self.view.written[stored] = large.now = state_of_head(head)
        return 0

    def delete(self, stored, head):
        """All that is there now."""
        cdef Large large = self.of(stored)
        cdef int number
        cdef Head leaf
        cdef uint64_t now_ms = self.view.clock.now_ms
        hlc, actor = self.dot()
        for number, leaf in large.heads():
            if not large.is_empty(number):
                self.write_leaf(stored, large, number, delete(leaf, now_ms, hlc, actor))
        self.write_mark(stored, 0)
        self.write_head(stored, large, delete(with_leaves(head, hlc, actor), now_ms, hlc, actor))
        large.value, large.changes = None, {}

    def expire(self, stored, head, deadline_ms):
        """Give it another deadline, 0 for none: the leaves as well, or they would stay on the disk."""
        cdef Large large = self.of(stored)
        cdef int number
        cdef Head leaf
        if large.changes:
            self.write_out(stored, large)
            head = self.view.written[stored].head
        hlc, actor = self.dot()
        for number, leaf in large.heads():
            if not large.is_empty(number):
                self.write_leaf(stored, large, number, expire(leaf, deadline_ms, hlc, actor))
        self.write_mark(stored, head.spread, deadline_ms)
        self.write_head(stored, large, with_leaves(expire(head, deadline_ms, hlc, actor), hlc, actor))

    def dot(self):
        return self.view.clock.stamp(), self.view.actor
