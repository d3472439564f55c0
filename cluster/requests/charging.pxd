from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.requests.request cimport Request


cdef int charge_answer(Roster roster, Request request, int member, const Frame* frame) except -1
cdef int charge_silence(Roster roster, Request request) except -1
cdef int charge_member(Roster roster, Request request, int member) except -1
cdef int charge_probe(Roster roster, Request write, Request read) except -1
