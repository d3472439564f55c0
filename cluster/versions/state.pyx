"""Versions of one key: what is there, and what has been replaced by it.

    state = { seen, siblings }      seen: a Context (context.pyx): horizon, clock, cloud
                                    siblings: values and tombstones, each named by its dot, greatest first

A **causal** write (KV.SET with a context; odd actor) replaces what its context covers; whatever else is there
stays beside it as a sibling. A **blind** write (SET, DEL; even actor) replaces everything below its own
dot and needs no look at what is there: its state is {horizon = its own dot, one sibling}. In this file
"covers" includes the horizon itself, so that **every sibling's own dot is covered by its own
state**: a blind one by the horizon, a causal one by the clock. All laws below rest on that.

`merge` joins what was seen and keeps a sibling if each side has it or has never seen it. So a value goes
only where a write that had seen it (or was blind and greater) is known, and what was replaced
never comes back. It is commutative, associative and idempotent, exactly as long as
  - an actor's causal writes go one after another on top of its own stored state: `put` is stored where it
    was made before it is shipped, and a node that lost its tail has a new actor (generation);
  - the dot of a `put` is greater than all that it and its context have seen (the clock observes them first).

Invariants (`check` raises where one is broken):
  - every sibling's dot is covered; no two are equal;
  - the greatest dot that was ever seen is among the siblings: plain GET shows it;
  - at most one sibling is blind: it is the horizon itself, hence the lowest. So where there are
    several the greatest is causal, and a blind greatest dot means that the state is one blind write.

A state as bytes, with number, dot and context as in fields.pyx and context.pyx:

    state   := version:u8(1)  siblings:number  sibling*  rest:context       (sibling.pyx)

The winner comes first, so that a GET needs no more than the beginning. `rest` is what the siblings do not
imply: their own dots in the clock and a horizon that is the blind sibling are left out. A state
is so 23 bytes longer than its value, and 16 more for each other writer or horizon.

As one entry of the store a state is a *record*: a lone blind sibling is its raw value, so that plain SET pays
nothing; anything else is the encoded state under its greatest dot. Bit 0 of the dot's actor tells which.

**Collections** are states as well: `head` has it all (head.pyx), the one sibling tells whether something
lives.

Left out: vector clocks per sibling are not kept, as in DVVSet; `clock_of` (told.pyx) derives them
for the eye.
"""

cimport cython
from cluster.versions.context import EMPTY, trim
from cluster.versions.count cimport adds_up, count_after, is_joined
from cluster.versions.context cimport context_bytes, join, put_context, take_context, with_pair
from cluster.errors import StoreError
from cluster.versions.head import DamagedHead
from cluster.versions.expiry cimport Expiry, deadline_or_never, expiry_from, has_expiry, is_mark, same_expiry
from cluster.versions.head cimport HEAD_VERSION, encode_head, head_digest, lifetime, read_head, same_head
from cluster.versions.joining import over_text
from cluster.versions.joining cimport join as join_heads
from cluster.versions.fields import Malformed
from cluster.versions.fields cimport (
    Dot, Input, below, fold, number_bytes, put_number, same, same_text, take_byte, take_count, take_dot)
from cluster.versions.lone cimport take_lone
from cluster.versions.marker cimport is_delete, is_marker
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR, is_held
from cluster.versions.sibling cimport (
    SIBLING_BYTES_MIN, added_up, as_kept, dot_of, later, make_sibling, put_sibling, sibling_bytes,
    sibling_of, take_sibling)
from cluster.versions.successor cimport succeeds
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t

cdef enum:
    SIBLINGS_MAX = 100
    SIBLINGS_BYTES_MAX = 32 << 20      # of their values: all are one record, and travel in one frame
cdef Context NOTHING_SEEN = EMPTY          # without a lookup by name


class DamagedState(ValueError):
    """Stored bytes are not a state; the text says what is wrong."""


class TooManySiblings(StoreError):
    """A causal write that would leave more siblings than allowed. Nothing was stored."""

    def __init__(self, reason):
        super().__init__(
            f"TOOMANYSIBLINGS {reason}; read them with "
            "KV.GET and resolve them with KV.SET key value CONTEXT context, or replace them all with SET")


@cython.no_gc              # immutable, so it is in no cycle
@cython.freelist(512)
cdef class State:
    """All that a replica knows of a key. Immutable; State() is a key that nobody has written."""

    def __init__(self, Context seen=EMPTY, siblings=()):
        self.seen = seen
        self.siblings = tuple(sorted(siblings, key=dot_key, reverse=True)) if siblings else ()

    cpdef bint covers(self, uint64_t hlc, uint64_t actor) noexcept:
        return self.seen.covers(hlc, actor)

    def __eq__(self, other):
        if not isinstance(other, State):
            return NotImplemented
        if self.head is not None or (<State>other).head is not None:
            return (self.head is not None and (<State>other).head is not None
                    and same_head(self.head, (<State>other).head))
        return self.siblings == (<State>other).siblings and self.seen == (<State>other).seen

    def __hash__(self):
        return digest(self)

    def __repr__(self):
        return f"State({self.seen!r}, {list(self.siblings)!r})"


def dot_key(Sibling sibling):
    return sibling.hlc, sibling.actor


cdef inline State make_state(Context seen, tuple siblings):
    cdef State state = State.__new__(State)
    state.seen, state.siblings = seen, siblings
    return state


cdef State UNWRITTEN = State()


cdef State unwritten():
    """`State()` without the cost of a new object."""
    return UNWRITTEN


# -- the algebra -----------------------------------------------------------------------------------

cpdef State merge(State one, State other):
    """All that either knows; see above. Of equal dots the later annotation wins.

    May have more siblings than `put` allows and a longer clock than `prune` leaves."""
    cdef tuple ours = one.siblings, theirs = other.siblings
    cdef Py_ssize_t i = 0, j = 0
    cdef Sibling mine, yours
    cdef list kept = []
    if one is other or not theirs:
        return one
    if not ours:
        return other
    if one.head is not None or other.head is not None:
        return merge_heads(one, other)
    while i < len(ours) or j < len(theirs):
        mine = <Sibling>ours[i] if i < len(ours) else None
        yours = <Sibling>theirs[j] if j < len(theirs) else None
        if mine is not None and yours is not None and same(dot_of(mine), dot_of(yours)):
            kept.append(later(mine, yours))
            i += 1
            j += 1
        elif yours is None or (mine is not None and below(dot_of(yours), dot_of(mine))):
            if not other.seen.has(dot_of(mine)):
                kept.append(mine)
            i += 1
        else:
            if not one.seen.has(dot_of(yours)):
                kept.append(yours)
            j += 1
    return make_state(join(one.seen, other.seen), added_up(kept))


cdef State merge_heads(State one, State other):
    """At least one is a collection. One that a commit log has written covers a blind write in full only if
    its command has seen that, so that replicas can tell (storage/missed_writes.pyx).

    A SET never takes away a part of what a log has written. So one that the log has missed is lost, as it is
    under a string, if the collection has items from before it. A DEL removes those, as in any split."""
    cdef State younger = one, older = other
    if one.head is not None and other.head is not None:
        return state_of_head(join_heads(one.head, other.head))
    if below(dot_of(winner(one)), dot_of(winner(other))):
        younger, older = other, one
    if younger.head is None:
        return younger
    cdef Sibling string = winner(older)
    cdef bint may_be_missed = younger.head.actor & (LOG_ACTOR | LOCAL_LOG_ACTOR) != 0 and not string.actor & 1
    if may_be_missed and first_hlc_of(younger.head) < string.hlc and (
            not is_delete(string.tombstone, string.expiry)):
        return younger
    return state_of_head(over_text(younger.head, string.hlc - may_be_missed))


cdef inline uint64_t first_hlc_of(Head head) noexcept:
    """Return when a collection began. A long copy has stamped its items with its generation, before that
    was born (atomic/copying.pyx)."""
    return head.generation if 0 < head.generation < head.birth_hlc else head.birth_hlc


cpdef State state_of_head(Head head):
    """A collection as a state."""
    cdef Expiry expiry
    cdef bint empty = lifetime(head, &expiry)
    cdef Dot dot = Dot(head.hlc, head.actor)
    cdef State state = make_state(
        with_pair(NOTHING_SEEN, dot), (make_sibling(head.hlc, head.actor, b"", empty, expiry, 0, b""),))
    state.head = head
    return state


cpdef State blind(uint64_t hlc, uint64_t actor, bytes value, bint tombstone=False,
                  uint64_t deadline_ms=0, uint64_t annotation=0):
    """A plain SET or DEL: it has seen everything up to itself."""
    if actor & 1 or hlc == 0:
        raise ValueError(f"({hlc}, {actor}) is not the dot of a blind write")
    cdef Context seen = Context.__new__(Context)
    seen.horizon = Dot(hlc, actor)
    return make_state(
        seen, (make_sibling(hlc, actor, value, tombstone, expiry_from(deadline_ms), annotation, b""),))


cpdef State put(State local, Context context, uint64_t hlc, uint64_t actor, bytes value,
                bint tombstone=False, uint64_t deadline_ms=0, Py_ssize_t siblings_max=SIBLINGS_MAX,
                bytes count=b""):
    """A causal write on top of `local`, by a writer who has seen `context`: the whole new state.

    `local` is what this actor has stored; the result must be stored there before it is shipped. The dot
    is greater than all that `local` and `context` have seen, else ValueError: let the clock observe
    `context.hlc_max` before it ticks. Raises TooManySiblings."""
    cdef Dot dot = Dot(hlc, actor)
    cdef Sibling sibling
    if not actor & 1 or hlc == 0:
        raise ValueError(f"({hlc}, {actor}) is not the dot of a causal write")
    if local.head is not None:
        local = State()                # a younger string takes the place of a collection
    if not below(local.seen.greatest(), dot) or not below(context.greatest(), dot):
        raise ValueError("a causal write needs a dot greater than all that it has seen")
    sibling = make_sibling(hlc, actor, value, tombstone, expiry_from(deadline_ms), 0, count)
    if context is local.seen and siblings_max > 0 and not is_joined(count):    # it replaces all that is there
        return make_state(with_pair(context, dot), (sibling,))
    cdef list kept = [sibling]
    for sibling in local.siblings:
        if not context.has(dot_of(sibling)):
            kept.append(sibling)
    if len(kept) > siblings_max:
        raise TooManySiblings(f"this key has {siblings_max} siblings, no more are kept")
    if len(kept) > 1 and value and sum([len(sibling.value) for sibling in kept]) > SIBLINGS_BYTES_MAX:
        raise TooManySiblings(f"the siblings of this key would have more than {SIBLINGS_BYTES_MAX >> 20} MB")
    return make_state(with_pair(join(local.seen, context), dot), added_up(kept))


cpdef bytes count_on(State state, bytes value, uint64_t actor, uint64_t now_ms):
    """The count of a number that `actor` got by adding to the one that plain GET shows."""
    cdef Sibling first = winner(state)
    if first is None:
        return count_after(None, b"", 0, 0, value, actor, False)
    if first.live(now_ms):
        return count_after(first.value, first.count, first.hlc, first.actor, value, actor, False)
    if first.tombstone and (state.head is not None or not is_marker(first)):
        return count_after(None, b"", first.hlc, first.actor, value, actor, False)
    # Both sides of a cut see it expire, whatever they have added to it.
    return count_after(None, b"", deadline_or_never(first.expiry) << 16, 0, value, actor, False)


def overruled(State state, uint64_t now_ms):
    """The siblings of which nothing is left in a value that is made from the one that plain GET shows."""
    cdef Sibling first = winner(state), sibling
    return [sibling for sibling in state.siblings[1:]
            if is_delete(sibling.tombstone, sibling.expiry)
            or (sibling.live(now_ms) and not adds_up(first.count, sibling.count))]


cpdef State annotate(State state, uint64_t hlc, uint64_t actor, uint64_t deadline_ms,
                     uint64_t annotation):
    """EXPIRE or PERSIST of the version with this dot, decided at `annotation`.

    The same state if that version is gone, is a tombstone or was annotated later."""
    cdef Sibling sibling, changed
    cdef list siblings = []
    cdef bint found = False
    for sibling in state.siblings:
        if sibling.hlc == hlc and sibling.actor == actor and not sibling.tombstone:
            changed = Sibling(hlc, actor, sibling.value, False, deadline_ms, annotation, sibling.count,
                              sibling.is_kept)
            found = later(sibling, changed) is changed
            sibling = changed if found else sibling
        siblings.append(sibling)
    return make_state(state.seen, tuple(siblings)) if found else state


cdef bint is_annotated_since(State before, State after, uint64_t since_hlc) except -1:
    """Return whether a merge has brought nothing but annotations from `since_hlc` on."""
    return before.seen == after.seen and len(before.siblings) == len(after.siblings) and all(
        [new == old or new.annotation >= since_hlc for old, new in zip(before.siblings, after.siblings)])


cpdef State prune(State state, Py_ssize_t entries_max):
    """Forget the oldest entries of a clock (pairs, and dots of the cloud) longer than `entries_max`.

    Never a sibling, the horizon, or the pair that covers a sibling, so more siblings by as many actors
    keep a longer clock. What is covered only shrinks: an overwritten version that another replica still
    has may return as a false sibling (below the greatest dot, so GET never shows it), none is lost."""
    cdef Sibling sibling
    if state.seen.pair_count + state.seen.stray_count <= entries_max:
        return state
    return make_state(
        trim(state.seen, entries_max, [sibling.actor for sibling in state.siblings]), state.siblings)


cpdef Sibling winner(State state):
    """The sibling with the greatest dot, tombstone or not; None if nothing was ever written."""
    return <Sibling>state.siblings[0] if state.siblings else None


cpdef Sibling live(State state, uint64_t now_ms):
    """What plain GET shows: the winner, or None if that is a tombstone or past its deadline."""
    cdef Sibling first = winner(state)
    return first if first is not None and first.live(now_ms) else None


cpdef uint64_t digest(State state) noexcept:
    """64 bits that name the content, the same on every node and in every release.

    Values are left out, since dots name them."""
    cdef Context seen = state.seen
    if state.head is not None:
        return head_digest(state.head)
    cdef uint64_t folded = fold(fold(0, seen.horizon.hlc), seen.horizon.actor)
    cdef Sibling sibling
    cdef Py_ssize_t i
    folded = fold(folded, seen.pair_count)
    for i in range(seen.pair_count):
        folded = fold(fold(folded, seen.pairs[i].hlc), seen.pairs[i].actor)
    folded = fold(folded, seen.stray_count)
    for i in range(seen.stray_count):
        folded = fold(fold(folded, seen.strays[i].hlc), seen.strays[i].actor)
    for sibling in state.siblings:
        folded = fold(fold(folded, sibling.hlc), sibling.actor)
        folded = fold(fold(folded, sibling.expiry.word), sibling.annotation)
        folded = fold(folded, is_delete(sibling.tombstone, sibling.expiry) | sibling.is_kept << 1)
    return folded


# -- bytes -------------------------------------------------------------------------------------------

cpdef bytes encode(State state):
    """The bytes of a state; `decode` gives an equal one."""
    cdef Context rest = not_implied(state)
    cdef Sibling sibling
    cdef Py_ssize_t size = 1 + number_bytes(len(state.siblings)) + context_bytes(rest)
    for sibling in state.siblings:
        size += sibling_bytes(sibling)
    cdef bytes text = PyBytes_FromStringAndSize(NULL, size)
    cdef char* at = PyBytes_AS_STRING(text)
    at[0] = STATE_VERSION
    at = put_number(at + 1, len(state.siblings))
    for sibling in state.siblings:
        at = put_sibling(at, sibling)
    put_context(at, rest)
    return text


cdef Context not_implied(State state):
    """What was seen, without the pairs and the horizon that are siblings' own dots."""
    cdef Context seen = state.seen, rest = Context.__new__(Context)
    cdef Py_ssize_t i
    rest.reserve(seen.pair_count, seen.stray_count)
    if not has_sibling(state, seen.horizon):
        rest.horizon = seen.horizon
    for i in range(seen.pair_count):
        if not has_sibling(state, seen.pairs[i]):
            rest.add_pair(seen.pairs[i])
    for i in range(seen.stray_count):
        rest.add_stray(seen.strays[i])
    return rest


cdef bint has_sibling(State state, Dot dot) noexcept:
    cdef Sibling sibling
    for sibling in state.siblings:
        if same(dot_of(sibling), dot):
            return True
    return False


cdef Context implied(list siblings):
    """What the siblings' own dots cover."""
    cdef Sibling last = siblings[-1] if siblings else None
    cdef Sibling sibling
    if last is None:
        return EMPTY
    if len(siblings) == 1 and last.actor & 1:
        return with_pair(NOTHING_SEEN, dot_of(last))
    # Lowest first, so that the greatest of an actor stays.
    clock = {sibling.actor: sibling.hlc for sibling in reversed(siblings) if sibling.actor & 1}
    horizon = [0, 0] if last.actor & 1 else [last.hlc, last.actor]
    return Context(horizon, clock.items())


cpdef State decode(bytes text):
    """The state that `encode` made the bytes of. Raises DamagedState."""
    return decode_text(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))


cdef State decode_text(const char* text, Py_ssize_t size):
    try:
        return take_state(text, size)
    except Malformed as error:
        raise DamagedState(f"this is not a stored state: {error}") from None


cdef State take_state(const char* text, Py_ssize_t size):
    cdef Input source, counted
    cdef Unwrapped row
    cdef list siblings = []
    cdef bint is_kept
    cdef Py_ssize_t _i, count = take_header(text, size, &source)
    for _i in range(count):
        is_kept = take_sibling(&source, &row, &counted)
        if count == 1 and row.actor & 1 and not is_kept and is_nothing(source):        # as most are
            return make_state(with_pair(NOTHING_SEEN, Dot(row.hlc, row.actor)), (sibling_of(&row, &counted),))
        siblings.append(as_kept(sibling_of(&row, &counted)) if is_kept else sibling_of(&row, &counted))
    cdef Context rest = take_context(&source)
    if source.at != source.end:
        raise Malformed(f"{source.end - source.at} bytes too many")
    check_order(siblings)
    cdef Context own = implied(siblings)
    check_rest(rest, own, siblings)
    return make_state(join(own, rest), tuple(siblings))


cdef Py_ssize_t take_header(const char* text, Py_ssize_t size, Input* source) except -1:
    """Open the bytes; the number of siblings."""
    source.at = <const uint8_t*>text
    source.end = source.at + size
    cdef uint8_t version = take_byte(source)
    if version != STATE_VERSION:
        raise Malformed(f"version {version}, known is {STATE_VERSION}")
    return take_count(source, SIBLING_BYTES_MIN)


cdef int check_order(list siblings) except -1:
    cdef Sibling sibling
    cdef Py_ssize_t i
    for i in range(len(siblings)):
        sibling = siblings[i]
        if i > 0 and not below(dot_of(sibling), dot_of(siblings[i - 1])):
            raise Malformed("siblings are out of order")
        if not sibling.actor & 1 and i < len(siblings) - 1:
            raise Malformed("a blind sibling that is not the lowest")
    return 0


cdef int check_rest(Context rest, Context own, list siblings) except -1:
    """The invariants of `check`, and that nothing is said twice."""
    cdef Py_ssize_t i
    if rest.covers_nothing():
        return 0
    if not siblings:
        raise Malformed("something was seen, but nothing is there")
    if not below(rest.greatest(), dot_of(siblings[0])):
        raise Malformed("the greatest dot is not among the siblings")
    if rest.horizon.hlc != 0 and (own.horizon.hlc != 0 or below(dot_of(siblings[-1]), rest.horizon)):
        raise Malformed("a horizon above a sibling")
    for i in range(rest.pair_count):
        if own.has(rest.pairs[i]):
            raise Malformed("the clock is covered twice")
    for i in range(rest.stray_count):
        if own.has(rest.strays[i]):
            raise Malformed("a dot of the cloud is covered twice")
    return 0


cdef int check_record(const Row* row) except -1:
    """Raises what `from_record` does. Most records are looked at in place."""
    if row.actor & 1 and not (succeeds(NULL, row, 0) if is_head(row) else is_sound_and_lone(row)):
        state_of(row)
    return 0


cdef bint is_sound_and_lone(const Row* row) except -1:
    """Return whether a record is well formed, with one sibling and a context without single dots. Yes is
    certain; no means that `state_of` has to say."""
    cdef Input count, rest
    cdef Unwrapped sibling
    cdef Dot own = Dot(row.hlc, row.actor), horizon = Dot(0, 0), pair
    cdef uint64_t last_actor = 0
    cdef Py_ssize_t _i
    cdef uint8_t has_horizon
    try:
        if not take_lone(row, &sibling, &count, &rest) or (has_horizon := take_byte(&rest)) > 1:
            return False
        if has_horizon:
            take_dot(&rest, &horizon)
        if horizon.actor & 1 or not below(horizon, own):
            return False
        for _i in range(take_count(&rest, sizeof(Dot))):
            take_dot(&rest, &pair)
            if not (pair.actor & 1 and last_actor < pair.actor != own.actor and below(horizon, pair)
                    and below(pair, own)):
                return False
            last_actor = pair.actor
        return take_byte(&rest) == 0 and rest.at == rest.end
    except Malformed:
        return False


cdef bint supersedes(const Row* there, const Row* row, Py_ssize_t entries_max) except -1:
    """Whether the merge of two records, pruned to so many entries, is the second, told from their bytes: one
    writer has replaced its own version, and has seen nothing else since. That is what a counter does all day.
    Or the writer has seen only one blind write, such as a SET or a flush, and no other is there.
    `there`: NULL for none. Yes is certain; no means that `merge` has to say."""
    cdef Input count, seen, seen_before
    cdef Unwrapped old, new
    cdef Dot horizon
    try:
        if not take_lone(row, &new, &count, &seen) or new.annotation or (
                not same_expiry(new.expiry, row.expiry) or row.tombstone
                or (new.tombstone and not is_held(row))):
            return False
        if there == NULL and is_nothing(seen):
            return True
        if there == NULL or not there.actor & 1:
            return take_only_horizon(seen, &horizon) and horizon.hlc < row.hlc and (
                there == NULL or (same(horizon, Dot(there.hlc, there.actor))
                                  and (not there.annotation or is_held(there))))
        if there.actor != row.actor or there.hlc >= row.hlc or not take_lone(
                there, &old, &count, &seen_before):
            return False
        return same_text(seen, seen_before) and seen.end - seen.at < entries_max * <Py_ssize_t>sizeof(Dot)
    except Malformed:
        return False


cdef bint is_built_on(const Row* row, uint64_t hlc, uint64_t actor) except -1:
    """Return whether commands such as INCR made a record from the blind write with this dot, and replaced it.
    A write that is still a sibling has merely been merged under something newer."""
    if not row.actor & 1:
        return False
    cdef State state = state_of(row)
    return (state.head is None and same(state.seen.horizon, Dot(hlc, actor))
            and (<Sibling>state.siblings[-1]).actor & 1)


cdef inline bint is_nothing(Input context) noexcept:
    """Return whether these are the bytes of an empty context."""
    return context.end - context.at == 3 and not (context.at[0] | context.at[1] | context.at[2])


cdef inline bint take_only_horizon(Input context, Dot* horizon) except -1:
    """Return whether these are the bytes of a context that has a horizon and nothing else."""
    if context.end - context.at != 3 + <Py_ssize_t>sizeof(Dot) or take_byte(&context) != 1:
        return False
    take_dot(&context, horizon)
    return not (horizon.actor & 1 or context.at[0] or context.at[1])


cdef int read_winner(const char* text, Py_ssize_t size, Unwrapped* out) except -1:
    """The winner of an encoded state; out.value borrows from `text`. Raises DamagedState.

    Reads the first sibling and no further: what follows is checked by whoever decodes it."""
    cdef Input source, counted
    try:
        if take_header(text, size, &source) == 0:
            raise Malformed("nothing is there")
        return take_sibling(&source, out, &counted)
    except Malformed as error:
        raise DamagedState(f"this is not a stored state: {error}") from None


def winner_row(bytes text not None):
    """`read_winner` for Python: (hlc, actor, deadline_ms, annotation, tombstone, value)."""
    cdef Unwrapped row
    read_winner(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text), &row)
    return (row.hlc, row.actor, row.expiry.word, row.annotation, bool(row.tombstone),
            row.value[:row.value_bytes])


# -- the entry in the store ----------------------------------------------------------------------

cpdef tuple to_record(State state):
    """(hlc, actor, deadline_ms, tombstone, value): the entry that stands for the state.

    Tombstone and deadline tell the store when nothing of it is left to be read, so that compaction
    and counts need not look inside: a tombstone if all siblings are, a deadline (the latest) if all
    that are no tombstones have one. The entry's annotation is the caller's: that of the sibling for a
    blind record, a tick of the clock for others, so that of two merges the later one stays."""
    cdef Row row
    cdef bytes value = record_of(state, &row)
    return row.hlc, row.actor, row.expiry.word, row.tombstone, value


cdef bytes record_of(State state, Row* out):
    """Return the value of `to_record`, and put the rest into `out`. A blind record gets its annotation."""
    cdef Sibling first = winner(state), sibling
    cdef bint endless = False
    if first is None:
        raise ValueError("an empty state is not stored")
    out.hlc, out.actor, out.annotation = first.hlc, first.actor, 0
    if state.head is not None:
        out.expiry, out.tombstone = first.expiry, first.tombstone
        return encode_head(state.head)
    if not first.actor & 1:
        out.expiry, out.tombstone, out.annotation = first.expiry, first.tombstone, first.annotation
        return first.value
    out.expiry.word, out.tombstone = 0, True
    for sibling in state.siblings:
        if is_mark(sibling.expiry):
            out.expiry, out.tombstone = sibling.expiry, False
            break
        if not is_delete(sibling.tombstone, sibling.expiry):
            out.tombstone, endless = False, endless or not has_expiry(sibling.expiry)
            out.expiry.word = 0 if endless else max(out.expiry.word, deadline_or_never(sibling.expiry))
    return encode(state)


cpdef State from_record(uint64_t hlc, uint64_t actor, uint64_t deadline_ms, uint64_t annotation,
                        bint tombstone, bytes value):
    """The state behind an entry of the store. Raises DamagedState."""
    cdef Row row
    if not actor & 1:
        return blind(hlc, actor, value, tombstone, deadline_ms, annotation)
    row.hlc, row.actor, row.value, row.value_bytes = hlc, actor, value, <uint32_t>len(value)
    return state_of(&row)


cdef State state_of(const Row* row):
    """The same of a Row."""
    cdef State state
    if not row.actor & 1:
        return blind(row.hlc, row.actor, row.value[:row.value_bytes], row.tombstone, row.expiry.word,
                     row.annotation)
    if row.value_bytes and row.value[0] == HEAD_VERSION:
        try:
            return state_of_head(read_head(row))
        except DamagedHead as error:
            raise DamagedState(error.text) from None
    state = decode_text(row.value, row.value_bytes)
    if not state.siblings or not same(dot_of(winner(state)), Dot(row.hlc, row.actor)):
        raise DamagedState("a stored state does not belong to its entry: their dots differ")
    return state
