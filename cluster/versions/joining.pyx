"""How collections are written on a cluster, and how two versions of one are merged: the rules of head.pyx.

`join` is a maximum in every part, so it is commutative, associative and idempotent. What is written is a
whole new head that builds on the one that was read; replicas join it with theirs. No Head is changed here.
Of numbers the later one also shows what the other has added (count.pyx). Where somebody has set the number
meanwhile, the order of merging may decide whether that counts; replicas agree on it all the same.

**Purging.** What is gone or covered stays for a while, since it hides what it has replaced: up to the
*line* of its partition, below which all replicas are proved to have everything (repair/watermarks.py).
`ripe` items may go then, on each replica in its own time, so digests and exchanges leave them out.
Afterwards an item or a deadline below the line that is not known here can only be a late message or of an
old backup: `without_late` keeps it out, however young the head is that brings it.

Tried in tests/property/test_collection_histories.py, with each rule broken once.
"""

from cluster.versions.count cimport adds_up, count_after, with_others
from cluster.versions.head import fields_end_ms, witness_of
from cluster.versions.expiry cimport deadline_or_never, has_passed
from cluster.versions.head cimport (
    ALL, NO_NODE, CoverMemo, Item, Origin, cover_at, covers, exists, is_alone, is_covered, is_timed, lives,
    make_item)
from cluster.versions.summary cimport SUMMARIES


cdef uint64_t MAX_HLC = ~<uint64_t>0
cdef dict NOTHING = {}


cdef inline bint is_later(uint64_t hlc, uint64_t actor, uint64_t than_hlc, uint64_t than_actor) noexcept:
    return hlc > than_hlc or (hlc == than_hlc and actor > than_actor)


cdef dict join_clocks(dict one, dict other):
    cdef dict joined
    if one is other or not other or one == other:
        return one
    joined = dict(one)
    for node, hlc in other.items():
        if hlc > joined.get(node, 0):
            joined[node] = hlc
    return joined


cdef dict with_write(dict clock, uint64_t actor, uint64_t hlc):
    """Return a clock that has this dot, too."""
    for writer, known_hlc in clock.items():            # a lookup would have to make an object of the node
        if <uint64_t>writer == actor >> 32:
            break
    else:
        writer, known_hlc = actor >> 32, 0
    if <uint64_t>known_hlc < hlc:
        clock = clock.copy()
        clock[writer] = hlc
    return clock


cdef inline Item later(Item one, Item other, dict cover):
    """Of two items of one subkey: the greater (dot, gone). A number that was deleted adds nothing to a new
    one, whose writer may have purged it already. An item that `delete` has emptied stays empty."""
    if one is None:
        return other
    if one.count and other.count and one.count != other.count and (
            is_covered(cover, one.hlc, one.actor) == is_covered(cover, other.hlc, other.actor)):
        return with_both(one, other)
    if one.hlc == other.hlc and one.actor == other.actor:
        return other if other.gone > one.gone or (other.gone == one.gone and not other.value) else one
    return other if is_later(other.hlc, other.actor, one.hlc, one.actor) else one


cdef Item with_both(Item one, Item other):
    """The later of two numbers, with what the other has added."""
    cdef Item last = other if is_later(other.hlc, other.actor, one.hlc, one.actor) else one
    cdef Item joined
    if not adds_up(one.count, other.count):
        return last
    joined = make_item(last.hlc, last.actor, 0, last.value)
    joined.value, joined.count = with_others(last.value, last.count, [one.count, other.count])
    return joined


cdef dict join_items(dict one, dict other, dict cover):
    """In the order of `one`."""
    cdef dict joined = dict(one)
    cdef Item item
    for subkey, item in other.items():
        joined[subkey] = later(joined.get(subkey), item, cover)
    return joined


cdef inline bint goes_last(Item replaced, uint8_t tag, dict cover) except -1:
    """Whether an item does not take the place of the one before it. Small hashes have their fields in the
    order in which they came, as in Redis, and one that was deleted comes anew."""
    return tag == c"h" and replaced is not None and (
        replaced.gone != 0 or is_covered(cover, replaced.hlc, replaced.actor))


cdef Head copy_of(Head head):
    """With the same parts, which are not to be changed."""
    cdef Head copy = Head.__new__(Head)
    copy.hlc, copy.actor, copy.tag, copy.spread = head.hlc, head.actor, head.tag, head.spread
    copy.birth_hlc, copy.birth_actor = head.birth_hlc, head.birth_actor
    copy.adds, copy.cover, copy.parts = head.adds, head.cover, head.parts
    copy.generation, copy.witness, copy.checksum = head.generation, head.witness, head.checksum
    copy.origin = head.origin
    take_ttl(copy, head)
    return copy


cdef void take_ttl(Head head, Head source) noexcept:
    head.ttl_hlc, head.ttl_actor, head.expiry = source.ttl_hlc, source.ttl_actor, source.expiry
    head.ttl_birth_hlc, head.ttl_birth_actor = source.ttl_birth_hlc, source.ttl_birth_actor


cpdef Head join(Head one, Head other):
    """All that either knows."""
    cdef Head joined = copy_of(one)
    cdef bint is_newer = is_later(other.hlc, other.actor, one.hlc, one.actor)
    if is_newer:
        joined.hlc, joined.actor = other.hlc, other.actor
        joined.witness, joined.checksum = other.witness, other.checksum
    if is_later(other.birth_hlc, other.birth_actor, one.birth_hlc, one.birth_actor):
        joined.birth_hlc, joined.birth_actor, joined.tag = other.birth_hlc, other.birth_actor, other.tag
    if is_later(other.ttl_hlc, other.ttl_actor, one.ttl_hlc, one.ttl_actor):
        take_ttl(joined, other)
    joined.adds, joined.cover = join_clocks(one.adds, other.adds), join_clocks(one.cover, other.cover)
    joined.spread = max(one.spread, other.spread)
    if one.spread != other.spread or one.generation or other.generation or (
            one.origin is not None or other.origin is not None):
        join_locations(joined, one, other)
    if len(one.parts) > 1 or len(other.parts) > 1:
        keep_fields_expired(joined, one, other)
        keep_fields_expired(joined, other, one)
    joined.parts = dict(one.parts)
    for tag, items in other.parts.items():
        joined.parts[tag] = join_items(one.parts[tag], items, joined.cover) if tag in one.parts else items
        if is_newer and tag == ord("h"):
            joined.parts[tag] = {**items, **joined.parts[tag]}         # the order of the latest write
    if joined.spread:
        keep_expired(joined, one, other)
        keep_expired(joined, other, one)
        drop_covered(joined)
    return joined


cdef int join_locations(Head joined, Head one, Head other) except -1:
    """Choose where the items of a large collection lie. A small one has no say in that: its items join those
    that are there, or get a generation of their own if those are a dead collection's under another key. They
    also do if a string lay between the two, since that may have replaced the head that told of a RENAME."""
    cdef bint is_younger = birth_order(other) > birth_order(one)
    cdef Head young = other if is_younger else one, old = one if is_younger else other
    cdef Head chosen = young if young.spread else old
    joined.generation, joined.origin = chosen.generation, chosen.origin
    if not young.spread and old.hlc <= young.cover.get(ALL, 0):
        joined.generation, joined.origin = young.cover[ALL] + 1, None
    elif chosen is old and old.origin is not None and (
            old.tag != young.tag or not exists(old, young.birth_hlc >> 16)):
        joined.generation, joined.origin = old.origin.hlc, None
    elif young.spread and old.spread and location_order(young) != location_order(old) and (
            not exists(young, 0)):
        joined.cover = join_clocks(joined.cover, old.adds)     # nothing of those writes would be shown
    return 0


cdef tuple birth_order(Head head):
    return head.birth_hlc, head.birth_actor, head.spread != 0, location_order(head)


cdef tuple location_order(Head head):
    return (head.generation, True) if head.origin is None else (head.origin.hlc, False)


cdef int keep_expired(Head joined, Head old, Head new) except -1:
    """A large collection has expired, and a replica that had purged its head has created the key anew.
    That makes the expiry final, as `born` does: a later deadline must not bring back its items."""
    if old.spread and not new.spread and has_passed(old.expiry, new.birth_hlc >> 16):
        joined.cover = join_clocks(joined.cover, cover_at(old, deadline_or_never(old.expiry)))
    return 0


cdef int keep_fields_expired(Head joined, Head old, Head new) except -1:
    """The same for a hash whose last field has expired: its deadlines must not end fields of the new one."""
    cdef uint64_t end_ms = 0 if new.spread or new.birth_hlc <= old.birth_hlc else fields_end_ms(old)
    if 0 < end_ms <= new.birth_hlc >> 16:
        joined.cover = join_clocks(joined.cover, cover_at(old, end_ms))
    return 0


cdef int drop_covered(Head head) except -1:
    """Of a large collection: what is covered was written anew as a record, or is dead."""
    cdef Item item
    head.parts = {tag: {subkey: item for subkey, item in items.items()
                        if not is_covered(head.cover, item.hlc, item.actor)}
                  for tag, items in head.parts.items()}
    return 0


def over_text(Head head, uint64_t hlc):
    """A collection that is younger than a string with this timestamp: it covers all up to there."""
    cdef Head above = copy_of(head)
    above.cover = join_clocks(head.cover, {ALL: hlc})
    return above


cdef int settle_list(Head head, dict items) except -1:
    """Cover what is gone from the older end on, and forget it: a queue whose values go as they came leaves
    no marks. Of each writer all that was added up to its oldest live item is known here, since heads travel
    whole; and nothing is hidden by a value of a list, for no position is used twice."""
    cdef Item item
    cdef dict settled = head.adds.copy()
    cdef CoverMemo memo = CoverMemo(NO_NODE, 0)
    cdef uint64_t node = NO_NODE, hlc = 0
    for item in items.values():
        if lives(item, head.cover, &memo) and (item.actor >> 32 != node or item.hlc <= hlc):
            node = item.actor >> 32
            hlc = min(<uint64_t>settled.get(node, 0), item.hlc - 1)
            if node in settled:
                settled[node] = hlc
    head.cover, memo.node = join_clocks(head.cover, settled), NO_NODE
    for subkey in [subkey for subkey, item in items.items() if covers(head.cover, item, &memo)]:
        del items[subkey]
    return 0


# -- what commands write -----------------------------------------------------------------------------

cdef Head born(Head before, uint8_t tag, uint64_t now_ms, uint64_t hlc, uint64_t actor):
    """A new collection where `before` (or None) shows nothing. It keeps what is covered, and ends a
    deadline that still counts."""
    cdef Head head = Head.__new__(Head)
    head.hlc, head.actor, head.tag = hlc, actor | 1, tag
    head.birth_hlc, head.birth_actor = hlc, actor | 1
    head.adds = head.cover = head.parts = NOTHING
    if before is not None:
        head.cover, head.spread, head.parts = cover_at(before, now_ms), before.spread, before.parts
        head.adds, head.generation = before.adds, before.generation
        if is_timed(before, head.cover):
            head.ttl_hlc, head.ttl_actor = hlc, actor
            head.ttl_birth_hlc, head.ttl_birth_actor = head.birth_hlc, head.birth_actor
    return head


cpdef Head change(Head head, uint8_t tag, changes, uint64_t now_ms, uint64_t hlc, uint64_t actor,
                  added=()):
    """`head` (or None) after {subkey: value, or None for gone}, or such pairs, written with that dot. The
    values of the subkeys in `added` are numbers that came about by adding. Who removes the last item has
    deleted the key, unless it is a stream."""
    cdef dict changed = changes if type(changes) is dict else dict(changes)
    cdef Item seen, item
    cdef dict items
    cdef bint adds = False, removes = False
    cdef Py_ssize_t bytes_bound = 1 if head is None else head.bytes_bound
    head = born(head, tag, now_ms, hlc, actor) if head is None or not exists(head, now_ms) else copy_of(head)
    head.hlc, head.actor, head.parts = hlc, actor | 1, head.parts.copy()
    items = head.parts.get(tag)
    head.parts[tag] = items = {} if items is None else items.copy()
    for subkey, value in changed.items():
        seen = items.get(subkey)
        if value is not None:
            if goes_last(seen, tag, head.cover):
                del items[subkey]
            items[subkey] = item = make_item(hlc, actor, 0, value)
            if added and subkey in added:
                item.count = count_on(head, tag, seen, value, actor)
            adds, bytes_bound = True, bytes_bound and bytes_bound + len(<bytes?>subkey) + len(item.value)
        elif seen is not None and not seen.gone:
            items[subkey] = make_item(seen.hlc, seen.actor, hlc, b"")
            removes = True
    head.bytes_bound = bytes_bound
    if adds:
        head.adds = with_write(head.adds, actor, hlc)
    if tag == c"l" and removes:
        settle_list(head, items)
    return head if exists(head, now_ms) else delete(head, now_ms, hlc, actor)


cdef bytes count_on(Head head, uint8_t tag, Item seen, bytes value, uint64_t actor):
    """The count of a number that was `seen`, or None, before something was added to it."""
    cdef bint is_score = tag == c"z"
    if seen is None:
        return count_after(None, b"", 0, 0, value, actor, is_score)
    if seen.gone or is_covered(head.cover, seen.hlc, seen.actor):
        return count_after(None, b"", max(seen.hlc, seen.gone), seen.actor, value, actor, is_score)
    return count_after(seen.value, seen.count, seen.hlc, seen.actor, value, actor, is_score)


cpdef Head delete(Head head, uint64_t now_ms, uint64_t hlc, uint64_t actor):
    """Of each writer all is dead up to the last add that is known here. Names and dots stay up to the line,
    values do not."""
    cdef Head deleted = copy_of(head)
    cdef Item item
    cdef dict cover = join_clocks(cover_at(head, now_ms), known_adds(head)), items, kept
    deleted.hlc, deleted.actor, deleted.cover, deleted.parts = hlc, actor | 1, cover, {}
    for tag, items in head.parts.items():
        kept = {}
        for subkey, item in items.items():
            if tag != c"l":
                kept[subkey] = make_item(item.hlc, item.actor, item.gone, b"")
        deleted.parts[tag] = kept
    return deleted


cdef dict known_adds(Head head):
    """`adds`, with the items that a node has written while it had no others: it notes none there."""
    cdef dict adds = head.adds
    cdef Item item
    cdef dict items
    cdef uint64_t hlc = 0, actor = 0
    for items in head.parts.values():
        for item in items.values():
            if item.actor != actor or item.hlc > hlc:
                adds, hlc, actor = with_write(adds, item.actor, item.hlc), item.hlc, item.actor
    return adds


cpdef Head expire(Head head, uint64_t deadline_ms, uint64_t hlc, uint64_t actor):
    """Another deadline, 0 for none, of the collection whose birth was seen. A deadline ends what was
    stamped before it, so it is put behind adds whose timestamps come from a clock that is ahead.
    Where adds outlive a delete or a deadline the birth counts no more, and one of them stands for it."""
    cdef Head timed = copy_of(head)
    cdef uint64_t node, added_hlc
    if deadline_ms:
        for added_hlc in head.adds.values():
            deadline_ms = max(deadline_ms, (added_hlc >> 16) + 1)
    timed.hlc, timed.actor, timed.expiry.word = hlc, actor | 1, deadline_ms
    timed.ttl_hlc, timed.ttl_actor = hlc, actor
    timed.ttl_birth_hlc, timed.ttl_birth_actor = head.birth_hlc, head.birth_actor
    if deadline_ms and not is_timed(timed, head.cover):
        for node, added_hlc in head.adds.items():
            if not is_covered(head.cover, added_hlc, node << 32):
                timed.ttl_birth_hlc, timed.ttl_birth_actor = added_hlc, node << 32 | 1
    return timed


cpdef Head begun(Head head, uint8_t tag, uint64_t now_ms, uint64_t hlc, uint64_t actor):
    """`head`, or a new collection where that shows nothing."""
    return head if exists(head, now_ms) else born(head, tag, now_ms, hlc, actor)


cdef Head reborn(Head head):
    """Return a large collection that is born with its last write. A deadline that counts goes on to do so."""
    cdef Head anew = copy_of(head)
    anew.birth_hlc, anew.birth_actor, anew.spread = head.hlc, head.actor, max(head.spread, 1)
    if is_timed(head, head.cover):
        anew.ttl_hlc, anew.ttl_actor = head.hlc, head.actor
        anew.ttl_birth_hlc, anew.ttl_birth_actor = head.hlc, head.actor
    return anew


cpdef Head spread(Head head):
    """A collection whose items were all written as records just now, with its own dot. Whatever is
    older than that is dead, on replicas that have it still in their head, too; so it is born anew."""
    cdef Head emptied = reborn(head)
    emptied.parts = {head.tag: {}}
    emptied.cover = join_clocks(head.cover, {
        node: min(hlc, head.hlc - 1) for node, hlc in known_adds(head).items()})
    emptied.adds = with_write(head.adds, head.actor, head.hlc)
    return emptied


def relocated(Head head, uint64_t generation, Origin origin=None):
    """Return a large collection that is born anew with its last write, and whose items lie elsewhere."""
    cdef Head moved = reborn(head)
    moved.generation, moved.origin = generation, origin
    return moved


cpdef dict item_cover(Head head, dict cover):
    """Return what a cover of a head means for the records of its items. Those that a RENAME has brought
    along are older than the key, and count as written by that RENAME."""
    cdef Origin origin = head.origin
    if origin is None:
        return cover
    if not is_covered(cover, origin.hlc, origin.actor):
        return origin.cover
    return join_clocks(join_clocks(cover, origin.cover), {ALL: origin.hlc})


cpdef Head without_items(Head head):
    """A large collection without the items that another side has written into its head."""
    cdef Head left = copy_of(head)
    left.parts = {**head.parts, head.tag: {}}
    return left


cpdef Head with_checksum(Head head, uint32_t witness, uint64_t checksum):
    cdef Head checked = copy_of(head)
    checked.witness, checked.checksum = witness, checksum if witness or head.generation else 0
    return checked


cpdef Head with_items(Head head, uint64_t hlc, uint64_t actor):
    """A large collection after some of its items were written with that dot. `adds` tells of every write, a
    removal too."""
    cdef Head written = copy_of(head)
    written.hlc, written.actor = hlc, actor | 1
    written.adds = with_write(head.adds, actor, hlc)
    return written


def with_summary(Head head, bytes summary, uint64_t hlc, uint64_t actor):
    """Return a hash with another summary of its field deadlines, None for none, written with that dot. Each
    node has an item of its own, so the hash stays SUMMARIZED as long as any deadline item may live."""
    cdef Head written = with_items(head, hlc, actor)
    cdef Item item
    cdef dict items = {subkey: make_item(item.hlc, item.actor, item.gone or hlc, b"")
                       for subkey, item in head.parts.get(SUMMARIES, {}).items()}
    if summary is not None:
        items[b"%d" % (actor >> 32)] = make_item(hlc, actor, 0, witness_of(written) + summary)
    written.parts = {head.tag: {}, **head.parts, SUMMARIES: items}     # readers expect a second part
    return written


def dead_at(Head head, uint64_t now_ms):
    """`cover_at`, for Python."""
    return cover_at(head, now_ms)


def under(Head head, dict cover):
    """The same in which these adds are dead, too."""
    cdef Head covered
    if head.cover == cover:
        return head
    covered = copy_of(head)
    covered.cover = join_clocks(head.cover, cover)
    return covered


# -- purging -----------------------------------------------------------------------------------------

cdef uint64_t ripe_hlc(dict cover, int tag, Item item) noexcept:
    """A line above this lets the item go. The dead stay up to the line, since they hide what they have
    replaced; a list replaces nothing."""
    cdef uint64_t ripe = MAX_HLC
    if is_covered(cover, item.hlc, item.actor):
        ripe = 0 if tag == c"l" else item.hlc
    return min(ripe, max(item.hlc, item.gone)) if item.gone else ripe


cpdef Head without_ripe(Head head, uint64_t line_hlc):
    """What all replicas have in common that have everything below the line; None where nothing is left."""
    cdef dict cover = cover_at(head, line_hlc >> 16), kept
    cdef Head purged = copy_of(head)
    cdef Item item
    purged.parts = {}
    for tag, items in head.parts.items():
        kept = {subkey: item for subkey, item in items.items() if ripe_hlc(cover, tag, item) >= line_hlc}
        if kept or tag == head.tag:
            purged.parts[tag] = kept
    if head.hlc < line_hlc and not is_alone(head) and not exists(purged, line_hlc >> 16):
        return None
    return purged


cdef uint64_t next_ripe_hlc(Head head, uint64_t line_hlc):
    """A line above this, and above the one that was applied, lets another item go."""
    cdef dict cover = cover_at(head, line_hlc >> 16)
    cdef Item item
    cdef uint64_t ripe, least = MAX_HLC
    for tag, items in head.parts.items():
        for item in items.values():
            ripe = ripe_hlc(cover, tag, item)
            if ripe >= line_hlc:
                least = min(least, ripe)
    return least


cpdef Head without_late(Head head, Head known, uint64_t line_hlc):
    """The items and the deadline of a head that may be believed where `known` (or None) is all that is left.
    A deadline that was set below the line is known there already, or was that of a purged collection."""
    cdef Head judged = copy_of(head)
    cdef Item item
    cdef dict here
    if head.ttl_hlc < line_hlc:
        take_ttl(judged, Head.__new__(Head) if known is None else known)
    judged.parts = {}
    for tag, items in head.parts.items():
        here = {} if known is None else known.parts.get(tag, {})
        judged.parts[tag] = {subkey: item for subkey, item in items.items()
                             if item.hlc >= line_hlc or subkey in here}
    return without_replaced(judged, known, line_hlc)


cdef Head without_replaced(Head head, Head known, uint64_t line_hlc):
    """Return a head whose numbers from below the line have given way to later items of `known` (or None).
    Those have counted them already, or began anew after a purge."""
    cdef Head judged = head
    cdef Item item, successor
    for tag, items in head.parts.items() if known is not None else ():
        here, replaced = known.parts.get(tag, NOTHING), {}
        for subkey, item in items.items():
            if item.count and item.hlc < line_hlc:
                successor = here.get(subkey)
                if successor is not None and successor.hlc > item.hlc:
                    replaced[subkey] = successor
        if replaced:
            judged = copy_of(judged)
            judged.parts = {**judged.parts, tag: {**items, **replaced}}
    return judged
