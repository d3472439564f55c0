from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.commits.chosen_entries cimport KeptEntries
from cluster.commits.leader cimport Leader
from cluster.commits.log cimport ReplicaLog, Slots
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator, FrameHandler
from libc.stdint cimport uint64_t


cdef class CommitLogs(FrameHandler):
    cdef readonly Coordinator coordinator
    cdef Roster roster
    cdef Slots slots
    cdef readonly KeptEntries kept
    cdef readonly object readiness
    cdef readonly object waiting_frames, unapplied
    cdef readonly dict leaders             # group -> Leader, which has the ReplicaLog and the Election
    cdef list by_group                     # the same, with None for the logs that were never used
    cdef dict notices                      # see Leader
    cdef dict watched                      # group -> (last term and index, since when): it may need a leader
    cdef readonly dict campaigns           # the elections that need ticks
    cdef object local_logs
    cdef dict stored_terms                 # read at the start, so that a later plan needs no disk
    cdef readonly object full_disks
    cdef bint has_lost_disk
    cdef readonly set seen_writes          # the dots of plain writes that this node has logged lately
    cdef set older_seen_writes
    cdef readonly object seen_window
    cdef uint64_t sweep_ms, forget_seen_ms
    cdef Py_ssize_t answered_bytes         # of entries that share slots, since the last notices
    cdef public uint64_t elections
    cpdef Leader leader_for(self, Plan plan, int level)
    cpdef bint has_majority(self, Plan plan, int level) except -1
    cdef Leader leader_of(self, int group)
    cdef int receive_answers(self, int member, Frame frame) except -1
    cdef int receive_synced(self, int member, const Frame* frame) except -1
