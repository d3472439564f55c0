"""The jobs that another node has sent, from their bytes. executor.pyx says which commands are run for it."""

from cluster.atomic.task cimport Levels
from cluster.bus.wire cimport RESP3, SLOPPY, STRICT
from cluster.placement.keys cimport stored_key
from libc.stdint cimport int64_t
from resp_kv.commands.row cimport WATCH, Command
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport COMPLETE, Arg, Parser
from resp_kv.routing.execute.batch_job cimport BatchJob, make_batch_job
from resp_kv.routing.execute.command_keys cimport (
    are_together, known_row, locked_by, may_go_without_keys, named_by)
from resp_kv.routing.execute.job cimport (
    BATCH, DB, MAY_LEAVE_SLOT, NO_TOUCH, NUMBERS, OF_MANY, READ_LEVEL, READ_TIMEOUT_MS, TRANSACTION, WATCHED,
    database_after, make_job)

from cluster.bus.wire import BadFrame
from cluster.quorum.failure import refusal
from cluster.quorum.levels import NAMES, TEXTS
from resp_kv.commands.library_quorum import CHANGING_FUNCTIONS
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.routing.execute.watching import dot_of

DAMAGED = "a damaged command"

cdef enum:
    NUMBER_MAX = 0x7FFFFFFF

cdef int QUORUM = NAMES["QUORUM"]
cdef Parser parser = Parser(1 << 30)


cpdef Job decoded_job(node, bytes key, bytes body, int flags, int write_level, write_timeout_ms):
    """Return the Job of `Job.encoded` and the fields of its frame, whose stored key is `key`. Raises
    CommandError for commands that this version does not have or run for others, and ValueError for what no
    node sends."""
    cdef Py_ssize_t at = 0
    cdef int64_t[NUMBERS] numbers
    cdef list head = take_line(body, &at)
    cdef Job job
    take_numbers(head, numbers)
    cdef bint may_leave_slot = numbers[TRANSACTION] & MAY_LEAVE_SLOT != 0
    numbers[TRANSACTION] &= ~MAY_LEAVE_SLOT
    cdef Levels levels = Levels.__new__(Levels)
    levels.read, levels.read_timeout_ms = numbers[READ_LEVEL], numbers[READ_TIMEOUT_MS]
    levels.write, levels.write_timeout_ms = write_level, write_timeout_ms
    levels.flags = flags & (STRICT | SLOPPY)
    if levels.read != QUORUM:              # its sender waits no longer, and shall learn who was silent
        levels.read_timeout_ms = min(levels.read_timeout_ms, levels.write_timeout_ms)
    if numbers[DB] >= len(node.keyspaces):
        raise CommandError("ERR the coordinator of this key has fewer databases (directive databases)")
    if flags & BATCH:
        job = make_batch_job(body[at:], key, numbers[DB], 3 if flags & RESP3 else 2, None, levels)
        job.of_many = numbers[TRANSACTION] == OF_MANY
        job.is_all_blind = not job.is_serial()
        (<BatchJob>job).parse()
    else:
        job = make_job(None, None, numbers[DB], 3 if flags & RESP3 else 2, None, levels)
        take_commands(job, numbers, lines_from(body, at), node.keyspaces)
    job.no_touch, job.may_leave_slot = flags & NO_TOUCH != 0, may_leave_slot
    if len(head) > NUMBERS:
        job.user = node.users.sent(head[NUMBERS])
    return job


cdef int take_commands(Job job, const int64_t* numbers, list lines, list keyspaces) except -1:
    """Fill in the command or the transaction of a job, and its stored keys."""
    cdef int db = job.db
    cdef Command row
    cdef list args, stored
    if numbers[WATCHED] > len(lines) or not (numbers[TRANSACTION] or len(lines) == 1 + numbers[WATCHED]):
        raise BadFrame(DAMAGED)
    if not numbers[TRANSACTION]:
        job.row, job.args = known_row(lines[-1]), lines[-1]
        if numbers[WATCHED]:               # a renewal
            job.watched = watched_in(lines[:-1], len(keyspaces))
            if job.row.route != WATCH or list(job.watched) != [(db, key) for key in job.args[1:]]:
                raise BadFrame(DAMAGED)
        job.stored = locked_by(job.row, checked_keys(keyspaces, db, job.row, job.args, False))
        return 0
    job.watched, job.queued = watched_in(lines[:numbers[WATCHED]], len(keyspaces)), []
    job.stored = [stored_key(keyspaces[index].database, key) for index, key in job.watched]
    for args in lines[numbers[WATCHED]:]:
        row = known_row(args)
        job.queued.append((row, args))
        if row.name in CHANGING_FUNCTIONS and row.arity_fits(len(args)):
            continue                       # it changes only a draft: see Job.run_transaction
        db = database_after(row, args, db, keyspaces)
        stored = checked_keys(keyspaces, db, row, args, True)
        if stored and not are_together(stored):
            raise BadFrame("a command whose keys are not those of its frame")
        job.stored += stored
    return 0


cdef list lines_from(bytes body, Py_ssize_t at):
    cdef list lines = []
    while at < len(body):
        lines.append(take_line(body, &at))
    return lines


cdef list take_line(bytes body, Py_ssize_t* at):
    """Return the words of the array that begins at a place, and move that behind it. Raises BadFrame."""
    cdef const Arg* word
    parser.restart()
    try:
        if parser.parse(<const char*>body + at[0], len(body) - at[0]) != COMPLETE or not parser.argc:
            raise BadFrame(DAMAGED)
    except ProtocolError as error:
        raise BadFrame(f"{DAMAGED}: {error}") from None
    at[0] += parser.used
    words = [word.text[:word.size] for word in parser.argv[:parser.argc]]
    parser.release()
    return words


cdef int take_numbers(list head, int64_t* numbers) except -1:
    """Parse the first line, behind whose numbers may stand a user. Raises BadFrame."""
    cdef bytes word
    cdef Py_ssize_t i
    if not NUMBERS <= len(head) <= NUMBERS + 1:
        raise BadFrame(DAMAGED)
    for i in range(NUMBERS):
        word = head[i]
        if not parse_integer(word, len(word), &numbers[i]) or not 0 <= numbers[i] <= NUMBER_MAX:
            raise BadFrame(DAMAGED)
    if numbers[TRANSACTION] & ~MAY_LEAVE_SLOT > OF_MANY or not (
            1 <= numbers[READ_LEVEL] < 100 or numbers[READ_LEVEL] in TEXTS):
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


cdef list checked_keys(list keyspaces, int db, Command row, list args, bint in_transaction):
    """Return the stored keys of a command. Raises CommandError if it is not run for other nodes."""
    if row.handler is None or not row.arity_fits(len(args)):
        raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
    cdef list stored = named_by(keyspaces, db, row, args)
    if not stored and not (in_transaction and may_go_without_keys(row)):
        raise CommandError(refusal(f"ERR '{row.name}' is not run for another node"))
    return stored
