"""Keeping what one replica has purged out of a merge, where no write that covers it is known.

A number that begins after its key was purged has the same base as the purged one (count.pyx). If the two meet
as siblings, they add up. They meet when a replica returns with an old backup, or has not purged an expired
key yet. joining.pyx has the same rule for the items of small collections.
"""

from cluster.versions.count cimport with_others
from cluster.versions.digest cimport Digested, digest_row
from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.fields cimport below
from cluster.versions.head cimport is_head, is_spread
from cluster.versions.sibling cimport Sibling, added_up
from cluster.versions.state cimport unwritten, winner


cdef bint is_below(const char* key, uint32_t key_bytes, const Row* row, uint64_t line_hlc) except -1:
    """Return whether a record knows of nothing at or above the line."""
    cdef Digested digested
    digest_row(key, key_bytes, row, line_hlc, &digested)
    return digested.newest_hlc < line_hlc


cdef bint is_outlived(const Row* old, uint64_t new_hlc, uint64_t verified_hlc) except -1:
    """Return whether a causal record must not be merged with a version from `new_hlc`, because that one's
    writer may have purged it: it had expired by then, and by `verified_hlc`, which no replica's line exceeds.
    Two numbers would add up, and a new deadline would revive old items. A large collection is left to
    `joining.join`, since its items lie elsewhere."""
    cdef Digested digested
    cdef uint64_t line_hlc = min(new_hlc, verified_hlc)
    if not (old.actor & 1 and old.hlc < line_hlc and deadline_or_never(old.expiry)) or (
            is_head(old) and is_spread(old)):
        return False
    digest_row(b"", 0, old, line_hlc, &digested)
    return digested.ripe_hlc < line_hlc


cdef tuple credible(State present, State incoming, bint is_refilling, bint is_trusted, uint64_t line_hlc):
    """Return the two States that anti-entropy is to merge. `is_refilling` tells of this replica, `is_trusted`
    of the other. If only one of them is whole, it decides what is left below the line."""
    if is_refilling and is_trusted:
        return without_purged(present, incoming, line_hlc), incoming
    if not is_refilling and not is_trusted:
        return present, without_purged(incoming, present, line_hlc)
    return present, incoming


cdef State with_only(State state, list siblings):
    """Return a State with these of its siblings. Their numbers may have been added up with the others, so
    they are added up anew."""
    if len(siblings) == len(state.siblings):
        return state
    return State(state.seen, added_up([as_written(one) for one in siblings]))


cdef State without_purged(State state, State whole, uint64_t line_hlc):
    """Return a State without the siblings below the line that a whole replica lacks. The greatest dot of the
    two stays, since their merge is stored under it."""
    if state.head is not None or whole.head is not None:
        return state
    known = {(one.hlc, one.actor) for one in whole.siblings}
    cdef list left = [one for one in state.siblings if one.hlc >= line_hlc or (one.hlc, one.actor) in known]
    if left and left[0] is winner(state):
        return with_only(state, left)
    return unwritten() if below(state.seen.greatest(), whole.seen.greatest()) else state


cdef Sibling as_written(Sibling number):
    value, count = with_others(number.value, number.count, [])
    return Sibling(number.hlc, number.actor, value, number.tombstone, number.expiry.word, number.annotation,
                   count, number.is_kept)
