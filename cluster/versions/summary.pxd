# A hash whose fields have deadlines has a summary of them in its head: see head.pyx. This header tells such a
# head from others at no cost.
from cluster.versions.head cimport Head
from cluster.versions.row cimport Row

cdef enum:
    SUMMARIZED = 64            # among the flags of a head
    SUMMARIES = 116            # b"t", the tag of the part that holds them


cdef inline bint is_summarized(const Row* head) noexcept nogil:
    """Whether the record of a head is that of a hash with field deadlines."""
    return head.value[1] & SUMMARIZED


cdef inline bint may_have_summary(Head head):
    """A quick test of a decoded head, or None, that nearly all others fail."""
    return head is not None and len(head.parts) > 1
