"""Running the commands of one key of an attempt at its leader, with the bodies that all jobs use.

A recorded command may have a *preface*, a line without a reply that says how to run it:

    preface := "@" protocol [ "only" (class event)* | "as" event other_event ]

It stands for a piece of another command if it has "only" that one's events, or an event "as" another.
"""

from cluster.atomic.marking cimport (
    Sight, VersionName, keep_deadline, look_at, note_aliases, stamp_of_due_deadline)
from cluster.atomic.view cimport View
from cluster.placement.keys cimport PREFIX_BYTES
from cluster.storage.shared cimport Lookups, Shared
from libc.stdint cimport uint64_t
from resp_kv.commands.hot_keys.counter cimport KeyCounter
from resp_kv.commands.index cimport CommandIndex
from resp_kv.commands.messages.report cimport TIMED_NS_MIN
from resp_kv.commands.row cimport KEYLESS, SCRIPT, VERSIONED, Command
from resp_kv.node.traffic cimport monotonic_ns
from resp_kv.resp.parser cimport COMPLETE, Arg, Parser
from resp_kv.routing.execute.batch_job cimport run_words
from resp_kv.routing.execute.command_keys cimport known_row

from cluster.errors import StoreError
from cluster.quorum.failure import refusal
from resp_kv.commands import load
from resp_kv.commands.messages import report
from resp_kv.messages.reports import KEY_TIME
from resp_kv.errors import CommandError, ProtocolError

DAMAGED = refusal("ERR internal error: a transaction has a command that is not run for another node")
PREFACE, ONLY, AS = b"@", b"only", b"as"

cdef Parser parser = Parser(1 << 30)
cdef CommandIndex index = CommandIndex(load())


cdef KeyspaceView keyspace_of(CommandContext context, Share share):
    """Select the database of a key."""
    if context.db != share.db:
        context.select(share.db)
    return <KeyspaceView?>context.keyspace


cdef bytes run_commands(CommandContext context, Share share, bint is_late):
    """Return their replies. They are `late` if the clock has been put back to the time of their attempt.
    The share's deadline then follows those that they give a collection, and is cleared if they remove one
    that is due. Raises NeedsDisk and StoreError."""
    cdef KeyspaceView keyspace = keyspace_of(context, share)
    cdef const char* at = share.commands
    cdef const char* end = at + len(share.commands)
    cdef Py_ssize_t start = context.reply.size
    cdef Command row
    cdef const Arg* word
    cdef list preface
    cdef Sight sight
    cdef Py_ssize_t number = 0
    cdef uint64_t began_ns, ttl_hlc = 0
    cdef bint has_written = False
    try:
        while at < end:
            row, preface = next_command(at, end - at), None
            at += parser.used
            if row is None:
                preface = [word.text[:word.size] for word in parser.argv[1:parser.argc]]
                if at == end or (row := next_command(at, end - at)) is None:
                    raise StoreError(DAMAGED)
                at += parser.used
            if is_late and row.is_write:
                look_at(keyspace.view, share.key, &sight)
                if row.route == VERSIONED and not (has_written or sight.is_live):
                    note_placeholder(keyspace, share, sight.version)
                has_written, keyspace.given_deadline_ms = True, 0
                ttl_hlc = stamp_of_due_deadline(keyspace.view, share.key, share.deadline_ms)
            began_ns = monotonic_ns()
            if preface is None:
                run_words(context, row, parser.argv, parser.argc)
            else:
                run_with_preface(context, share, row, preface)
            count_time(context, share, row, number, began_ns)
            number += 1
            if not (is_late and row.is_write):
                continue
            if keyspace.given_deadline_ms or (
                    ttl_hlc != stamp_of_due_deadline(keyspace.view, share.key, share.deadline_ms)):
                share.deadline_ms = keyspace.given_deadline_ms
            if sight.is_live and sight.is_collection:
                keep_deadline(keyspace, share.key, sight.deadline_ms)
    except (ProtocolError, CommandError):
        raise StoreError(DAMAGED) from None
    finally:
        parser.restart()
        parser.release()
    return context.reply.start[start:context.reply.size] if share.commands else b""


cdef bytes run_on_trial(CommandContext context, Share share, bint is_observed):
    """Nothing is counted, and as a rule nobody is told of what the commands do."""
    cdef int observed = context.traffic.observed
    cdef Shared shared = (<View>context.view).source.shared
    cdef Lookups lookups = shared.lookups, cache_lookups = shared.cache_lookups
    context.traffic.observed = observed * is_observed
    try:
        return run_commands(context, share, False)
    finally:
        context.traffic.observed = observed
        shared.lookups, shared.cache_lookups = lookups, cache_lookups


cdef int run_with_preface(CommandContext context, Share share, Command row, list preface) except -1:
    """Run the command whose words the parser has."""
    cdef int usual = context.resp
    events = context.real.observers.events
    context.resp = 3 if preface[0] == b"3" else 2
    context.reply.resp3 = context.resp == 3
    try:
        if len(preface) == 1 or not context.traffic.observed:
            return run_words(context, row, parser.argv, parser.argc)
        with events.collected() as own:
            run_words(context, row, parser.argv, parser.argc)
    finally:
        context.resp, context.reply.resp3 = usual, usual == 3
    cdef list words = [word.decode(errors="replace") for word in preface[2:]]
    cdef dict pairs = dict(zip(words[::2], words[1::2]))
    told = zip(words[::2], words[1::2]) if preface[1] == ONLY else [
        (letter, pairs.get(event, event)) for letter, event, _, _ in own]
    for letter, event in told:
        events.notify(letter, event, share.db, share.key[PREFIX_BYTES:])
    return 0


cdef int note_placeholder(KeyspaceView keyspace, Share share, VersionName last) except -1:
    """A write with a context needs the alias of a missing key at once: see `context_past_marks`."""
    cdef VersionName first = share.version
    return note_aliases(keyspace.view, {
        share.key: ((first.hlc, first.actor, first.annotation), (last.hlc, last.actor, last.annotation))})


cdef int count_time(CommandContext context, Share share, Command row, Py_ssize_t number,
                    uint64_t began_ns) except -1:
    """The command whose words the parser has is over. As in any job, its client's node counts a long time."""
    cdef uint64_t nsec = monotonic_ns() - began_ns
    if context.traffic.key_counter is not None:
        (<KeyCounter>context.traffic.key_counter).note_in_job(
            share.db, row, None, parser.argv, parser.argc, began_ns)
    if nsec >= TIMED_NS_MIN and report.REPORTS_TIMES:
        context.report.add(KEY_TIME, [share.key, b"%d" % number, b"%d" % nsec])
    return 0


cdef Command next_command(const char* text, Py_ssize_t size):
    """Return the row of the command whose words the parser has now, or None for a preface. See executor.pyx
    for the rules."""
    cdef const Arg* word
    if text[0] != c"*" or parser.parse(text, size) != COMPLETE or not parser.argc:
        raise StoreError(DAMAGED)
    if parser.argv[0].size == 1 and parser.argv[0].text[0] == c"@" and parser.argc > 1:
        return None
    cdef Command row = index.find(parser.argv[0].text, parser.argv[0].size)
    if row is None or row.is_container:
        row = known_row([word.text[:word.size] for word in parser.argv[:parser.argc]])
    if row.handler is None or not row.arity_fits(parser.argc) or row.route == SCRIPT or not (
            row.first_key or row.movable_keys or row.traits & KEYLESS):
        raise StoreError(DAMAGED)
    return row
