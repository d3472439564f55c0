"""Prefetching the state of the commit logs that a batch uses (docs/decisions/0036-waiting-for-memory.md).

A batch of database 0 uses up to 256 logs, each for one or two commands. Their objects refer to each other, so
a caller makes DEPTHS passes over its logs, and each pass follows the pointers that the last one has fetched.
"""

from cluster.commits.leader cimport Entry, Leader
from cluster.commits.log cimport ReplicaLog
from cluster.commits.logs cimport CommitLogs
from cluster.commits.replication cimport ReplicatedEntry
from cluster.quorum.plan cimport Plan
from cluster.requests.request cimport Request
from cluster.requests.write cimport Write
from cluster.storage.store cimport prefetch_line
from cluster.versions.version cimport Version
from cpython.list cimport PyList_GET_ITEM

cdef enum:
    DEPTHS = 3
    LINE_BYTES = 64


cdef inline void prefetch_log(CommitLogs logs, int group, int depth) noexcept:
    if depth == 0:
        prefetch_object(PyList_GET_ITEM(logs.by_group, group), sizeof(Leader))
        prefetch_object(PyList_GET_ITEM(logs.roster.plans, group >> 1), sizeof(Plan))
        prefetch_line(&logs.coordinator.leases.grantor.given[group >> 1].shared_ms)
        return
    cdef Leader leader = <Leader>PyList_GET_ITEM(logs.by_group, group)
    if leader is None:
        return
    if depth == 1:
        prefetch_object(<void*>leader.log, sizeof(ReplicaLog))
        if leader.term:
            prefetch_line(<void*>leader.queue)
            prefetch_line(<void*>leader.staged)
    else:
        prefetch_line(leader.log.held)


cdef inline void prefetch_entry(CommitLogs logs, Request any_request, int depth) noexcept:
    """The same for an entry whose answer has come."""
    if type(any_request) is not Write:
        return
    cdef Write request = <Write>any_request
    if depth == 0:
        prefetch_line(<void*>request.tally)
        prefetch_line(<void*>request.key)
        prefetch_line(<void*>request.changes)
        prefetch_object(<void*>request.course, sizeof(Entry))
    elif request.changes and type(request.course) is ReplicatedEntry:
        prefetch_log(logs, (<Entry>request.course).head.group, depth - 1)
        if depth == 1:
            prefetch_object(PyList_GET_ITEM(request.changes, 0), sizeof(Version))
        else:
            prefetch_object(<void*>(<Version>request.changes[0]).value, LINE_BYTES)


cdef inline void prefetch_object(const void* start, size_t size) noexcept:
    cdef size_t line
    for line in range(size // LINE_BYTES + 1):         # with a named step, Cython would build a Python range
        prefetch_line(<const char*>start + line * LINE_BYTES)
    prefetch_line(<const char*>start + size - 1)
