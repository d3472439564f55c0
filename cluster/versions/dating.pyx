"""How far back a write reaches that has not been applied yet. The purge line has to stay below that.

A Version is dated by its newest dot, but it may bring older ones:

    a small collection    has the dots of all commands of one run. The time of day stands still in a run, but
                          the clock may follow a key that is ahead
    a long copy           has only its head in the Version. Its items were stored before, with the timestamp
                          that is its generation, and no head names them yet (atomic/copying.pyx)
"""

from cluster.versions.head cimport Head, is_head, is_spread, read_head
from cluster.versions.hlc cimport LOGICAL_BITS, Clock
from cluster.versions.row cimport Row, newest_in
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

cdef enum:
    STAMPS_MS_MAX = 100        # that the stamps of one run add to the clock, at 65,536 for each


cpdef uint64_t start_of_run(uint64_t newest_hlc, Clock clock) except 0:
    """Return a timestamp that is not above any dot of the run that has made this one, and is not 0."""
    cdef uint64_t run_hlc = (clock.drift_ms_max + STAMPS_MS_MAX) << LOGICAL_BITS
    return newest_hlc - run_hlc if newest_hlc > run_hlc else 1


def earliest_hlc(Version version, Clock clock):
    """Return a timestamp that is not above anything that a Version adds to the data."""
    cdef Row row
    version.lend(&row)
    cdef uint64_t start_hlc = start_of_run(newest_in(&row), clock)
    if not (is_head(&row) and is_spread(&row)):
        return start_hlc
    cdef Head head = read_head(&row)
    cdef bint is_new_copy = head.generation != 0 and head.birth_hlc >= start_hlc
    return min(start_hlc, head.generation) if is_new_copy else start_hlc
