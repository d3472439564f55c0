"""What a write learns from the lease of its coordinator, or of another replica."""

from cluster.leases.leases cimport Held, Leases
from cluster.quorum.plan cimport Plan
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

cdef enum:
    AT_HOLDER = 4              # a flag of an acknowledgement: its replica `has_all` of the key


cdef inline bint has_all(Leases leases, Plan plan, bytes key) except -1:
    """Whether this node has all acknowledged writes of a stored key. It counts as no read."""
    if plan.partition < 0 or not plan.may_lease or leases.given_back or leases.replica.refilling_count:
        return False
    cdef Held* held = &leases.held[plan.partition]
    # No lease is shared across centres, so there a former holder goes by its own until that ends.
    cdef bint shares = held.shares and plan.near == plan.everywhere
    return held.wanted_ms != 0 and leases.suffice(
        &held.beside if shares else &held.alone, plan, PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key),
        leases.env.steady_ms())
