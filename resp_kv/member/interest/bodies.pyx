"""The bodies of the frames that each tracked write and each change of a subscription pays for.

member/caching.py and counts.py describe their formats.
"""

from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcpy

from cluster.bus.wire import BadFrame
from resp_kv.errors import ProtocolError
from resp_kv.messages.channels import PATTERN, PLAIN, SHARD
from resp_kv.resp.encoding import decoded_commands, encoded_commands

KEY, SILENT_KEY, DATABASE = range(3)       # forms. A SILENT_KEY was stored anew, but looks as it did before
cdef dict LETTERS = {PLAIN: b"c", PATTERN: b"p", SHARD: b"s"}
cdef dict KINDS = {letter: kind for kind, letter in LETTERS.items()}

cdef enum:
    FRAME_BYTES = 1 << 20

cdef packed struct ChangeHeader:
    uint64_t hlc
    uint64_t deadline_ms
    uint8_t database
    uint8_t form
    uint32_t size


def encoded_changes(list changes):
    """Return the bodies of as many frames as the changes need."""
    cdef ChangeHeader header
    cdef list bodies = [], parts = []
    cdef size_t size = 0
    for change in changes:
        header.hlc, header.deadline_ms, header.database, header.form, key = change
        header.size = len(key)
        parts.append((<char*>&header)[:sizeof(header)])
        parts.append(key)
        size += sizeof(header) + header.size
        if size >= FRAME_BYTES:
            bodies.append(b"".join(parts))
            parts, size = [], 0
    if parts:
        bodies.append(b"".join(parts))
    return bodies


def decoded_changes(bytes body not None):
    """Raises BadFrame."""
    cdef ChangeHeader header
    cdef const char* text = body
    cdef size_t at = 0, end = len(body)
    cdef list changes = []
    while at < end:
        if end - at < sizeof(header):
            raise BadFrame("damaged names of keys")
        memcpy(&header, text + at, sizeof(header))
        at += sizeof(header)
        if end - at < header.size or header.form > DATABASE:
            raise BadFrame("damaged names of keys")
        key = text[at:at + header.size]
        changes.append((header.hlc, header.deadline_ms, header.database, header.form, key))
        at += header.size
    return changes


def encoded_counts(topics, dict listeners, dict began_ms):
    """`listeners` are those of the Channels."""
    cdef list lines = []
    for topic in topics:
        kind, name = topic
        count = len(listeners[kind].get(name, ()))
        lines.append([LETTERS[kind], name, b"%d" % count, b"%d" % began_ms.get(topic, 0)])
    return encoded_commands(lines)


def decoded_counts(bytes body):
    """Raises BadFrame."""
    try:
        lines, used = decoded_commands(body)
        found = [(KINDS[letter], name, int(count), int(at_ms)) for letter, name, count, at_ms in lines]
    except (ProtocolError, ValueError, KeyError) as error:
        raise BadFrame(f"damaged counts of listeners: {error}") from None
    if used != len(body) or [line for line in found if line[2] < 0]:
        raise BadFrame("damaged counts of listeners")
    return found
