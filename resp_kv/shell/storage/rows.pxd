from cluster.storage.store cimport ABSENT, FOUND, PENDING
from cluster.versions.row cimport Row
from engine.entries.entry cimport DELETE, NEEDS_DISK, Entry


cdef inline int give_row(int answer, const Entry* entry, Row* out) noexcept nogil:
    """The engine's answer as the cluster's."""
    if answer == NEEDS_DISK:
        return PENDING
    if answer != FOUND:
        return ABSENT
    out.value, out.value_bytes = entry.value, entry.value_bytes
    out.hlc, out.actor = entry.hlc, entry.actor
    out.expiry.word, out.annotation = entry.deadline_ms, entry.annotation
    out.tombstone = entry.kind == DELETE
    return FOUND
