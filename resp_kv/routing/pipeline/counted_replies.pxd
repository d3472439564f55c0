"""Tells the KeyUse of a PendingReply (commands/hot_keys/counter.pyx) what `write` will send."""

from resp_kv.commands.hot_keys.counter cimport KeyUse, bulk_bytes
from resp_kv.routing.pipeline.pipeline cimport AS_BYTES, AS_OK, PendingReply


cdef inline int end_key_use(PendingReply pending) except -1:
    cdef KeyUse use = <KeyUse>pending.key_use
    if pending.silent:
        return use.end(NULL, 0)
    if pending.error is not None:
        return use.end(NULL, len(pending.error) + len(b"-\r\n"))
    if pending.form == AS_OK:
        return use.end(NULL, len(b"+OK\r\n"))
    cdef bytes value = pending.value if pending.held is None else bytes(pending.held)
    if pending.form == AS_BYTES:
        return use.end(value, len(value))
    if pending.found:
        return use.end(NULL, bulk_bytes(len(value)))
    return use.end(NULL, len(b"_\r\n" if pending.pipeline.replies.out.resp3 else b"$-1\r\n"))
