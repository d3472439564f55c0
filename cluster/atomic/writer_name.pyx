"""The actor with which a command writes collections (versions/writers.py)."""

from cluster.versions.writers import UNLOGGED_NAME_BIT

cdef uint64_t unlogged_name_bit = UNLOGGED_NAME_BIT


cdef uint64_t collection_actor(View view) noexcept:
    """Strings keep `view.actor`, by which a node knows its own blind writes."""
    return view.actor if view.leader is not None else view.actor ^ unlogged_name_bit
