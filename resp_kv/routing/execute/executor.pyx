"""What one node may have another run for it: commands with keys, nothing else.

A member sends whole commands to the coordinator of their keys, which runs them without a client. So there is
no password and no rule between them: whatever ran here would run for anybody who is, or has broken into, one
member. Hence what is looked at before anything runs:

    keys        every command has one at least; all are together with the frame's key (command_keys.pyx)
    without     in a whole database, scripts and walks; inside a transaction, those of KEYLESS, which read
                no more than keys and clocks, or publish what any member may, and those that name no key by
                mistake
    levels      known ones; handlers find as many words as their row promises

Configuration, other nodes' clients, SHUTDOWN and the like are only for clients of the node itself. FLUSHALL
and FLUSHDB reach all nodes as frames of their own.
"""

from cluster.bus.wire import BadFrame
from cluster.placement.databases import is_whole
from cluster.quorum.levels import TEXTS
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.messages.observers import SCRIPTS
from resp_kv.routing.execute.command_keys import WALKS
from resp_kv.routing.execute.command_keys cimport are_together
from resp_kv.resp.encoding import decoded_commands
from resp_kv.resp.numbers cimport parse_integer

KEYLESS = frozenset(("select", "ping", "echo", "time", "publish", "spublish", "unwatch", *WALKS))
cdef enum:
    NUMBER_MAX = 0x7FFFFFFF


cdef list decoded_lines(bytes body, int64_t* numbers):
    """All lines of `Job.encoded`; `numbers` gets those of the first one, behind which may stand a user.
    Raises BadFrame."""
    cdef list lines, head
    cdef bytes word
    cdef Py_ssize_t i, commands
    try:
        lines, used = decoded_commands(body)
    except ProtocolError as error:
        raise BadFrame(f"a damaged command: {error}") from None
    if used != len(body) or len(lines) < 2 or not NUMBERS <= len(lines[0]) <= NUMBERS + 1:
        raise BadFrame("a damaged command")
    head = lines[0]
    for i in range(NUMBERS):
        word = head[i]
        if not parse_integer(word, len(word), &numbers[i]) or not 0 <= numbers[i] <= NUMBER_MAX:
            raise BadFrame("a damaged command")
    level, transaction = numbers[READ_LEVEL], numbers[TRANSACTION]
    commands = len(lines) - 1 - numbers[WATCHED]          # none: a transaction may do no more than look
    if (level not in TEXTS and not 1 <= level < 100) or transaction > OF_MANY or commands < 0 or (
            commands != 1 and not transaction):
        raise BadFrame("a damaged command")
    return lines


cdef int check_row(Command row, list words, bint in_transaction, keyspace) except -1:
    """Raises CommandError for a command that is not run for other nodes in this database."""
    if row.handler is None or not row.arity_fits(len(words)):
        raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
    if row.keys_of(words) or (in_transaction and may_go_without_keys(row)):
        return 0
    if not (is_whole(keyspace.database) and (row.name in SCRIPTS or row.name in WALKS)):
        raise CommandError(f"ERR '{row.name}' is not run for another node; nothing was done")
    return 0


def may_go_without_keys(row):
    """Inside of a transaction. `SINTERCARD 0` names none by mistake, and is told so when it runs."""
    return row.name in KEYLESS or (row.movable_keys and row.name not in SCRIPTS)


cpdef int check_keys(list stored, key) except -1:
    """`stored` are the stored keys of a job, `key` is that of its frame. Raises BadFrame."""
    if not stored or stored[0] != key or not are_together(stored):
        raise BadFrame("a command whose keys are not those of its frame")
    return 0
