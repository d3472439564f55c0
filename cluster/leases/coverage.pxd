"""What a write learns from the lease of its coordinator, or of another replica."""

from cluster.leases.holder cimport Held, Holder
from cluster.placement.keys cimport SLOTS
from cluster.quorum.plan cimport Plan
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint64_t

cdef enum:
    AT_HOLDER = 4              # a flag of an acknowledgement: its replica `has_all` of the key


cdef inline bint has_all(Holder holder, Plan plan, bytes key, uint64_t hlc) except -1:
    """Whether this node has all acknowledged writes of a stored key from a stamp on. It counts as no read.

    It must hold whenever a read would show a write with that stamp alone (`Holder.covers`, `Replica.read`).
    So either kind of lease will do, since both outlast a change of the coordinator. And what the replica
    lacks of other keys does not matter."""
    if plan.partition < 0 or not plan.may_lease or holder.given_back:
        return False
    if holder.replica.refilling[plan.partition] or (
            holder.replica.refilling[SLOTS] and holder.replica.store.is_lost(key, hlc)):
        return False
    cdef Held* held = &holder.held[plan.partition]
    if held.wanted_ms == 0:
        return False
    cdef const char* stored = PyBytes_AS_STRING(key)
    cdef uint64_t now_ms = holder.env.steady_ms()
    return (holder.suffice(&held.alone, plan, stored, PyBytes_GET_SIZE(key), now_ms)
            or holder.suffice(&held.beside, plan, stored, PyBytes_GET_SIZE(key), now_ms))
