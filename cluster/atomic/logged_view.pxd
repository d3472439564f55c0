from cluster.atomic.view cimport View
from cluster.commits.leader cimport Leader
from cluster.requests.coordinator cimport Coordinator

cdef enum:
    SEEN_MS = 4000             # for so long after its stamp a plain write may be under way (seen_writes.pyx)


cdef View logged_view(Coordinator coordinator, dict locked, Leader leader)
