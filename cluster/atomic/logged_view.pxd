from cluster.atomic.view cimport View
from cluster.commits.leader cimport Leader
from cluster.requests.coordinator cimport Coordinator


cdef View logged_view(Coordinator coordinator, dict locked, Leader leader)
