"""The keys that one command has used together, while its outcome is still in flight.

A plain SET of one of them would follow that command. If it were acknowledged, its client could go on to read
another key that the command has written, or has read from an entry in flight, and get the older value. No
order explains that. So these keys are *tied* to the last entry of their log, and until that is complete the
leader's replica sends their plain writes through the log (storage/replica.pyx). The expiry of such a key
is not shown before then either (settling/settled.pyx).

A write that another node has stored as the holder of the read lease must not be written anew in the log. The
leader stores such a write, and acknowledges it when the entry has ended (requests/answers.pyx).
"""

from cluster.commits.leader cimport Leader
from cluster.commits.log cimport group_of
from cluster.commits.logs cimport CommitLogs
from cluster.placement.keys cimport DATABASE_AT, WHOLE
from libc.stdint cimport uint8_t


cdef dict keys_to_tie(Execution execution):
    """Return {partition: the stored keys that the last run has named, read or written}, or None."""
    cdef dict by_partition = {}, used
    cdef bytes key
    if <uint8_t>execution.key[DATABASE_AT] >= WHOLE or not execution.task.joins_keys():
        return None
    for used in (execution.keys, execution.view.overlay.valued, execution.view.overlay.written):
        for key in used:
            if <uint8_t>key[DATABASE_AT] < WHOLE:
                by_partition.setdefault(execution.coordinator.roster.plan_of(key).partition, {})[key] = None
    return by_partition


cdef int tie(Execution execution, dict keys) except -1:
    """The run whose `keys_to_tie` these are has just been handed to its leaders."""
    cdef CommitLogs logs = <CommitLogs>execution.coordinator.logs
    cdef Leader leader
    for partition, together in keys.items():
        if len(together) > 1:
            leader = logs.leader_of(group_of(partition, False))
            leader.tie(together)
    return 0
