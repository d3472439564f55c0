"""What an attempt has in one partition: as a hidden record there, and in the requests and answers of steps.

    NO_PART -> HELD -> COMMITTED
       |        |
       +--------+----> ABORTED

A *lane* runs one attempt at a time, and has one record in each partition (cluster/storage/hidden_keys.pxd).
Its next attempt has a greater number, and replaces that. A held part and the committed part of a home are
*open*: they have no deadline. All others last as long as receipts do.

    part    := state | only_removes | weight | verdict | fields | partition | compares_reads | [header]
               | [times] | [count limit*] | count partition* | count share*
    header  := lane | number | age_hlc | began_ms | origin | home | resp
    times   := time_ms | changes_ms | since_hlc
    share   := [key:text db has_effects] [commands:text] [watch:text] [hlc actor annotation deadline_ms]
               [replies:text]

`fields` says which of the brackets are there. Texts and all other items are as in versions/fields.pyx.
"""

cimport cython
from cluster.storage.hidden_keys cimport HIDDEN_NUMBER_AT, PART_ORIGIN, hidden_key
from cluster.versions.expiry cimport LANE_WIDTH
from cluster.versions.fields cimport put_number, take_count, take_number, take_text
from libc.stdint cimport INT32_MAX

from cluster.versions.fields import Malformed

LANE_BITS = LANE_WIDTH

cdef enum:
    NUMBER_BYTES_MAX = 10
    SMALL_MAX = 0xFFFF
    OF_SHARES = NAMES | COMMANDS | WATCHES | VERSIONS | REPLIES


@cython.freelist(64)
cdef class Header:
    """What names an attempt, and is the same in all its parts."""


@cython.no_gc
@cython.freelist(512)
cdef class Share:
    """One key of an attempt, with all its commands."""

    def __init__(self, bytes key, int db):
        self.key, self.db = key, db
        self.commands = self.watch = self.replies = b""


@cython.no_gc
@cython.freelist(256)
cdef class Part:
    """`new_part` makes one."""


cdef Share new_share(bytes key, int db):
    cdef Share share = Share.__new__(Share)
    share.key, share.db = key, db
    share.commands = share.watch = share.replies = b""
    return share


cpdef Part new_part(int partition, list shares):
    cdef Part part = Part.__new__(Part)
    part.partition, part.shares, part.partitions = partition, shares, []
    return part


cpdef bytes part_key(int slot, uint64_t lane):
    """Return the stored key of a lane's part in the partition that begins with `slot`."""
    return hidden_key(slot, PART_ORIGIN, PART_ORIGIN, lane)


def lane_of(bytes key):
    """Return the lane in the stored key of a part."""
    return int.from_bytes(key[HIDDEN_NUMBER_AT:], "little")


# -- bytes --------------------------------------------------------------------------------------

cpdef bytes encoded_part(Part part, int fields):
    cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
    write_part(out, part, fields)
    return out.start[:out.size]


def decoded_part(bytes text):
    """Raises Malformed."""
    cdef Input source = Input(text, <const unsigned char*>text + len(text))
    return take_part(&source, True)


cdef int write_number(ReplyBuffer out, uint64_t number) except -1:
    if out.capacity - out.size < NUMBER_BYTES_MAX:
        out.reserve(NUMBER_BYTES_MAX)
    out.size = put_number(out.start + out.size, number) - out.start
    return 0


cdef inline int write_text(ReplyBuffer out, bytes text) except -1:
    write_number(out, len(text))
    return out.raw(text, len(text))


cdef int write_header(ReplyBuffer out, Header header) except -1:
    write_number(out, header.lane)
    write_number(out, header.number)
    write_number(out, header.age_hlc)
    write_number(out, header.began_ms)
    write_number(out, header.origin)
    write_number(out, header.home)
    return write_number(out, header.resp)


cdef int write_part(ReplyBuffer out, Part part, int fields) except -1:
    if part.header is None:
        fields &= ~HEADER
    write_number(out, part.state)
    write_number(out, part.only_removes)
    write_number(out, part.weight)
    write_number(out, part.verdict)
    write_number(out, fields)
    write_number(out, part.partition)
    write_number(out, part.compares_reads)
    if fields & HEADER:
        write_header(out, part.header)
    if fields & TIMES:
        write_number(out, part.time_ms)
        write_number(out, part.changes_ms)
        write_number(out, part.since_hlc)
    if fields & LIMITS:
        write_number(out, len(part.limits))
        for limit in part.limits:
            write_number(out, limit)
    write_number(out, len(part.partitions))
    for partition in part.partitions:
        write_number(out, partition)
    if not fields & OF_SHARES:
        return write_number(out, 0)
    write_number(out, len(part.shares))
    for share in part.shares:
        write_share(out, share, fields)
    return 0


cdef int write_share(ReplyBuffer out, Share share, int fields) except -1:
    if fields & NAMES:
        write_text(out, share.key)
        write_number(out, share.db)
        write_number(out, share.has_effects)
    if fields & COMMANDS:
        write_text(out, share.commands)
    if fields & WATCHES:
        write_text(out, share.watch)
    if fields & VERSIONS:
        write_number(out, share.version.hlc)
        write_number(out, share.version.actor)
        write_number(out, share.version.annotation)
        write_number(out, share.deadline_ms)
    if fields & REPLIES:
        write_text(out, share.replies)
    return 0


cdef inline int take_small(Input* source) except -1:
    cdef uint64_t number = take_number(source)
    if number > SMALL_MAX:
        raise Malformed(f"a part with the number {number}")
    return <int>number


cdef Header take_header(Input* source):
    cdef Header header = Header.__new__(Header)
    header.lane = take_number(source)
    header.number = take_number(source)
    header.age_hlc = take_number(source)
    header.began_ms = take_number(source)
    header.origin = take_small(source)
    header.home = take_small(source)
    header.resp = take_small(source)
    if header.lane >> LANE_WIDTH:
        raise Malformed(f"the lane {header.lane}")
    return header


cdef Part take_part(Input* source, bint with_shares):
    """Raises Malformed."""
    cdef Part part = new_part(0, [])
    cdef Py_ssize_t _i
    part.state = take_small(source)
    part.only_removes = take_small(source) != 0
    part.weight = min(take_number(source), <uint64_t>INT32_MAX)
    part.verdict = take_small(source)
    cdef int fields = take_small(source)
    part.partition = take_small(source)
    part.compares_reads = take_small(source) != 0
    part.pins = fields & PINNING != 0
    if fields & HEADER:
        part.header = take_header(source)
    if fields & TIMES:
        part.time_ms = take_number(source)
        part.changes_ms = take_number(source)
        part.since_hlc = take_number(source)
    if fields & LIMITS:
        part.limits = tuple([take_number(source) for _i in range(take_count(source, 1))])
    for _i in range(take_count(source, 1)):
        part.partitions.append(take_small(source))
    for _i in range(take_count(source, 1) if with_shares else 0):
        part.shares.append(take_share(source, fields))
    return part


cdef Share take_share(Input* source, int fields):
    cdef Share share = new_share(b"", 0)
    if fields & NAMES:
        share.key = take_text(source)
        share.db = take_small(source)
        share.has_effects = take_small(source) != 0
    if fields & COMMANDS:
        share.commands = take_text(source)
    if fields & WATCHES:
        share.watch = take_text(source)
    if fields & VERSIONS:
        share.version.hlc = take_number(source)
        share.version.actor = take_number(source)
        share.version.annotation = take_number(source)
        share.deadline_ms = take_number(source)
    if fields & REPLIES:
        share.replies = take_text(source)
    return share
