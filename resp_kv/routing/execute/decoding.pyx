"""Jobs from their bytes: those that another node has sent, and the batches that this node has gathered.

executor.pyx says which commands are run for another node.
"""

from cluster.atomic.task cimport Levels
from cluster.bus.wire cimport RESP3, STRICT
from cluster.placement.keys cimport DATABASE_AT, stored_key
from cluster.storage.keyspace cimport Keyspace
from cpython.list cimport PyList_New, PyList_SET_ITEM
from cpython.ref cimport Py_INCREF
from libc.stdint cimport int64_t
from libc.string cimport memcmp
from resp_kv.commands.row cimport BLIND, KEYLESS, ONE_KEY, SCRIPT
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport COMPLETE, Arg, Parser
from resp_kv.routing.execute.command_keys cimport are_together, locked_by, named_by
from resp_kv.routing.execute.job cimport (
    BATCH, DB, NUMBERS, OF_MANY, READ_LEVEL, READ_TIMEOUT_MS, TRANSACTION, WATCHED, database_after, make_job,
    traits_of,
)

from cluster.bus.wire import BadFrame
from cluster.quorum.failure import refusal
from cluster.quorum.levels import TEXTS
from resp_kv.commands.scripts.drafts import CHANGING_FUNCTIONS
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.routing.execute.job import dot_of

DAMAGED = "a damaged command"
cdef enum:
    NUMBER_MAX = 0x7FFFFFFF
cdef Parser parser = Parser(1 << 30)
cdef dict rows_by_spelling = {}        # the names that clients have used, in upper or lower case


cpdef Job decoded_job(node, bytes body, int flags, int write_level, write_timeout_ms):
    """Return the Job of `Job.encoded` and the fields of its frame, with its stored keys. Raises CommandError
    for commands that this version does not have or run for others, and ValueError for what no node sends."""
    cdef list lines = lines_in(body)
    cdef int64_t[NUMBERS] numbers
    if len(lines) < 2:
        raise BadFrame(DAMAGED)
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
    if numbers[TRANSACTION]:
        job.of_many, job.is_batch = numbers[TRANSACTION] == OF_MANY, flags & BATCH != 0
        job.watched, job.queued = watched_in(lines[1:1 + numbers[WATCHED]], len(keyspaces)), []
    job.is_all_blind = job.is_batch and not flags & STRICT and not job.is_serial()
    take_commands(job, lines[1 + numbers[WATCHED]:], keyspaces)
    return job


cdef int unpack(Job job, node) except -1:
    """Give a job of a batch that has only its `text` the commands and all stored keys."""
    if job.is_packed:
        job.is_packed = False
        take_commands(job, lines_in(job.text), node.keyspaces)
    return 0


cdef int take_commands(Job job, list lines, list keyspaces) except -1:
    """Fill in `queued`, or `row` and `args` if that is None, and the stored keys."""
    cdef int db = job.db, at
    cdef Command row = None
    cdef bytes name = None
    cdef list args, stored = None, before = None
    if job.queued is None:
        job.row, job.args = known_row(lines[0]), lines[0]
        job.stored = locked_by(job.row, checked_keys(keyspaces, db, job.row, job.args, False))
        return 0
    job.stored = [stored_key(keyspaces[index].database, key) for index, key in job.watched]
    job.has_one_key_each = not job.watched
    for args in lines:
        if args[0] is not name:
            row = known_row(args)
            name = None if row.parent else args[0]
        if row.route == ONE_KEY and row.handler is not None and row.arity_fits(len(args)):
            job.stored.append(job.stored[-1] if is_alike(args, before, 1)
                              else stored_key((<Keyspace>keyspaces[db]).database, args[1]))
        else:
            db = database_after(row, args, db, keyspaces)
            if row.route == SCRIPT and is_alike(args, before, 2) and len(stored) > 1:
                stored = [key if args[at] is before[at] else stored_key((<bytes>key)[DATABASE_AT], args[at])
                          for at, key in enumerate(stored, 3)]
            elif row.name in CHANGING_FUNCTIONS and not job.is_batch and row.arity_fits(len(args)):
                stored = []                # it changes only a draft: see Job.run_transaction
            else:
                stored = checked_keys(keyspaces, db, row, args, True)
            if stored and not are_together(stored):
                raise BadFrame("a command whose keys are not those of its frame")
            job.stored += stored
            job.has_one_key_each &= len(stored) == 1
        job.queued.append((row, args))
        job.is_all_blind = job.is_all_blind and traits_of(row, args) & BLIND
        before = None if name is None else args
    return 0


cdef inline bint is_alike(list args, list before, int at) except -1:
    """Return whether a line has the command and the length of the one before, and shares a word with it."""
    return before is not None and args[0] is before[0] and len(args) == len(before) and args[at] is before[at]


cdef list lines_in(bytes body):
    """Return the arrays of a body as lists of words. A line shares those with the one before that are
    equal, so they take no more of the processor's cache and are hashed once. Raises BadFrame."""
    cdef const char* text = body
    cdef Py_ssize_t at = 0, size = len(body), i
    cdef list lines = [], words = [], before
    cdef bytes word
    cdef Arg* argv
    parser.restart()
    try:
        while parser.parse(text + at, size - at) == COMPLETE and parser.argc:
            at, argv, before, words = at + parser.used, parser.argv, words, PyList_New(parser.argc)
            for i in range(parser.argc):
                word = <bytes>before[i] if i < len(before) else b""
                if argv[i].size != len(word) or memcmp(argv[i].text, <char*>word, argv[i].size):
                    word = argv[i].text[:argv[i].size]
                Py_INCREF(word)
                PyList_SET_ITEM(words, i, word)
            lines.append(words)
    except ProtocolError as error:
        raise BadFrame(f"{DAMAGED}: {error}") from None
    if at != size:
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
