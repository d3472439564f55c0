"""The trial of one key's recorded commands at its leader (routing/recording).

A script builds on the replies of a trial, so the commit has to do exactly what the trial did. Both run on the
same value at the same time. What is left to chance, or to the leader, is written into the commands that a
HOLD stores. All trials of an attempt draw the same random numbers, so that their replies come to agree.

A TRY also sends a *finding*, from which the client's node can foresee the replies to other commands:

    finding := was_live u8 | has_written u8 | value_bytes u64 | [record]                 (little-endian)
    record  := hlc u64 | actor u64 | expiry u64 | annotation u64 | tombstone u8 | value

A large value has no record, and a key that was never written has one with the timestamp 0.
"""

from cluster.atomic.marking cimport Sight, look_at
from cluster.atomic.view cimport View
from cluster.placement.keys cimport PREFIX_BYTES
from cluster.storage.store cimport FOUND
from cluster.versions.head cimport is_head, is_spread
from cluster.versions.row cimport Row
from cluster.versions.state cimport from_record, unwritten
from resp_kv.routing.across.commands cimport keyspace_of, run_on_trial

import random
from struct import Struct

from resp_kv.resp.encoding import decoded_commands, elements_of, encoded_commands
from resp_kv.routing.across.commands import AS, PREFACE

FINDING, RECORD = Struct("<??Q"), Struct("<4Q?")
XADD_OPTIONS = {b"MAXLEN": 2, b"MINID": 2, b"LIMIT": 2, b"NOMKSTREAM": 1, b"KEEPREF": 1, b"DELREF": 1,
                b"ACKED": 1}           # and how many words they take, without "=" or "~"
cdef Py_ssize_t RECORD_BYTES_MAX = 20 << 10


cdef class Finding:
    """What a TRY has found of a key."""


cdef bint try_recorded(CommandContext context, Header header, Share share, Share seen,
                       bint wants_finding) except -1:
    """Give `seen` the replies of a key's commands, and return whether they have written. Raises NeedsDisk and
    StoreError."""
    cdef View view = context.view
    cdef Sight sight
    cdef bytes record = None
    value_bytes = 0
    if wants_finding:
        look_at(view, share.key, &sight)
        record = record_of(view, share.key)
        value_bytes = len(record)
        if not record and b"pexpiretime" in share.commands:        # it may be about to be copied
            value_bytes = keyspace_of(context, share).stored_bytes(share.key[PREFIX_BYTES:]) or 1
    if b"spop" in share.commands or b"rand" in share.commands:
        random.seed(b"%d %b" % (header.age_hlc, share.key))
    seen.replies = run_on_trial(context, share, False)
    cdef bint has_written = share.key in view.overlay.written or (
        view.used is not None and view.used.bytes_changed(share.key) != 0)
    if wants_finding:
        seen.watch = FINDING.pack(sight.is_live, has_written, value_bytes) + record
    return has_written


cdef bytes record_of(View view, bytes key):
    cdef Row row
    if view.find(key, &row) != FOUND:
        return RECORD.pack(0, 0, 0, 0, False)
    if row.value_bytes > RECORD_BYTES_MAX or (is_head(&row) and is_spread(&row)):
        return b""
    return RECORD.pack(row.hlc, row.actor, row.expiry.word, row.annotation, row.tombstone) + (
        row.value[:row.value_bytes])


cdef Finding decoded_finding(bytes text):
    cdef Finding finding = Finding.__new__(Finding)
    finding.was_live, finding.has_written, finding.value_bytes = FINDING.unpack_from(text)
    if len(text) > FINDING.size:
        hlc, actor, expiry, annotation, tombstone = RECORD.unpack_from(text, FINDING.size)
        finding.state = unwritten() if not hlc else from_record(
            hlc, actor, expiry, annotation, tombstone, text[FINDING.size + RECORD.size:])
    return finding


cdef bytes with_outcomes(bytes commands, bytes replies):
    """Return the commands with the ids that XADD has got on trial, and with SREM for what SPOP has drawn."""
    if b"xadd" not in commands and b"spop" not in commands:
        return commands
    cdef list lines = [], words
    cdef bytes reply
    remaining = iter(elements_of(b"*\r\n" + replies))
    for words in decoded_commands(commands)[0]:
        reply = None if words[0] == PREFACE else next(remaining)
        if words[0] == b"xadd" and (ids := strings_in(reply)):
            words[position_of_id(words)] = ids[0]
        elif words[0] == b"spop" and (members := strings_in(reply)):
            if lines and lines[-1][0] == PREFACE:
                lines.pop()
            lines.append([PREFACE, b"2", AS, b"srem", b"spop"])
            words = [b"srem", words[1], *members]
        lines.append(words)
    return encoded_commands(lines)


cdef list strings_in(bytes reply):
    """Return the string of a reply, or those of an array or a set."""
    return [one[one.index(b"\n") + 1:-2] for one in (
        elements_of(b"*" + reply[1:]) if reply.startswith((b"*", b"~")) else [reply])
        if one.startswith(b"$") and not one.startswith(b"$-")]


cdef Py_ssize_t position_of_id(list words) except -1:
    """Precondition: this XADD has succeeded."""
    cdef Py_ssize_t at = 2
    while (count := XADD_OPTIONS.get(words[at].upper())) is not None:
        at += count + (count == 2 and words[at + 1] in (b"=", b"~"))
    return at
