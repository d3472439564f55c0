"""Small collections, read and changed in the bytes of their heads (head.pyx).

A command on one field makes no object for the others.

**Reading** works on the head of a single node and on that of a cluster. It shows the live items, and hides
those that are removed, covered or expired. Every function but `next_item` starts from the first item and
moves the position of `next_item`. All of them raise DamagedHead for bytes that break the grammar.

**Writing** here is for a node without others; editing.pyx does it for a cluster. All items of such a node
have the dot of the birth, nobody has covered any, and nobody else has written. So its heads are

    2  flags  tag  birth  0  [ttl: 40 bytes]  0  tag  count:number  (0 0 subkey:text value:text)*

For any other head the writing functions return None, and the caller decodes it as a whole.
"""

from cluster.versions.fields import Malformed
from cluster.versions.head import DamagedHead
from cluster.versions.expiry cimport deadline_or_never, has_passed
from cluster.versions.fields cimport (
    Dot, number_bytes, pass_text, put_dot, put_number, put_text, put_u64, take_number, take_u64, text_bytes)
from cluster.versions.head cimport ALL, FRESH, HAS_TTL, HEAD_VERSION, is_spread
from cluster.versions.opened cimport (
    Item, advance, is_live, is_named, is_timed, lent, open_head, pass_short_text, take_any_item,
    take_usual_item)
from cluster.versions.skimming cimport are_skimmed_live, skim_item, skim_items
from cluster.versions.summary cimport is_summarized
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.object cimport PyObject
from libc.stdint cimport uint32_t
from libc.string cimport memcpy, memmove

cdef extern from "Python.h":
    void Py_SET_SIZE(object text, Py_ssize_t size)

cdef enum:
    TAG_AT = 2
    CLOCK_AT = 19              # behind version, flags, tag and birth
    TTL_BYTES = 40
    COUNT_BYTES_MAX = 10
    CHANGES_MAX = 64           # at once; more are for a collection that will not stay small

cdef struct Alone:             # the head of a node without others
    const uint8_t* count       # the number of items, which is the first byte that a write changes
    const uint8_t* items
    const uint8_t* end

cdef struct Change:
    const char* subkey
    Py_ssize_t subkey_bytes
    PyObject* value            # None: the item is gone
    bint done


# -- reading -----------------------------------------------------------------------------------------

cdef bint open_packed(const Row* row, uint64_t now_ms, Packed* packed) except -1:
    """Open the head of a collection that lives at `now_ms`. Return False if it has to be decoded: it is
    large, has field deadlines or very many writers, or has replaced a collection of another type."""
    cdef Opened* head = &packed.head
    if is_spread(row) or is_summarized(row):
        return False
    try:
        if not open_head(row, head):
            return False
    except Malformed as error:
        raise DamagedHead(error) from None
    packed.first, packed.stored = head.items.at, head.size
    if has_passed(head.expiry, now_ms) and is_timed(head, True):    # only later adds have outlived it
        return advance(&head.cover, ALL, (deadline_or_never(head.expiry) << 16) - 1)
    return True


cdef bint next_item(Packed* packed, Input* subkey, Input* value) except -1:
    """Give the next item in stored order, or return False at the end."""
    cdef Item item
    while packed.head.size:
        take_item(&packed.head, &item)
        if is_live(&packed.head, &item):
            subkey[0], value[0] = item.subkey, item.value
            return True
    return False


cdef Py_ssize_t count_items(Packed* packed) except -1:
    cdef Item item
    cdef Py_ssize_t count = 0
    cdef bint may_skim = packed.stored and are_skimmed_live(&packed.head)
    rewind(packed)
    while packed.head.size:
        if may_skim:
            count += skim_items(&packed.head, packed.head.items.end, packed.head.size)
        if packed.head.size:
            take_item(&packed.head, &item)
            count += is_live(&packed.head, &item)
    rewind(packed)
    return count


cdef bint find_item(Packed* packed, const char* subkey, Py_ssize_t subkey_bytes, Input* value) except -1:
    """Give the value of a subkey, or return False."""
    cdef Item item
    rewind(packed)
    while pass_others(&packed.head, subkey, subkey_bytes):
        take_item(&packed.head, &item)
        if is_named(&item, subkey, subkey_bytes):
            value[0] = item.value
            return is_live(&packed.head, &item)
    return False


cdef list packed_items(Packed* packed):
    """Return [(subkey, value), ...]."""
    cdef Input subkey, value
    cdef list found = []
    rewind(packed)
    while next_item(packed, &subkey, &value):
        found.append((text_of(subkey), text_of(value)))
    return found


def read_packed(tuple record, uint64_t now_ms, subkeys=()):
    """For tests. Return the items of a record (hlc, actor, ..., value), their count and the values of
    `subkeys`; or None if it does not open."""
    cdef Row row = lent(record)
    cdef Packed packed
    cdef Input value
    cdef bytes subkey
    if not open_packed(&row, now_ms, &packed):
        return None
    return packed_items(&packed), count_items(&packed), [
        text_of(value) if find_item(&packed, subkey, len(subkey), &value) else None for subkey in subkeys]


cdef inline bint pass_others(Opened* head, const char* subkey, Py_ssize_t subkey_bytes) noexcept:
    """Step over the next items that certainly have another subkey. Return whether any item is left."""
    cdef const uint8_t* at = head.items.at
    cdef const uint8_t* following
    cdef Py_ssize_t left = head.size
    cdef Item item
    while left and (following := skim_item(head, at, &item.subkey)) != NULL and (
            not is_named(&item, subkey, subkey_bytes)):
        at = following
        left -= 1
    head.items.at, head.size = at, left
    return left != 0


cdef inline int take_item(Opened* head, Item* item) except -1:
    return 0 if take_usual_item(head, item) else take_unusual_item(head, item)


cdef int take_unusual_item(Opened* head, Item* item) except -1:
    try:
        return take_any_item(head, item)
    except Malformed as error:
        raise DamagedHead(error) from None


# -- writing on a node without others ----------------------------------------------------------------

cdef bint open_alone(const Row* row, Alone* packed) except -1:
    """Return whether the head may be that of a node without others. Its items have the last word."""
    cdef Input source
    cdef const uint8_t* text = <const uint8_t*>row.value
    cdef Py_ssize_t actors_at = CLOCK_AT + 1
    if row.value_bytes < CLOCK_AT + 4 or text[0] != HEAD_VERSION or text[1] & ~HAS_TTL != FRESH:
        return False
    if text[1] & HAS_TTL:
        actors_at += TTL_BYTES
    if row.value_bytes < actors_at + 3 or text[CLOCK_AT] or text[actors_at] or (
            text[actors_at + 1] != text[TAG_AT]):
        return False
    packed.count = source.at = text + actors_at + 2
    packed.end = source.end = text + row.value_bytes
    try:
        take_number(&source)
    except Malformed as error:
        raise DamagedHead(error) from None
    packed.items = source.at
    return True


cdef inline const uint8_t* pass_plain_item(const uint8_t* at, const uint8_t* end, Item* item) noexcept:
    """Return the end of an item, and give its subkey and value. Return NULL if it has another dot, a mark or
    a count, or if it is malformed."""
    if end - at < 4 or at[0] or at[1]:
        return NULL
    cdef const uint8_t* following = pass_short_text(at + 2, end, &item.subkey)
    if following != NULL:
        following = pass_short_text(following, end, &item.value)
    return following if following != NULL else pass_long_texts(Input(at + 2, end), item)


cdef const uint8_t* pass_long_texts(Input source, Item* item) noexcept:
    try:
        pass_text(&source, &item.subkey)
        pass_text(&source, &item.value)
    except Malformed:
        return NULL
    return source.at


cdef Py_ssize_t list_changes(dict changes, Change* out) except -1:
    """Return the most bytes that they add to a head."""
    cdef Py_ssize_t size = 0
    for subkey, value in changes.items():
        out.subkey, out.subkey_bytes = PyBytes_AS_STRING(subkey), PyBytes_GET_SIZE(subkey)
        out.value, out.done = <PyObject*>value, False
        size += 0 if value is None else 2 + text_bytes(subkey) + text_bytes(value)
        out += 1
    return size


cdef inline Change* change_of(const Item* item, Change* changes, Py_ssize_t count) noexcept:
    cdef Py_ssize_t i
    for i in range(count):
        if is_named(item, changes[i].subkey, changes[i].subkey_bytes):
            return &changes[i]
    return NULL


cdef char* put_item(char* at, const char* subkey, Py_ssize_t subkey_bytes, bytes value):
    at[0] = at[1] = 0
    at = put_number(at + 2, subkey_bytes)
    memcpy(at, subkey, subkey_bytes)
    return put_text(at + subkey_bytes, value)


cdef Py_ssize_t room_for(dict changes):
    cdef Py_ssize_t size = 0
    for subkey, value in changes.items():
        size += 2 + text_bytes(subkey) + (0 if value is None else text_bytes(value))
    return size


cdef bytes changed_packed(const Row* row, dict changes, Py_ssize_t items_max, Py_ssize_t bytes_max):
    """The head with some items changed, as bytes; b"" if that deletes the key. None if it is another kind,
    or becomes too large for its items to stay in it."""
    cdef Alone packed
    cdef Change[CHANGES_MAX] wanted
    cdef Change* change
    cdef Item item
    cdef Py_ssize_t count = 0, held = 0, wanted_count = len(changes), i
    if wanted_count > CHANGES_MAX or not open_alone(row, &packed):
        return None
    cdef bytes text = PyBytes_FromStringAndSize(
        NULL, row.value_bytes + COUNT_BYTES_MAX + list_changes(changes, wanted))
    cdef char* start = PyBytes_AS_STRING(text)
    cdef char* at = start
    cdef const uint8_t* copied = <const uint8_t*>row.value     # unchanged items are copied in runs
    cdef const uint8_t* here = packed.items
    cdef const uint8_t* following
    while here < packed.end:
        following = pass_plain_item(here, packed.end, &item)
        if following == NULL:
            return None
        change = change_of(&item, wanted, wanted_count)
        if change == NULL:
            held += (item.subkey.end - item.subkey.at) + (item.value.end - item.value.at)
            count += 1
        else:
            at = put_change(put_bytes(at, copied, here), change)
            copied = following
        here = following
    at = put_bytes(at, copied, packed.end)
    for i in range(wanted_count):
        if not wanted[i].done:
            at = put_change(at, &wanted[i])
        if wanted[i].value != <PyObject*>None:
            held += wanted[i].subkey_bytes + PyBytes_GET_SIZE(<bytes>wanted[i].value)
            count += 1
    if count > 1 and (count > items_max or held > bytes_max):
        return None
    if count == 0 and row.value[TAG_AT] != c"x":
        return b""
    at = put_count(start + (<const char*>packed.count - row.value), packed.items - packed.count, at, count)
    at[0] = 0
    Py_SET_SIZE(text, at - start)          # nobody else has it yet, and shrinking it would copy it
    return text


cdef inline char* put_bytes(char* at, const uint8_t* start, const uint8_t* end) noexcept:
    memcpy(at, start, end - start)
    return at + (end - start)


cdef char* put_change(char* at, Change* change):
    change.done = True
    if change.value == <PyObject*>None:
        return at
    return put_item(at, change.subkey, change.subkey_bytes, <bytes>change.value)


cdef char* put_count(char* at, Py_ssize_t old_bytes, char* end, Py_ssize_t count) noexcept:
    """Replace the number of items, which are moved if its length changes. Return where they end."""
    cdef Py_ssize_t new_bytes = number_bytes(count)
    if new_bytes != old_bytes:
        memmove(at + new_bytes, at + old_bytes, end - at - old_bytes)
    put_number(at, count)
    return end + (new_bytes - old_bytes)


cdef bytes new_packed(uint8_t tag, uint64_t hlc, uint64_t actor, dict changes, Py_ssize_t items_max,
                      Py_ssize_t bytes_max):
    """The head of a collection that is created with these items; None if they are too many or too large."""
    cdef bytes subkey, value, text
    cdef Py_ssize_t held = 0, size = CLOCK_AT + 3 + number_bytes(len(changes)) + room_for(changes)
    cdef char* at
    if len(changes) > CHANGES_MAX:
        return None
    text = PyBytes_FromStringAndSize(NULL, size)
    at = PyBytes_AS_STRING(text)
    at[0], at[1], at[TAG_AT] = HEAD_VERSION, FRESH, tag
    at = put_dot(at + TAG_AT + 1, Dot(hlc, actor))
    at[0], at[1], at[2] = 0, 0, tag
    at = put_number(at + 3, len(changes))
    for subkey, value in changes.items():
        if value is None:
            return None
        at = put_item(at, PyBytes_AS_STRING(subkey), PyBytes_GET_SIZE(subkey), value)
        held += PyBytes_GET_SIZE(subkey) + PyBytes_GET_SIZE(value)
    if len(changes) > 1 and (len(changes) > items_max or held > bytes_max):
        return None
    return text


cdef bytes timed_packed(bytes value, uint64_t hlc, uint64_t actor, uint64_t deadline_ms):
    """The head with another deadline (0: none); None for another kind, or one that was born after it."""
    cdef Row row
    cdef Alone packed
    cdef Py_ssize_t behind = CLOCK_AT + 1
    cdef char* old = PyBytes_AS_STRING(value)
    cdef char* at
    cdef Input birth
    row.value, row.value_bytes = old, <uint32_t>PyBytes_GET_SIZE(value)
    if not open_alone(&row, &packed):
        return None
    birth.at = <const uint8_t*>old + TAG_AT + 1
    birth.end = packed.end
    if deadline_ms and take_u64(&birth) >> 16 >= deadline_ms:
        return None
    behind += TTL_BYTES * ((old[1] & HAS_TTL) != 0)
    cdef Py_ssize_t left = PyBytes_GET_SIZE(value) - behind
    cdef bytes text = PyBytes_FromStringAndSize(NULL, CLOCK_AT + 1 + TTL_BYTES * (deadline_ms != 0) + left)
    at = PyBytes_AS_STRING(text)
    memcpy(at, old, CLOCK_AT + 1)
    at[1] = FRESH
    at += CLOCK_AT + 1
    if deadline_ms:
        PyBytes_AS_STRING(text)[1] = FRESH | HAS_TTL
        at = put_dot(at, Dot(hlc, actor))
        memcpy(at, old + TAG_AT + 1, 2 * sizeof(uint64_t))
        at = put_u64(at + 2 * sizeof(uint64_t), deadline_ms)
    memcpy(at, old + behind, left)
    return text
