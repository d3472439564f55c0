from cluster.atomic.task cimport Levels
from cluster.bus.roster cimport Roster
from resp_kv.routing.across.parts cimport Header, Step
from resp_kv.routing.execute.job cimport Job


cdef class StepJob(Job):
    cdef readonly Step step
    cdef readonly Header header
    cdef readonly list requests            # a Part for each of its partitions
    cdef readonly object group             # the Group that has sent it, if any; only at its node


cdef StepJob make_step_job(Roster roster, Step step, Header header, list requests, Levels levels)
cdef list answers_in(StepJob job, bytes reply)
