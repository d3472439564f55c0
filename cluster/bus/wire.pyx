"""Frames: what nodes say to each other, as RESP arrays of four bulk strings.

    frame  =  *4  $1 kind   $62 header   $n key   $m body
    header =  request u64 | sender's hlc u64 | hlc u64 | actor u64 | deadline ms u64
              | annotation u64 | time-out ms u32 | since u32 | level u16 | member u16 | flags u8 | status u8
              (little-endian)

One shape for all kinds: a frame is split by looking at four lengths, without making an object, and
is still readable with redis-cli's protocol tools. What each field means in which kind is in
docs/internals/wire-format.md; the kinds and flags are numbered in wire.pxd. A frame is one immutable bytes
object, so the same one goes to all replicas.

Anything that is not exactly this raises BadFrame: then the connection closes. So does a frame that is
whole but cannot mean anything, such as a key in a slot that is not its own (`check_frame`): it is looked at
before anything is done with it, since a peer may be broken.
"""

from cluster.bus.results cimport OVERTAKEN, PAIRED, SUCCESS
from cluster.bus.silence cimport MEMBERS_MAX
from cluster.placement.keys cimport SLOTS, is_stored_key
from cluster.versions.row cimport Row
from cluster.versions.state cimport check_record
from cluster.versions.version cimport Version, version_from
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint32_t
from libc.string cimport memcmp, memcpy

from cluster.versions.state import DamagedState

COMPLAINT_BYTES_MAX = 500
cdef uint64_t TERMS_END = <uint64_t>1 << 62
cdef Py_ssize_t NOTICE_BYTES = 21, HOLD_BYTES = 21
REPLY_BYTES_MAX = 256 << 20        # a reply is not stored, and may hold many large values
# Of the frames that may hold a whole command or entry. Links carry them in parts (shell/sockets/link.pyx).
cdef Py_ssize_t LONG_BODY_BYTES_MAX = 288 << 20
LONG_FRAME_BYTES_MAX = LONG_BODY_BYTES_MAX + (1 << 20)


class BadFrame(ValueError):
    """Bytes that are no frame of this protocol."""


cdef inline Py_ssize_t digits(char* to, size_t number) noexcept nogil:
    """`$number\\r\\n` at `to`; returns its length."""
    cdef char[24] reverse
    cdef Py_ssize_t count = 0, at = 1
    to[0] = b'$'
    while True:
        reverse[count] = <char>(48 + number % 10)
        number //= 10
        count += 1
        if number == 0:
            break
    while count:
        count -= 1
        to[at] = reverse[count]
        at += 1
    to[at], to[at + 1] = 13, 10
    return at + 2


cdef bytes make_frame(char kind, const Header* header, const char* key, Py_ssize_t key_bytes,
                      const char* body, Py_ssize_t body_bytes):
    """One whole frame."""
    cdef bytes frame = PyBytes_FromStringAndSize(NULL, frame_bytes(key_bytes, body_bytes))
    put_frame(PyBytes_AS_STRING(frame), kind, header, key, key_bytes, body, body_bytes)
    return frame


cdef inline Py_ssize_t frame_bytes(Py_ssize_t key_bytes, Py_ssize_t body_bytes) noexcept:
    cdef Py_ssize_t size = 16 + HEADER_BYTES + 2 + 6 + key_bytes + 6 + body_bytes
    while key_bytes > 9:
        size, key_bytes = size + 1, key_bytes // 10
    while body_bytes > 9:
        size, body_bytes = size + 1, body_bytes // 10
    return size


cdef inline char* put_frame(char* at, char kind, const Header* header, const char* key, Py_ssize_t key_bytes,
                            const char* body, Py_ssize_t body_bytes) noexcept:
    """Write a frame, and return its end."""
    memcpy(at, b"*4\r\n$1\r\n", 8)
    at[8] = kind
    memcpy(at + 9, b"\r\n$62\r\n", 7)
    memcpy(at + 16, header, HEADER_BYTES)
    at = line_end(at + 16 + HEADER_BYTES)
    at += digits(at, key_bytes)
    memcpy(at, key, key_bytes)
    at = line_end(at + key_bytes)
    at += digits(at, body_bytes)
    memcpy(at, body, body_bytes)
    return line_end(at + body_bytes)


cdef inline char* line_end(char* at) noexcept nogil:
    at[0], at[1] = 13, 10
    return at + 2


cdef Py_ssize_t take_frame(const char* text, Py_ssize_t size, Frame* out) except -1:
    """Split the frame that `text` begins with; returns its length, 0 while it is not complete.

    `out` borrows from `text`. Raises BadFrame.
    """
    cdef Py_ssize_t at = 16 + HEADER_BYTES + 2, length
    if size < at:
        if size >= 8:
            check(text, b"*4\r\n$1\r\n", 8)
        return 0
    check(text, b"*4\r\n$1\r\n", 8)
    out.kind = text[8]
    check(text + 9, b"\r\n$62\r\n", 7)
    memcpy(&out.header, text + 16, HEADER_BYTES)
    at = bulk(text, size, at, &out.key_bytes, FRAME_BYTES_MAX)
    if at == 0:
        return 0
    out.key = text + at
    length = at + out.key_bytes + 2
    if length > size:
        return 0
    check(text + length - 2, b"\r\n", 2)
    at = bulk(text, size, length, &out.body_bytes,
              LONG_BODY_BYTES_MAX if may_be_long(out.kind) else <Py_ssize_t>FRAME_BYTES_MAX)
    if at == 0:
        return 0
    out.body = text + at
    length = at + out.body_bytes + 2
    if length > size:
        return 0
    check(text + length - 2, b"\r\n", 2)
    return length


cpdef bint may_be_long(char kind) noexcept:
    """Return whether a frame of this kind may have more than FRAME_BYTES_MAX."""
    return kind in (APPEND, APPLY, BUNDLE, EXECUTE, HINT, REPLY, VOTED)


cdef inline int check(const char* text, const char* wanted, int count) except -1:
    if memcmp(text, wanted, count):
        raise BadFrame("not a frame of the bus protocol")
    return 0


cdef Py_ssize_t bulk(const char* text, Py_ssize_t size, Py_ssize_t at, Py_ssize_t* length,
                     Py_ssize_t most) except -1:
    """Place behind `$length\\r\\n`, 0 while that has not come."""
    cdef Py_ssize_t number = 0, first = at + 1
    if at >= size:
        return 0
    if text[at] != b'$':
        raise BadFrame("a bulk string was expected")
    at += 1
    while at < size and 48 <= text[at] <= 57:
        number = number * 10 + text[at] - 48
        if number > most:
            raise BadFrame(f"a part of a frame is longer than {most} bytes")
        at += 1
    if at + 2 > size:
        return 0
    if at == first or text[at] != 13 or text[at + 1] != 10:
        raise BadFrame("a length was expected")
    length[0] = number
    return at + 2


cdef int check_frame(const Frame* frame) except -1:
    """Raises BadFrame for a frame that no node would send, whatever its state. What remains may be refused,
    but it has the parts that its kind needs, each of them in its range."""
    cdef char kind = frame.kind
    cdef uint8_t status = frame.header.status
    if kind == WRITE or kind == FORWARD:
        check_key(frame)
        check_version(frame, kind == FORWARD)
    elif kind == READ or kind == EXECUTE or kind == SETTLED_YET:
        check_key(frame)
    elif kind == VERSION:
        need(status in (APPLIED, REFUSED, NOTHING, STALE, SAME))
        if status == APPLIED:
            check_version(frame, False)
    elif kind == ACKNOWLEDGE:
        need(status <= DRIFTED or status in (BESIDE, STALE, WORKING, MISSED))
    elif kind == OUTCOME:
        need(SUCCESS <= status <= OVERTAKEN or (status == PAIRED and not frame.header.flags & DELEGATED))
    elif kind == DISK_FULL:
        need(frame.header.since == 0 and frame.body_bytes == 0)
    elif kind == SWEEP:
        need(frame.key_bytes == 1 and frame.header.hlc != 0)
    elif kind == BUNDLE:
        need(frame.body_bytes != 0 and (frame.header.since == 0 or is_slot(frame)))
    elif kind == HINT:
        need(frame.body_bytes != 0)
    elif kind == REPLY:
        need(frame.body_bytes != 0 and status in (APPLIED, NOT_BEGUN, STALE, WORKING))
    elif kind == COMPARE or kind == COMPARED or kind == STANDING:
        need(frame.header.since == 0)
    elif kind == LEASE or kind == GRANTED:             # a digest may stand for the body
        need(frame.header.since == 0 and (frame.body_bytes != 0 or frame.header.hlc != 0)
             and frame.body_bytes % 8 == 0 and frame.key_bytes % NOTICE_BYTES == 0)
    elif kind == GAPS or kind == GAPS_ARE:
        need(frame.header.since == 0 and frame.body_bytes != 0
             and frame.body_bytes % (16 if kind == GAPS_ARE else 8) == 0)
    elif kind == VOTE or kind == VOTED:
        need(is_slot(frame) or (kind == VOTED and is_slot_with_holds(frame)))
        need(0 < frame.header.actor < TERMS_END and frame.header.annotation < TERMS_END
             and frame.header.deadline_ms < TERMS_END)
    elif kind == APPEND:
        need(is_slot(frame))
    elif kind == APPLY:
        need(is_slot(frame) and frame.header.since != 0)
    elif kind == APPENDED:
        need(status <= SYNCED and frame.header.level != 0)
    elif kind == SYNC_NOTE:
        need(frame.header.since == 0 and frame.body_bytes == 0)
    elif kind == COMPLETED:
        need(frame.body_bytes != 0 and frame.body_bytes % NOTICE_BYTES == 0)
    elif kind == RELAYED:
        need(frame.key_bytes % 2 == 0 and frame.key_bytes < 2 * MEMBERS_MAX
             and frame.header.member < MEMBERS_MAX)
    elif kind == RELAY_REPORT:
        need(frame.key_bytes % 8 == 0 and frame.body_bytes % 8 == 0)
    elif kind == SETTLED:
        need(frame.header.since == 0 and frame.body_bytes % 16 == 0)
    elif kind == LOAD:
        need(frame.header.since == 0 and frame.body_bytes == 0)
    elif kind == CONSULT or kind == CONSULTED:
        need(frame.header.since == 0 and frame.body_bytes != 0)
    else:
        raise BadFrame(f"a frame of a kind that this version does not know: {chr(<uint8_t>kind)!a}")
    return 0


cdef inline int need(bint sound) except -1:
    if not sound:
        raise BadFrame("a frame that no node sends: a part of it is missing or out of range")
    return 0


cdef void row_in(const Frame* frame, Row* row) noexcept:
    """The version that a WRITE or VERSION frame carries; `row` borrows from the frame."""
    row.value, row.value_bytes = frame.body, <uint32_t>frame.body_bytes
    row.hlc, row.actor = frame.header.hlc, frame.header.actor
    row.expiry.word, row.annotation = frame.header.deadline_ms, frame.header.annotation
    row.tombstone = frame.header.flags & TOMBSTONE != 0


cdef int check_key(const Frame* frame) except -1:
    if not is_stored_key(<const uint8_t*>frame.key, frame.key_bytes):
        raise BadFrame("a frame's key is no stored key")
    return 0


cdef inline bint is_slot(const Frame* frame) noexcept:
    """Whether its key is a slot alone, as that of a bundle."""
    return frame.key_bytes == 2 and <uint8_t>frame.key[0] < SLOTS >> 8


cdef inline bint is_slot_with_holds(const Frame* frame) noexcept:
    return frame.key_bytes % HOLD_BYTES == 2 and <uint8_t>frame.key[0] < SLOTS >> 8


cdef int check_row(const char* key, Py_ssize_t key_bytes, const Row* row) except -1:
    """Raises BadFrame unless a node could have sent this version of this key."""
    if not is_stored_key(<const uint8_t*>key, key_bytes):
        raise BadFrame("a frame's key is no stored key")
    return check_value(row)


cdef int check_version(const Frame* frame, bint blind) except -1:
    cdef Row row
    row_in(frame, &row)
    need(not (blind and row.actor & 1))
    return check_value(&row)


cdef int check_value(const Row* row) except -1:
    need(row.hlc != 0)
    if not row.actor & 1:
        return need(not row.tombstone or row.value_bytes == 0)
    try:
        check_record(row)
    except DamagedState as error:
        raise BadFrame(str(error)) from None
    return 0


cdef str complaint_in(const Frame* frame):
    """What another node says went wrong: one line, not too long."""
    text = frame.body[:min(frame.body_bytes, COMPLAINT_BYTES_MAX)].decode(errors="replace")
    return text if text.isprintable() else "".join([c if c.isprintable() else "?" for c in text])


def frame_of(kind, key=b"", body=b"", **fields):
    """A frame from Python: `kind` a one-letter str, `fields` those of the header."""
    cdef Header header
    cdef bytes key_text = key, body_text = body
    fill(&header, fields)
    return make_frame(ord(kind), &header, PyBytes_AS_STRING(key_text), PyBytes_GET_SIZE(key_text),
                      PyBytes_AS_STRING(body_text), PyBytes_GET_SIZE(body_text))


cdef int fill(Header* header, dict fields) except -1:
    header.request = fields.get("request", 0)
    header.sent_hlc = fields.get("sent_hlc", 0)
    header.hlc = fields.get("hlc", 0)
    header.actor = fields.get("actor", 0)
    header.deadline_ms = fields.get("deadline_ms", 0)
    header.annotation = fields.get("annotation", 0)
    header.timeout_ms = fields.get("timeout_ms", 0)
    header.since = fields.get("since", 0)
    header.level = fields.get("level", 0)
    header.member = fields.get("member", 0)
    header.flags = fields.get("flags", 0)
    header.status = fields.get("status", 0)
    return 0


cdef Py_ssize_t take_part(const char** at, const char* end) except -1:
    """The size of the part of a body whose length stands at `at`, which then is where it begins. Raises
    BadFrame."""
    cdef uint32_t size
    if end - at[0] < 4:
        raise BadFrame("a part of a frame has no length")
    memcpy(&size, at[0], 4)
    at[0] += 4
    if size > end - at[0]:
        raise BadFrame("a part of a frame is longer than the frame")
    return size


def split_frame(bytes text):
    """(length, kind, fields, key, body) of the frame that `text` begins with, or None."""
    cdef Frame frame
    cdef Py_ssize_t length = take_frame(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text), &frame)
    if length == 0:
        return None
    h = frame.header
    return (length, chr(<unsigned char>frame.kind), dict(h), frame.key[:frame.key_bytes],
            frame.body[:frame.body_bytes])


cdef bytes version_frame(Version version, uint32_t since=0):
    """A version as a frame that nobody acknowledges: in a bundle, or for a repair."""
    cdef bytes frame = PyBytes_FromStringAndSize(NULL, frame_bytes(len(version.key), len(version.value)))
    put_version(PyBytes_AS_STRING(frame), version, since)
    return frame


cdef bytes bundle_body(list versions):
    """Return the frames of Versions, one behind the other."""
    cdef Version version
    cdef Py_ssize_t size = 0
    for version in versions:
        size += frame_bytes(len(version.key), len(version.value))
    cdef bytes body = PyBytes_FromStringAndSize(NULL, size)
    cdef char* at = PyBytes_AS_STRING(body)
    for version in versions:
        at = put_version(at, version, 0)
    return body


cdef char* put_version(char* at, Version version, uint32_t since) except NULL:
    cdef Header header
    zero(&header)
    header.since = since
    header.hlc, header.actor = version.hlc, version.actor
    header.deadline_ms, header.annotation = version.expiry.word, version.annotation
    header.flags = QUIET | (TOMBSTONE if version.tombstone else 0)
    return put_frame(at, WRITE, &header, PyBytes_AS_STRING(version.key), PyBytes_GET_SIZE(version.key),
                     PyBytes_AS_STRING(version.value), PyBytes_GET_SIZE(version.value))


def split_versions(bytes body not None):
    """`versions_in`, for Python."""
    return versions_in(PyBytes_AS_STRING(body), PyBytes_GET_SIZE(body))


cdef list versions_in(const char* body, Py_ssize_t size):
    """The Versions of a bundle. Raises BadFrame."""
    cdef Frame frame
    cdef Row row
    cdef Py_ssize_t at = 0, length
    changes = []
    while at < size:
        length = take_frame(body + at, size - at, &frame)
        if length == 0 or frame.kind != WRITE:
            raise BadFrame("a bundle holds whole versions and nothing else")
        check_frame(&frame)
        row_in(&frame, &row)
        changes.append(version_from(frame.key[:frame.key_bytes], &row))
        at += length
    if not changes:
        raise BadFrame("a bundle holds at least one version")
    return changes
