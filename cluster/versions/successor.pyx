"""Whether a collection has all that an older version of it has, told from the bytes of both.

Most writes build on just what the replicas have: one item more, or another value for one. Then the merge is
the newcomer itself, and no replica needs to make objects of sixty items to find that out. Yes is certain; no
means that the rules of joining.pyx have to say what comes of the two.

A newcomer with an item that is to be forgotten by now (`line_hlc`, joining.pyx) is left to them as well, and
so are numbers that two sides have added to.
"""

from cluster.versions.count cimport has_counted
from cluster.versions.fields import Malformed
from cluster.versions.expiry cimport has_passed
from cluster.versions.fields cimport Input, below, same, same_text, take_byte, take_count, u64_at
from cluster.versions.opened cimport (
    Clock, Item, Opened, at_node, covers, is_live, is_ripe, lent, open_any_head, take_item)
from cluster.versions.skimming cimport are_skimmed_live, skim_items
from cluster.versions.summary cimport SUMMARIES
from libc.stdint cimport uint8_t
from libc.string cimport memcmp, memset

cdef enum:
    ITEM_BYTES_MIN = 3


cdef bint is_within(const Clock* one, const Clock* other) noexcept:
    """Whether nothing in `one` is later than in `other`."""
    cdef Py_ssize_t i
    for i in range(one.count):
        if one.hlcs[i] > at_node(other, one.nodes[i]):
            return False
    return True


cdef inline bint is_lasting(const Opened* head, const Item* item, uint64_t line_hlc) noexcept:
    """Whether it stays as it is above this line, and in a head of this kind."""
    if head.level:
        return not (item.gone or covers(&head.cover, item.dot))
    return not is_ripe(head, item, line_hlc)


cdef bint may_lack(const Opened* head, const Item* old, uint64_t line_hlc) noexcept:
    """Whether the merge leaves nothing of an item that the newer head does not have."""
    if head.tag == c"l" and covers(&head.cover, old.dot):
        return True
    return old.count.at == old.count.end and is_ripe(head, old, line_hlc)


cdef bint replaces(const Item* new, const Item* old) except -1:
    """Whether `joining.later` of two items of one subkey is the first."""
    if same(new.dot, old.dot):
        if new.gone != old.gone:
            return new.gone > old.gone
        return (old.value.at != old.value.end or new.value.at == new.value.end) and (
            new.count.at == new.count.end or same_text(new.count, old.count))
    return below(old.dot, new.dot) and (
        new.count.at == new.count.end or old.count.at == old.count.end or has_counted(new.count, old.count))


cdef bint has_moved(Opened* here, const Item* old) except -1:
    """Return whether one of the remaining items replaces a dead field of a hash, which comes anew at the end
    when it is set again (joining.goes_last)."""
    cdef Input rest = here.items
    cdef Py_ssize_t size = here.size
    cdef Item new
    cdef bint found = False
    if here.tag != c"h" or is_live(here, old):
        return False
    while here.size and not found:
        take_item(here, &new)
        found = same_text(old.subkey, new.subkey)
    here.items, here.size = rest, size
    return found and replaces(&new, old)


cdef bint are_encoded_alike(const Opened* there, const Opened* here) noexcept:
    """Return whether the bytes of an item in the older head mean the same in the newer one."""
    cdef Py_ssize_t size = there.actors.end - there.actors.at
    return same(there.birth, here.birth) and there.counted == here.counted and (
        size <= here.actors.end - here.actors.at and memcmp(there.actors.at, here.actors.at, size) == 0)


cdef Py_ssize_t common_prefix(Input one, Input other) noexcept:
    cdef Py_ssize_t size = min(one.end - one.at, other.end - other.at), at = 0
    while at + 8 <= size and u64_at(one.at + at) == u64_at(other.at + at):
        at += 8
    while at < size and one.at[at] == other.at[at]:
        at += 1
    return at


cdef bint pass_unchanged(Opened* there, Opened* here, uint64_t line_hlc) except -1:
    """Skip the next items that have the same bytes in both heads, and decode them only once. Return False if
    one of them does not last."""
    cdef Item item
    cdef Py_ssize_t count
    cdef const uint8_t* start = there.items.at
    cdef const uint8_t* limit = start + common_prefix(there.items, here.items)
    cdef bint may_skim = are_skimmed_live(here)
    while there.size and here.size and there.items.at < limit:
        if may_skim and (count := skim_items(there, limit, min(there.size, here.size))):
            here.size -= count
            continue
        take_item(there, &item)
        if item.text.end > limit:
            there.items.at = item.text.at
            there.size += 1
            break
        if not is_lasting(here, &item, line_hlc):
            return False
        here.size -= 1
    here.items.at += there.items.at - start
    return True


cdef bint items_succeed(Opened* there, Opened* here, uint64_t line_hlc) except -1:
    """Both have their items in one order, new ones last, unless somebody else has written meanwhile."""
    cdef Item old, new
    cdef bint has_new = False, is_alike = are_encoded_alike(there, here)
    while there.size:
        if is_alike and not has_new:
            if not pass_unchanged(there, here, line_hlc):
                return False
            if not there.size:
                break
        take_item(there, &old)
        if not has_new and here.size:
            take_item(here, &new)
            has_new = True
        if has_new and same_text(old.subkey, new.subkey):
            if not replaces(&new, &old) or not is_lasting(here, &new, line_hlc):
                return False
            has_new = False
        elif not may_lack(here, &old, line_hlc) and not has_moved(here, &old):
            return False
    cdef bint may_skim = here.birth.hlc >= line_hlc and are_skimmed_live(here)
    while has_new or here.size:
        if not has_new:
            if may_skim and skim_items(here, here.items.end, here.size):
                continue
            take_item(here, &new)
        has_new = False
        if new.dot.hlc < line_hlc or not is_lasting(here, &new, line_hlc):
            return False
    return True


cdef bint rest_succeeds(Opened* there, Opened* here, uint64_t line_hlc) except -1:
    """Return whether nothing follows the items of both heads, or only summaries that succeed each other.
    Fields end after the last write of items, so a hash that has one above the line has not ended there."""
    if is_at_end(here):
        return is_at_end(there)
    if here.tag != c"h" or at_node(&here.adds, here.newest.actor >> 32) < line_hlc:
        return False
    if not is_at_end(there) and not (same(there.birth, here.birth) and open_summaries(there)):
        return False
    return open_summaries(here) and items_succeed(there, here, line_hlc) and (
        is_at_end(there) and is_at_end(here))


cdef inline bint is_at_end(const Opened* head) noexcept:
    return head.items.at == head.items.end


cdef bint open_summaries(Opened* head) except -1:
    """Go on to the next part, and return whether it has summaries."""
    head.tag = take_byte(&head.items)
    head.size = take_count(&head.items, ITEM_BYTES_MIN)
    return head.tag == SUMMARIES and head.size != 0


cdef bint succeeds(const Row* there, const Row* row, uint64_t line_hlc) except -1:
    """Whether the merge of two heads is the second. `there`: NULL for none; `line_hlc`: that of their
    partition, or 0."""
    cdef Opened old, new
    try:
        if not open_any_head(row, &new):
            return False
        if there == NULL:
            memset(&old, 0, sizeof(old))
            old.tag = new.tag
        elif not open_any_head(there, &old):
            return False
        if new.tag != old.tag or new.level < old.level or new.newest.hlc < line_hlc or (
                below(new.newest, old.newest) or below(new.birth, old.birth) or below(new.ttl, old.ttl)):
            return False
        if old.level and same(new.birth, old.birth) and (
                new.generation != old.generation or new.origin_hlc != old.origin_hlc):
            return False
        if new.ttl.hlc < line_hlc and not same(new.ttl, old.ttl):
            return False
        if line_hlc and has_passed(new.expiry, line_hlc >> 16):
            return False
        return is_within(&old.adds, &new.adds) and is_within(&old.cover, &new.cover) and (
            items_succeed(&old, &new, line_hlc) and rest_succeeds(&old, &new, line_hlc))
    except Malformed:
        return False


def is_successor(tuple there, tuple row, line_hlc):
    """`succeeds`, for Python. Each is (hlc, actor, value); `there` may be None."""
    cdef Row one, other = lent(row)
    if there is None:
        return succeeds(NULL, &other, line_hlc)
    one = lent(there)
    return succeeds(&one, &other, line_hlc)
