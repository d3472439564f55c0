"""Writes to the small collections of a cluster, from the bytes of one head to the bytes of the next.

joining.pyx defines what a write does, on objects. Decoding sixty items into objects and encoding them again
costs many times as much as the rest of a command, so this module applies the same rules to a *draft*:
an array of items that point into the old record. Items that have not changed are copied in runs.

The result equals `head_record(change(...))` byte for byte, which tests/cluster/versions/test_editing.py
checks. Rare heads are left to joining.pyx: large ones, those with field deadlines, with items of two types or
with very many writers, and those whose items have outlived their deadline.

A removed item stays in the head until its partition's line passes it, except at the older end of a list.
Such items count towards the size limit, so a collection whose names keep changing becomes a large one, and no
write copies more than the limit allows.
"""

from cluster.versions.count cimport count_after
from cluster.versions.fields import Malformed
from cluster.versions.expiry cimport Expiry, deadline_or_never, expiry_from, has_expiry, has_passed
from cluster.versions.fields cimport Dot, Input, number_bytes, put_dot, put_number, put_u64
from cluster.versions.head import DamagedHead
from cluster.versions.head cimport ALL, COUNTED, FRESH, HAS_TTL, HEAD_VERSION, is_head, is_spread
from cluster.versions.opened cimport (
    PAIR_BYTES, WRITERS_MAX, Clock, Item, Opened, advance, covers, is_live, is_named, is_timed, lent,
    open_head, take_item)
from cluster.versions.packed cimport text_of
from cluster.versions.summary cimport is_summarized
from cluster.versions.value_types import TYPES
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint32_t
from libc.string cimport memcpy, memmove

cdef bytes PACKED_TAGS = b"".join([each.tag for each in TYPES if each.stays_packed])
cdef enum:
    ITEMS_MAX = 256                # of a draft
    FIXED_BYTES = 20               # version, flags, tag, birth, and the tag of the part
    TTL_BYTES = 40

cdef struct Draft:
    Opened head                    # its `birth` and `counted` are those of the new head
    Py_ssize_t size
    Item[ITEMS_MAX] items          # `text.at` is NULL in those that have to be encoded anew

cdef struct Actors:                # the writers of items, in the order in which they appear
    Py_ssize_t count
    uint64_t[WRITERS_MAX + 1] actors       # the first is that of the birth


cdef bytes edited_head(const Row* before, uint8_t tag, dict changes, added, const Edit* edit, Row* out):
    """Apply {subkey: value, or None to remove it} to a collection, as `joining.change` does.

    `before` is the key's record, live or not, or NULL. The caller has checked that it is not a live value of
    another type. `added` has the subkeys whose values came about by adding to a number, or is None. Return
    the new head and describe its record in `out`, which borrows it. Return None if `joining.change` has to
    do the write, or if the collection outgrows the limits. Raises DamagedHead."""
    cdef Draft draft
    cdef bint adds = False, removes = False
    cdef bytes subkey, value, count
    cdef list counts = None                # keeps the bytes alive that the draft points to
    cdef Item* seen
    if not open_draft(&draft, before, tag, edit) or draft.size + len(changes) > ITEMS_MAX:
        return None
    for subkey, value in changes.items():
        seen = find(&draft, subkey)
        if value is not None:
            count = b""
            if added is not None and subkey in added:
                count = count_on(&draft.head, seen, value, edit.actor)
                counts = counts or []
                counts.append(count)
            put(&draft, seen, subkey, value, count, Dot(edit.hlc, edit.actor))
            adds = True
        elif seen != NULL and not seen.gone:
            seen.gone = edit.hlc
            drop_value(seen)
            removes = True
    if adds and not advance(&draft.head.adds, edit.actor >> 32, edit.hlc):
        return None
    if removes and tag == c"l" and not settle_list(&draft):
        return None
    out.tombstone = not exists(&draft)
    if not (delete(&draft) if out.tombstone else fits(&draft, edit)):
        return None
    value = encode(&draft)
    if value is not None:
        out.value, out.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        out.hlc, out.actor = edit.hlc, edit.actor | 1
        out.expiry, out.annotation = record_expiry(&draft), 0
    return value


def edited_record(tuple before, tag, dict changes, added, now_ms, hlc, actor, items_max, bytes_max):
    """`edited_head` for tests. Records are (hlc, actor, deadline_ms, tombstone, value), or None."""
    cdef Edit edit = Edit(now_ms, hlc, actor, items_max, bytes_max)
    cdef Row old, new
    if before is not None:
        old = lent(before)
    value = edited_head(NULL if before is None else &old, tag, changes, added, &edit, &new)
    return None if value is None else (new.hlc, new.actor, new.expiry.word, new.tombstone, value)


# -- the collection that a write starts from ---------------------------------------------------------

cdef bint open_draft(Draft* draft, const Row* before, uint8_t tag, const Edit* edit) except -1:
    """Load the collection that lives now, or begin a new one. Return False for a rare head."""
    cdef Opened* head = &draft.head
    cdef bint has_expired
    if before == NULL or not is_head(before):
        draft.size = head.adds.count = head.cover.count = head.expiry.word = 0
        head.tag, head.counted = tag, False
        begin(draft, edit)
        return before == NULL or advance(&head.cover, ALL, before.hlc)     # joining.over_text
    if is_spread(before) or is_summarized(before) or not load(draft, before) or head.tag != tag:
        return False
    has_expired = has_passed(head.expiry, edit.now_ms) and is_timed(head, has_live_item(draft))
    if has_expired and not advance(&head.cover, ALL, (deadline_or_never(head.expiry) << 16) - 1):
        return False
    if exists(draft):
        return not has_expired
    begin(draft, edit)
    return True


cdef bint load(Draft* draft, const Row* record) except -1:
    cdef Opened* head = &draft.head
    cdef Py_ssize_t i
    try:
        if not open_head(record, head) or head.size > ITEMS_MAX:
            return False
        draft.size = head.size
        for i in range(draft.size):
            take_item(head, &draft.items[i])
    except Malformed as error:
        raise DamagedHead(error) from None
    return head.items.at == head.items.end


cdef void begin(Draft* draft, const Edit* edit) noexcept:
    """Make this write the birth of a collection that shows nothing (joining.born)."""
    cdef Opened* head = &draft.head
    cdef bint ends_deadline = is_timed(head, False)
    head.birth = Dot(edit.hlc, edit.actor | 1)
    head.ttl = Dot(edit.hlc, edit.actor) if ends_deadline else Dot(0, 0)
    head.ttl_birth, head.expiry.word = head.birth, 0
    forget_texts(draft)                    # ages count from the birth


cdef void forget_texts(Draft* draft) noexcept:
    cdef Py_ssize_t i
    for i in range(draft.size):
        draft.items[i].text.at = NULL


cdef bint has_live_item(const Draft* draft) noexcept:
    cdef Py_ssize_t i
    for i in range(draft.size):
        if is_live(&draft.head, &draft.items[i]):
            return True
    return False


cdef bint exists(const Draft* draft) noexcept:
    """Return whether the collection shows anything. A stream may be empty."""
    return (draft.head.tag == c"x" and not covers(&draft.head.cover, draft.head.birth)) or (
        has_live_item(draft))


# -- changes -----------------------------------------------------------------------------------------

cdef Item* find(Draft* draft, bytes subkey) except? NULL:
    cdef const char* text = subkey
    cdef Py_ssize_t size = len(subkey), i
    for i in range(draft.size):
        if is_named(&draft.items[i], text, size):
            return &draft.items[i]
    return NULL


cdef void put(Draft* draft, Item* seen, bytes subkey, bytes value, bytes count, Dot dot) noexcept:
    """Write an item in place of `seen`, or at the end. A dead field of a hash comes anew at the end."""
    cdef Item* end = &draft.items[draft.size]
    cdef Item* item = seen
    if seen == NULL:
        item = end
        draft.size += 1
    elif draft.head.tag == c"h" and not is_live(&draft.head, seen):
        item = end - 1
        memmove(seen, seen + 1, (item - seen) * sizeof(Item))
    item.dot, item.gone, item.text.at = dot, 0, NULL
    item.subkey, item.value, item.count = all_of(subkey), all_of(value), all_of(count)


cdef inline void drop_value(Item* item) noexcept:
    item.value.end, item.count.end, item.text.at = item.value.at, item.count.at, NULL


cdef bytes count_on(const Opened* head, const Item* seen, bytes value, uint64_t actor):
    """Return the count of a number after something was added to `seen` (joining.count_on)."""
    cdef bint is_score = head.tag == c"z"
    if seen == NULL:
        return count_after(None, b"", 0, 0, value, actor, is_score)
    if not is_live(head, seen):
        return count_after(None, b"", max(seen.dot.hlc, seen.gone), seen.dot.actor, value, actor, is_score)
    return count_after(text_of(seen.value), text_of(seen.count), seen.dot.hlc, seen.dot.actor, value, actor,
                       is_score)


cdef bint settle_list(Draft* draft) noexcept:
    """Cover each writer's adds up to its oldest live item, and drop what is covered (joining.settle_list).
    Return False if the cover has too many writers."""
    cdef Opened* head = &draft.head
    cdef Py_ssize_t writer, i, kept = 0
    cdef uint64_t node, hlc
    cdef Item* item
    for writer in range(head.adds.count):
        node, hlc = head.adds.nodes[writer], head.adds.hlcs[writer]
        for i in range(draft.size):
            item = &draft.items[i]
            if item.dot.hlc <= hlc and item.dot.actor >> 32 == node and is_live(head, item):
                hlc = item.dot.hlc - 1
        if not advance(&head.cover, node, hlc):
            return False
    for i in range(draft.size):
        if not covers(&head.cover, draft.items[i].dot):
            draft.items[kept] = draft.items[i]
            kept += 1
    draft.size = kept
    return True


cdef bint delete(Draft* draft) noexcept:
    """Cover every known add, and drop the values (joining.delete). Return False if the cover has too many
    writers."""
    cdef Opened* head = &draft.head
    cdef Py_ssize_t i
    for i in range(head.adds.count):
        if not advance(&head.cover, head.adds.nodes[i], head.adds.hlcs[i]):
            return False
    for i in range(draft.size):
        if not advance(&head.cover, draft.items[i].dot.actor >> 32, draft.items[i].dot.hlc):
            return False
        if not draft.items[i].gone:
            drop_value(&draft.items[i])
    if head.tag == c"l":
        draft.size = 0
    return True


cdef bint fits(const Draft* draft, const Edit* edit) noexcept:
    cdef Py_ssize_t held = 0, i
    for i in range(draft.size):
        held += size_of(draft.items[i].subkey) + size_of(draft.items[i].value)
    return (draft.size <= edit.items_max and held <= edit.bytes_max) or draft.head.tag in PACKED_TAGS


# -- the new record ----------------------------------------------------------------------------------

cdef Expiry record_expiry(const Draft* draft) noexcept:
    """Return the time from which nothing lives any more, if there is one, or the mark (head.lifetime)."""
    cdef const Opened* head = &draft.head
    cdef Py_ssize_t i
    if not has_expiry(head.expiry) or not is_timed(head, has_live_item(draft)):
        return expiry_from(0)
    for i in range(draft.size):
        if has_passed(head.expiry, draft.items[i].dot.hlc >> 16) and is_live(head, &draft.items[i]):
            return expiry_from(0)
    return head.expiry


cdef bytes encode(Draft* draft):
    """Return the head as `head.encode_head` writes it, or None if its items have too many writers."""
    cdef Opened* head = &draft.head
    cdef Actors actors
    cdef Py_ssize_t i
    choose_item_format(draft)
    cdef Py_ssize_t size = number_writers(draft, &actors)
    if size < 0:
        return None
    cdef bint has_ttl = has_expiry(head.expiry) or head.ttl.hlc != 0
    cdef bint is_fresh = head.cover.count == 1 and head.cover.nodes[0] == ALL and (
        0 != head.cover.hlcs[0] == head.birth.hlc - 1)
    size += FIXED_BYTES + clock_bytes(&head.adds) + (0 if is_fresh else clock_bytes(&head.cover))
    size += TTL_BYTES * has_ttl + 1 + 8 * (actors.count - 1) + number_bytes(draft.size)
    cdef bytes text = PyBytes_FromStringAndSize(NULL, size)
    cdef char* at = PyBytes_AS_STRING(text)
    at[0], at[2] = HEAD_VERSION, head.tag
    at[1] = HAS_TTL * has_ttl | FRESH * is_fresh | COUNTED * head.counted
    at = put_clock(put_dot(at + 3, head.birth), &head.adds)
    if not is_fresh:
        at = put_clock(at, &head.cover)
    if has_ttl:
        at = put_u64(put_dot(put_dot(at, head.ttl), head.ttl_birth), head.expiry.word)
    at = put_number(at, actors.count - 1)
    for i in range(1, actors.count):
        at = put_u64(at, actors.actors[i])
    at[0] = head.tag
    put_items(put_number(at + 1, draft.size), draft)
    return text


cdef void choose_item_format(Draft* draft) noexcept:
    """A head is COUNTED while any item has a count, and that changes the first number of every item."""
    cdef bint counted = False
    cdef Py_ssize_t i
    for i in range(draft.size):
        if size_of(draft.items[i].count):
            counted = True
            break
    if counted != draft.head.counted:
        draft.head.counted = counted
        forget_texts(draft)


cdef Py_ssize_t number_writers(Draft* draft, Actors* actors) noexcept:
    """Give each item the number of its actor. Return the size of all items, or -1 for too many actors."""
    cdef Py_ssize_t size = 0, writer = 0, i
    cdef Item* item
    actors.count, actors.actors[0] = 1, draft.head.birth.actor
    for i in range(draft.size):
        item = &draft.items[i]
        if actors.actors[writer] != item.dot.actor:
            writer = number_of(actors, item.dot.actor)
            if writer < 0:
                return -1
        if item.text.at != NULL and item.writer == writer:
            size += size_of(item.text)
        else:
            item.writer, item.text.at = writer, NULL
            size += item_bytes(&draft.head, item)
    return size


cdef Py_ssize_t number_of(Actors* actors, uint64_t actor) noexcept:
    cdef Py_ssize_t i
    for i in range(actors.count):
        if actors.actors[i] == actor:
            return i
    if actors.count > WRITERS_MAX:
        return -1
    actors.actors[actors.count] = actor
    actors.count += 1
    return actors.count - 1


cdef void put_items(char* at, const Draft* draft) noexcept:
    cdef Py_ssize_t i = 0
    cdef Input run
    while i < draft.size:
        run = draft.items[i].text
        i += 1
        if run.at == NULL:
            at = put_item(at, &draft.head, &draft.items[i - 1])
            continue
        while i < draft.size and draft.items[i].text.at == run.end:
            run.end = draft.items[i].text.end
            i += 1
        memcpy(at, run.at, size_of(run))
        at += size_of(run)


cdef Py_ssize_t item_bytes(const Opened* head, const Item* item) noexcept:
    """The first number takes one byte, since there are few writers."""
    return (1 + number_bytes(age_of(head, item)) + text_bytes(item.subkey)
            + (8 if item.gone else text_bytes(item.value))
            + (text_bytes(item.count) if size_of(item.count) else 0))


cdef char* put_item(char* at, const Opened* head, const Item* item) noexcept:
    cdef bint has_count = size_of(item.count) != 0
    at[0] = item.writer << (1 + head.counted) | has_count << 1 | (item.gone != 0)
    at = put_number(at + 1, age_of(head, item))
    if item.gone:
        at = put_text(put_u64(at, item.gone), item.subkey)
    else:
        at = put_text(put_text(at, item.subkey), item.value)
    return put_text(at, item.count) if has_count else at


cdef inline uint64_t age_of(const Opened* head, const Item* item) noexcept:
    if item.dot.hlc >= head.birth.hlc:
        return (item.dot.hlc - head.birth.hlc) << 1
    return (head.birth.hlc - item.dot.hlc) << 1 | 1


cdef inline Py_ssize_t clock_bytes(const Clock* clock) noexcept:
    return 1 + PAIR_BYTES * clock.count


cdef char* put_clock(char* at, const Clock* clock) noexcept:
    cdef Py_ssize_t i
    at = put_number(at, clock.count)
    for i in range(clock.count):
        at = put_u64(put_u64(at, clock.nodes[i]) - 4, clock.hlcs[i])
    return at


cdef inline Py_ssize_t size_of(Input text) noexcept:
    return text.end - text.at


cdef inline Py_ssize_t text_bytes(Input text) noexcept:
    return number_bytes(size_of(text)) + size_of(text)


cdef inline char* put_text(char* at, Input text) noexcept:
    at = put_number(at, size_of(text))
    memcpy(at, text.at, size_of(text))
    return at + size_of(text)


cdef inline Input all_of(bytes text) noexcept:
    cdef const uint8_t* start = <const uint8_t*>PyBytes_AS_STRING(text)
    return Input(start, start + PyBytes_GET_SIZE(text))
