"""What one node may have another run for it: commands with keys, nothing else.

A member sends whole commands to the coordinator of their keys, which runs them without a client. So there is
no password and no rule between them: whatever ran here would run for anybody who is, or has broken into, one
member. Hence what is looked at before anything runs:

    keys        every command has one at least; all are in the slot of the frame's key, or, those of a
                batch, in its partition
    without     in a whole database, scripts and scans; inside a transaction, KEYLESS commands, which read
                no more than keys and clocks, or publish what any member may, and those that name no key by
                mistake
    levels      known ones; handlers find as many words as their row promises

Configuration, SHUTDOWN and the like are only for clients of the node itself. FLUSHALL, FLUSHDB and the
commands in shell/cluster/peer_calls.py reach all nodes as frames of their own.
"""

import logging

from cluster.atomic.execution cimport Levels
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport RESP3, SHA_ONLY, STRICT
from cluster.placement.keys cimport stored_key
from libc.stdint cimport int64_t
from resp_kv.commands.row cimport BY_SHA, KEYLESS, SCAN, SCRIPT, Command
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport COMPLETE, Parser
from resp_kv.routing.execute.command_keys cimport are_together, locked_by, named_by
from resp_kv.routing.execute.forwarding cimport IncomingJob
from resp_kv.routing.execute.job cimport (
    BATCH, DB, NUMBERS, OF_MANY, READ_LEVEL, READ_TIMEOUT_MS, TRANSACTION, WATCHED, Job, database_after,
    make_job,
)

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.quorum.failure import Cause, Failure, refusal
from cluster.quorum.levels import TEXTS
from resp_kv.commands.scripts.eval import scripts_of
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.routing.blocking.arguments import pops
from resp_kv.routing.execute.job import dot_of
from resp_kv.routing.scan.whole_database import LocalScan

log = logging.getLogger(__name__)

DAMAGED = "a damaged command"
UNKNOWN_SCRIPT = refusal("NOSCRIPT the leader of the key does not know the script", Cause.UNKNOWN_SCRIPT)
cdef enum:
    NUMBER_MAX = 0x7FFFFFFF
cdef Parser parser = Parser(1 << 30)
cdef dict rows_by_spelling = {}        # the names that clients have used, in upper or lower case


cdef int execute_incoming(router, IncomingCommand command) except -1:
    """Run a command of another node. One that makes no sense ends in an error and leaves the link open, since
    that carries the commands of other clients."""
    cdef IncomingJob incoming = IncomingJob.__new__(IncomingJob)
    cdef Job job
    try:
        if command.body[0] != c"*" and (service := router.services.get(command.body[:1])) is not None:
            service(command.body, (<object>command).answer, (<object>command).is_wanted)
            return 0
        incoming.command = command
        incoming.prepare(router, None, None)
        incoming.job = job = decoded_job(incoming.node, command.body, command.flags, command.level,
                                         command.timeout_ms)
        check_job_keys(job, command.key, incoming.coordinator.roster)
        if command.number and job.queued is None and pops(job.row):
            job.taker = command.origin, command.number
        if incoming.coordinator.roster.plan_of(command.key).mine < 0:
            command.answer(None, "CLUSTERDOWN this node holds no replica of the key")
        elif job.queued is None and job.row.route == SCAN:
            LocalScan(incoming.coordinator.env, incoming.node, job, (<object>command).answer,
                      (<object>command).is_wanted).begin()
        elif command.flags & SHA_ONLY and lacks_script(incoming.node, job):
            command.answer(None, UNKNOWN_SCRIPT)
        else:
            incoming.run_here(job.stored)
    except CommandError as error:
        command.answer(None, Failure(error.text, True))
    except StoreError as error:
        command.answer(None, error.text)
    except ValueError as error:
        command.answer(None, refusal(f"ERR internal error: the coordinator of this key was sent {error}"))
    except Exception:
        log.exception("a command from another node failed")
        command.answer(None, "ERR internal error, see the coordinator's log")
    return 0


cpdef Job decoded_job(node, bytes body, int flags, int write_level, write_timeout_ms):
    """Return the Job of `Job.encoded` and the fields of its frame, with its stored keys. Raises CommandError
    for commands that this version does not have or run for others, and ValueError for what no node sends."""
    cdef list lines = lines_in(body)
    cdef int64_t[NUMBERS] numbers
    take_numbers(lines, numbers)
    cdef Levels levels = Levels.__new__(Levels)
    levels.read, levels.read_timeout_ms = numbers[READ_LEVEL], numbers[READ_TIMEOUT_MS]
    levels.write, levels.write_timeout_ms, levels.flags = write_level, write_timeout_ms, flags & STRICT
    cdef Job job = make_job(None, None, numbers[DB], 3 if flags & RESP3 else 2, None, levels)
    cdef list keyspaces = node.keyspaces
    if job.db >= len(keyspaces):
        raise CommandError("ERR the coordinator of this key has fewer databases (directive databases)")
    if len(lines[0]) > NUMBERS:
        job.user = node.users.sent(lines[0][NUMBERS])
    if not numbers[TRANSACTION]:
        job.row, job.args = known_row(lines[1]), lines[1]
        job.stored = locked_by(job.row, checked_keys(keyspaces, job.db, job.row, job.args, False))
        return job
    job.of_many, job.is_batch = numbers[TRANSACTION] == OF_MANY, flags & BATCH != 0
    job.is_all_blind = job.is_batch and not flags & STRICT
    job.watched, job.queued = watched_in(lines[1:1 + numbers[WATCHED]], len(keyspaces)), []
    job.stored = [stored_key(keyspaces[index].database, key) for index, key in job.watched]
    cdef int db = job.db
    cdef Command row
    for args in lines[1 + numbers[WATCHED]:]:
        row = known_row(args)
        db = database_after(row, args, db, keyspaces)
        job.stored += checked_keys(keyspaces, db, row, args, True)
        job.queued.append((row, args))
        job.is_all_blind = job.is_all_blind and make_job(row, args, db, job.resp, None, levels).is_blind()
    return job


cdef list lines_in(bytes body):
    """Return the arrays of a body as lists of words. Raises BadFrame."""
    cdef const char* text = body
    cdef Py_ssize_t at = 0, size = len(body), i
    cdef list lines = []
    parser.restart()
    try:
        while parser.parse(text + at, size - at) == COMPLETE and parser.argc:
            at += parser.used
            lines.append([parser.argv[i].text[:parser.argv[i].size] for i in range(parser.argc)])
    except ProtocolError as error:
        raise BadFrame(f"{DAMAGED}: {error}") from None
    if at != size or len(lines) < 2:
        raise BadFrame(DAMAGED)
    return lines


cdef int take_numbers(list lines, int64_t* numbers) except -1:
    """Parse the first line, behind whose numbers may stand a user. Raises BadFrame."""
    cdef list head = lines[0]
    cdef bytes word
    cdef Py_ssize_t i, commands
    if not NUMBERS <= len(head) <= NUMBERS + 1:
        raise BadFrame(DAMAGED)
    for i in range(NUMBERS):
        word = head[i]
        if not parse_integer(word, len(word), &numbers[i]) or not 0 <= numbers[i] <= NUMBER_MAX:
            raise BadFrame(DAMAGED)
    commands = len(lines) - 1 - numbers[WATCHED]          # a transaction may have none
    if (not 1 <= numbers[READ_LEVEL] < 100 and numbers[READ_LEVEL] not in TEXTS) or commands < 0 or (
            numbers[TRANSACTION] > OF_MANY) or not (numbers[TRANSACTION] or commands + 1 == len(lines) == 2):
        raise BadFrame(DAMAGED)
    return 0


cdef dict watched_in(list lines, int databases):
    try:
        watched = {(int(words[0]), words[1]): dot_of(words[2:]) for words in lines}
    except (ValueError, IndexError):
        raise BadFrame(DAMAGED) from None
    for db, _ in watched:
        if not 0 <= db < databases:
            raise BadFrame(DAMAGED)
    return watched


cpdef Command known_row(list words):
    """Return the row of a command. Raises CommandError."""
    cdef Command row = rows_by_spelling.get(words[0])
    if row is not None:
        return row
    row = row_of(words)
    if row is None:
        raise CommandError(refusal("ERR the coordinator of this key runs a version that does not know "
                                   f"'{words[0].decode(errors='replace')}'"))
    if not row.parent and not row.subcommands and (words[0].islower() or words[0].isupper()):
        rows_by_spelling[words[0]] = row
    return row


cdef list checked_keys(list keyspaces, int db, Command row, list args, bint in_transaction):
    """Return the stored keys of a command. Raises CommandError if it is not run for other nodes."""
    if row.handler is None or not row.arity_fits(len(args)):
        raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
    cdef list stored = named_by(keyspaces, db, row, args)
    if not stored and not (in_transaction and may_go_without_keys(row)):
        raise CommandError(refusal(f"ERR '{row.name}' is not run for another node"))
    return stored


cpdef bint may_go_without_keys(Command row):
    """Inside of a transaction. `SINTERCARD 0` names none by mistake, and is told so when it runs."""
    return row.traits & KEYLESS or (row.movable_keys and row.route != SCRIPT)


cdef bint lacks_script(node, Job job) except -1:
    cdef Command row
    for row, args in job.commands():
        if row.traits & BY_SHA and not scripts_of(node).knows(args[1]):
            return True
    return False


cdef int check_job_keys(Job job, bytes key, Roster roster) except -1:
    if not job.is_batch:
        return check_keys(job.stored, key)
    check_keys(job.stored[:1], key)
    cdef int scope = roster.scope_of(key)
    for stored in job.stored:
        if roster.scope_of(stored) != scope:
            raise BadFrame("a batch whose keys are not of one partition")
    return 0


cpdef int check_keys(list stored, key) except -1:
    """`stored` are the stored keys of a job, `key` is that of its frame. Raises BadFrame."""
    if not stored or stored[0] != key or not are_together(stored):
        raise BadFrame("a command whose keys are not those of its frame")
    return 0
