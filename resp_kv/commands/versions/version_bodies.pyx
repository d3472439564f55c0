"""The bodies of KV.GET, KV.SET and KV.DEL; versions.py has their rows and their meaning.

On a cluster, a KV.GET that needs other replicas and a KV.SET without a context take the path of GET and SET
(dispatch/replicated.pyx), which writes their replies with the functions below.

The two writes return reply values, because outside a commit log the context of a blind write is known only
when the replicas have taken it (LateContext in cluster/versions/causal.py).
"""

from cluster.storage.database cimport Database
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.context cimport BLIND_TEXT_BYTES, put_blind_text
from cluster.versions.expiry cimport has_passed
from cluster.versions.fields cimport Dot
from cluster.versions.head cimport is_head
from cluster.versions.sibling cimport Sibling, Unwrapped
from cluster.versions.state cimport State, live, state_of, take_shown
from resp_kv.commands.call cimport DONE, MUST_WAIT, Call, compiled, count_lookups
from resp_kv.commands.versions.version_words cimport (
    DELETING, READING, SETTING, VersionWords, parse_list, parse_words)
from resp_kv.resp.parser cimport Arg

from cluster.atomic.marking import context_past_marks
from cluster.errors import WrongType
from cluster.quorum.levels import BadLevel
from cluster.versions.told import written_context
from resp_kv.commands.parsing import deadline
from resp_kv.errors import CommandError


cdef int get(Call call) except -1:
    cdef VersionWords words
    cdef Row row
    cdef uint64_t now_ms = call.keyspace.shared.clock.now_ms
    parse_words(call.argv, call.argc, READING, &words)
    cdef const Arg* key = &call.argv[1]
    check_level(call.keyspace, key.text, key.size, words.level, False)
    cdef int answer = call.keyspace.find_any(key.text, key.size, &row)
    if answer == PENDING:
        return MUST_WAIT
    call.keyspace.mark_inspected(key.text, key.size)
    count_lookups(call, answer == FOUND and is_there(&row, now_ms), 1)
    if answer == FOUND and holds_collection(&row, now_ms):
        raise WrongType
    write_versions(call.reply, &row if answer == FOUND else NULL, now_ms)
    return DONE


def set_(client, list args):
    cdef VersionWords words
    parse_list(args, SETTING, &words)
    deadline_ms = 0
    if words.expiry_at:
        deadline_ms = deadline(client, args[words.expiry_at].upper(), args[words.expiry_at + 1], "kv.set")
    elif words.keeps_deadline:
        before = live(client.keyspace.state(args[1]), client.node.now_ms)
        deadline_ms = 0 if before is None else before.deadline_ms
    return write(client.keyspace, args, &words, args[2], False, deadline_ms)


def delete(client, list args):
    cdef VersionWords words
    parse_list(args, DELETING, &words)
    return write(client.keyspace, args, &words, b"", True, 0)


cdef object write(keyspace, list args, const VersionWords* words, value, bint tombstone, deadline_ms):
    """Return the context of whoever made this write."""
    check_level(keyspace, <bytes?>args[1], len(args[1]), words.level, True)
    if not words.context_at:
        return keyspace.put_blind(args[1], value, tombstone=tombstone, deadline_ms=deadline_ms)
    context = context_past_marks(keyspace, args[1], args[words.context_at])
    seen, state = keyspace.put_with_context(args[1], value, context, tombstone=tombstone,
                                            deadline_ms=deadline_ms)
    return written_context(seen, state)


cdef int check_level(Database keyspace, const char* key, Py_ssize_t key_bytes, int level,
                     bint writing) except -1:
    """Raise CommandError if the command has named a level that it does not get where it runs."""
    try:
        if level:
            keyspace.check_level(key, key_bytes, level, writing)
    except BadLevel as error:
        raise CommandError(f"ERR {error}") from None
    return 0


cdef bint is_there(const Row* row, uint64_t now_ms) except -1:
    """Return whether plain commands find the key of this record."""
    cdef Unwrapped string
    return holds_collection(row, now_ms) if is_head(row) else take_shown(row, now_ms, &string)


cdef bint holds_collection(const Row* row, uint64_t now_ms) except -1:
    return is_head(row) and not row.tombstone and not has_passed(row.expiry, now_ms)


cdef int write_versions(ReplyBuffer out, const Row* row, uint64_t now_ms) except -1:
    """Write the reply of KV.GET for a record, or for NULL where there is none. A collection that has ended
    counts as none. Raises DamagedState, before anything is written."""
    cdef Sibling sibling
    cdef State state = None if row == NULL or not row.actor & 1 or is_head(row) else state_of(row)
    out.header(c"*", 2)
    if state is not None:
        out.encode(bytes(state.seen))
        out.encode([sibling.value if sibling.live(now_ms) else None for sibling in state.siblings])
    elif row == NULL or is_head(row):
        out.bulk(b"", 0)
        out.header(c"*", 0)
    else:
        write_context(out, row.hlc, row.actor)
        out.header(c"*", 1)
        if row.tombstone or has_passed(row.expiry, now_ms):
            out.null()
        else:
            out.bulk(row.value, row.value_bytes)
    return 0


cdef int write_context(ReplyBuffer out, uint64_t hlc, uint64_t actor) except -1:
    """Write the context of whoever has seen the blind write with this dot."""
    cdef char[BLIND_TEXT_BYTES] text
    put_blind_text(text, Dot(hlc, actor))
    return out.bulk(text, BLIND_TEXT_BYTES)


GET = compiled(get)
