"""What HOLD settles, so that no limit stops a part from finishing.

A part's *weight* is the size of its keys' old records, which a mark copies, and of what its commands write.
It bounds each of the part's entries. The limit is on the sum of all parts, so it does not matter how the keys
are spread. It is half of the largest entry. The other half is for what no trial can foresee: other members
that SPOP draws, clients that the commit serves, and plain writes that have replaced marks. A finishing step
may use all of that, even at a leader whose own write limit is lower.

A part also keeps the directives that can make a command fail, since they may change while it is held, and the
next leader may have others.
"""

from cluster.commits.leader cimport ENTRY_BYTES_MAX
from cluster.versions.head cimport packed_bytes
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State
from cluster.versions.version cimport Version
from resp_kv.commands.call cimport SHORT_REPLY_BYTES

from cluster.atomic import write_limit
from cluster.quorum.failure import refusal
from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.config.budgets import Cap

WEIGHT_MAX = ENTRY_BYTES_MAX // 2
# The client's node has them four times. All may come in one answer, which has at most 256 MB.
REPLY_BYTES = Cap(128 << 20, 12, 17 << 20)
TOO_LARGE = "EXECABORT Transaction discarded because one across slots has at most"
DIRECTIVES = "json-max-steps", "max-expanded-bytes", "max-reply-bytes", "proto-max-bulk-len"


cdef Py_ssize_t weight_of_trial(View view, Share share) except -1:
    """Return the size of what a key's commands have just written, or their own if that is more."""
    cdef Py_ssize_t size = 0 if view.used is None else view.used.bytes_changed(share.key)
    cdef Sibling sibling
    written = view.overlay.written.get(share.key)
    if type(written) is Version:
        size += len((<Version>written).value)
    elif written is not None and (<State>written).head is not None:
        size += packed_bytes((<State>written).head)
    elif written is not None:
        for sibling in (<State>written).siblings:
            size += len(sibling.value)
    return max(size, len(share.commands))


cpdef object refusal_of_sizes(config, Py_ssize_t weight, Py_ssize_t reply_bytes):
    """Return the Failure for a transaction that has at least this weight and these replies, or None."""
    if weight > JOB_WEIGHT_MAX and weight > (weight_max := min(WEIGHT_MAX, write_limit.BYTES_MAX)):
        return refusal(f"{TOO_LARGE} {weight_max >> 20} MB of old and new values")
    if reply_bytes <= SHORT_REPLY_BYTES:
        return None
    bytes_max = REPLY_BYTES.under(config.sizing.limit_bytes)
    if config.get("max-reply-bytes") < min(reply_bytes, bytes_max):
        return refusal(ReplyTooLarge(config.get("max-reply-bytes")).text)
    if reply_bytes > bytes_max:
        return refusal(f"{TOO_LARGE} {bytes_max >> 20} MB of replies")
    return None


cdef tuple limits_of(CommandContext context):
    """Return the limits under which commands run now."""
    cdef View view = context.view
    return view.pair_bytes_max, view.siblings_max, *map(context.node.config.get, DIRECTIVES)


cdef int use_limits(CommandContext context, tuple limits) except -1:
    """Let the next commands run under what `limits_of` has returned."""
    cdef View view = context.view
    view.pair_bytes_max, view.siblings_max = limits[:2]
    node = context.node.usual if type(context.node) is LimitedNode else context.node
    context.node = LimitedNode(node, dict(zip(DIRECTIVES, limits[2:])))
    return 0


class LimitedNode:
    """A node with other `values` for some directives. It is its own `config`."""

    def __init__(self, usual, values):
        self.usual = usual
        self.values = values

    def __getattr__(self, name):
        return self if name == "config" else getattr(self.usual, name)

    def get(self, directive):
        return self.values[directive] if directive in self.values else self.usual.config.get(directive)
