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
from cluster.versions.fields cimport (
    Dot, number_bytes, pass_text, put_dot, put_number, put_text, put_u64, take_byte, take_number, take_u64,
    text_bytes)
from cluster.versions.head cimport ALL, FRESH, HAS_TTL, HEAD_VERSION, is_spread
from cluster.versions.opened cimport (
    Item, advance, is_live, is_named, is_timed, lent, open_head, take_any_item, take_usual_item)
from cluster.versions.skimming cimport are_skimmed_live, skim_item, skim_items
from cluster.versions.summary cimport is_summarized
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.object cimport PyObject
from libc.stdint cimport uint32_t
from libc.string cimport memcmp, memcpy, memmove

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
    if head.deadline_ms <= now_ms and is_timed(head, True):        # only later adds have outlived it
        return advance(&head.cover, ALL, (head.deadline_ms << 16) - 1)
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


cdef bint find_end(Packed* packed, bint greatest, Input* subkey, Input* value) except -1:
    """Give the item with the least or the greatest subkey, or return False if there is none."""
    cdef Item item
    cdef bint found = False
    rewind(packed)
    while packed.head.size:
        take_item(&packed.head, &item)
        if is_live(&packed.head, &item) and (not found or is_after(item.subkey, subkey[0]) == greatest):
            subkey[0], value[0] = item.subkey, item.value
            found = True
    return found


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


cdef inline bint is_after(Input one, Input other) noexcept:
    cdef int order = memcmp(one.at, other.at, min(one.end - one.at, other.end - other.at))
    return order > 0 or (order == 0 and one.end - one.at > other.end - other.at)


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


cdef inline bint take_plain_item(Input* source, Input* subkey, Input* value) except -1:
    """Take the next item. Return False if it has another dot, a mark or a count."""
    if take_byte(source) or take_byte(source):
        return False
    pass_text(source, subkey)
    pass_text(source, value)
    return True


cdef int listed(dict changes, Change* out) except -1:
    """Their number."""
    cdef int count = 0
    for subkey, value in changes.items():
        out[count].subkey, out[count].subkey_bytes = PyBytes_AS_STRING(subkey), PyBytes_GET_SIZE(subkey)
        out[count].value, out[count].done = <PyObject*>value, False
        count += 1
    return count


cdef Change* change_of(const Input* subkey, Change* changes, int count) noexcept:
    cdef Py_ssize_t size = subkey.end - subkey.at
    cdef int i
    for i in range(count):
        if changes[i].subkey_bytes == size and memcmp(changes[i].subkey, subkey.at, size) == 0:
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


cdef bytes with_count(bytes text, Py_ssize_t count_at, Py_ssize_t end, Py_ssize_t count):
    """`text` has its items from COUNT_BYTES_MAX behind `count_at` up to `end`: close the gap."""
    cdef char* start = PyBytes_AS_STRING(text)
    cdef char* items = put_number(start + count_at, count)
    cdef Py_ssize_t items_bytes = end - count_at - COUNT_BYTES_MAX
    memmove(items, start + count_at + COUNT_BYTES_MAX, items_bytes)
    return PyBytes_FromStringAndSize(start, items - start + items_bytes)


cdef bytes changed_packed(const Row* row, dict changes, Py_ssize_t items_max, Py_ssize_t bytes_max):
    """The head with some items changed, as bytes; b"" if that deletes the key. None if it is another kind,
    or becomes too large for its items to stay in it."""
    cdef Alone packed
    cdef Change[CHANGES_MAX] wanted
    cdef Change* change
    cdef Input source, subkey, value
    cdef const uint8_t* item
    cdef Py_ssize_t count_at, count = 0, held = 0
    cdef int i, wanted_count
    if len(changes) > CHANGES_MAX or not open_alone(row, &packed):
        return None
    wanted_count = listed(changes, wanted)
    count_at = packed.count - <const uint8_t*>row.value
    cdef bytes text = PyBytes_FromStringAndSize(NULL, row.value_bytes + COUNT_BYTES_MAX + room_for(changes))
    cdef char* start = PyBytes_AS_STRING(text)
    cdef char* at = start + count_at + COUNT_BYTES_MAX
    memcpy(start, row.value, count_at)
    source.at, source.end = packed.items, packed.end
    try:
        while source.at < source.end:
            item = source.at
            if not take_plain_item(&source, &subkey, &value):
                return None
            change = change_of(&subkey, wanted, wanted_count)
            if change == NULL:
                memcpy(at, item, source.at - item)
                at += source.at - item
                held += (subkey.end - subkey.at) + (value.end - value.at)
                count += 1
                continue
            change.done = True
            if change.value != <PyObject*>None:
                at = put_item(at, change.subkey, change.subkey_bytes, <bytes>change.value)
                held += change.subkey_bytes + PyBytes_GET_SIZE(<bytes>change.value)
                count += 1
    except Malformed as error:
        raise DamagedHead(error) from None
    for i in range(wanted_count):
        if not wanted[i].done and wanted[i].value != <PyObject*>None:
            at = put_item(at, wanted[i].subkey, wanted[i].subkey_bytes, <bytes>wanted[i].value)
            held += wanted[i].subkey_bytes + PyBytes_GET_SIZE(<bytes>wanted[i].value)
            count += 1
    if count > 1 and (count > items_max or held > bytes_max):
        return None
    if count == 0 and row.value[TAG_AT] != c"x":
        return b""
    return with_count(text, count_at, at - start, count)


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
    if deadline_ms and take_u64(&birth) >= deadline_ms << 16:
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
