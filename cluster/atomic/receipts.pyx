"""Receipts, which make a forwarded command run exactly once although its leader fails.

The node of the client sends each attempt with a *ticket* (requests/remote.pxd): a lane that nothing else uses
until the command has ended, and a number that grows. If the attempt has an effect, the leader adds a receipt
with that number and the reply to the same entry of the commit log. The receipt is an ordinary version, so
elections, hints, repair and moves keep it together with the command's writes.

A node that gets no answer does not repeat the attempt, since that may still be on its way. It has the
current leader *settle* it: either the receipt is there and holds the reply, or the leader commits one that
cancels the attempt. A leader runs no attempt whose lane has a receipt with the same or a greater number. Only
a cancelled command is sent again, with a new ticket.

    key    := first slot of the partition u16 | lane u8 | 255 | 12 u16 | origin u16 | session u64 | lane u16
    value  := number u64 | outcome u8 | reply                                               (big-endian)

A lane has one receipt in each partition, which the next command of that lane replaces.

Sources: Ongaro, "Consensus: Bridging Theory and Practice", 2014, section 6.3.
"""

from cluster.collections.big_endian cimport number_at, put_big_endian
from cluster.placement.keys cimport PREFIX_BYTES, RECEIPT_NAME_BYTES, RECEIPTS
from cluster.requests.remote cimport LANE_BITS
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.row cimport Row
from cluster.versions.state cimport winner
from cluster.versions.version cimport Version

from cluster.errors import NeedsDisk

cdef enum:
    NUMBER_BYTES = 8

CANCELLED, REPLIED, REPLY_DROPPED = b"c", b"r", b"d"


cpdef bytes receipt_key(int slot, int origin, uint64_t session, uint64_t number):
    """Return the stored key of a ticket's receipt in the partition that begins with `slot`."""
    cdef char[PREFIX_BYTES + RECEIPT_NAME_BYTES] key
    cdef uint64_t lane = number & (1 << LANE_BITS) - 1
    put_big_endian(key, slot, 2)
    key[2], key[3] = <char>lane, <char>RECEIPTS
    put_big_endian(&key[4], RECEIPT_NAME_BYTES, 2)
    put_big_endian(&key[PREFIX_BYTES], origin, 2)
    put_big_endian(&key[PREFIX_BYTES + 2], session, 8)
    put_big_endian(&key[PREFIX_BYTES + 10], lane, 2)
    return (<char*>key)[:sizeof(key)]


cdef uint64_t number_in(View view, bytes key) except? 0:
    """Return the number of the last attempt that has a receipt under a key, or 0. Raises NeedsDisk."""
    cdef Row row
    cdef int answer = view.find(key, &row)
    if answer == PENDING:
        raise NeedsDisk
    return number_at(row.value, min(row.value_bytes, <int>NUMBER_BYTES)) if answer == FOUND else 0


cdef int write_receipt(View view, bytes key, uint64_t number, bytes reply) except -1:
    """Add the receipt of an attempt that has run to its writes. `reply` is None if it is too long."""
    return write(view, key, number, REPLY_DROPPED if reply is None else REPLIED + reply)


def settle(View view, bytes key, uint64_t number):
    """Return the outcome of an attempt followed by its reply, and cancel it if it has not run. Raises
    NeedsDisk."""
    cdef uint64_t last = number_in(view, key)
    if last < number:
        write(view, key, number, CANCELLED)
    elif last > number:                    # its sender has given up, and uses the lane for something else
        return REPLY_DROPPED
    return winner(view.state(key)).value[NUMBER_BYTES:]


cdef int write(View view, bytes key, uint64_t number, bytes outcome) except -1:
    cdef char[NUMBER_BYTES] text
    cdef Version receipt = Version.__new__(Version)
    put_big_endian(text, number, NUMBER_BYTES)
    receipt.key, receipt.value = key, (<char*>text)[:NUMBER_BYTES] + outcome
    receipt.hlc, receipt.actor = view.stamp_blind(key), view.actor
    receipt.expiry.word = view.clock.now_ms + RECEIPT_MS
    view.overlay.written[key] = receipt
    return 0
