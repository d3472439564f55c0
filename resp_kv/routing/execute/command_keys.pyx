"""Where a command has its place: with the keys that it names.

    names keys                          these, each in its database; COPY and MOVE may name another one
    names none, in a whole database     the empty key there, if it may touch any: scripts, SCAN, FLUSHDB, ...
    names none                          nowhere: it runs where its client is

What changes as one is a slot, or a whole database (cluster/placement/keys.pyx).
"""

from cluster.placement.databases import is_whole
from cluster.placement.keys cimport KEY_BYTES_MAX, WHOLE, stored_key, unit_of
from libc.stdint cimport int64_t
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.commands.row cimport KEYLESS, ONE_KEY, SCAN, SCATTER, SCRIPT, TWO_DATABASES

from cluster.errors import KeyTooLong
from cluster.quorum.failure import refusal
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError
from resp_kv.messages.observers import places_in

KEY_TOO_LONG = KeyTooLong("a key", KEY_BYTES_MAX).text

cdef dict rows_by_spelling = {}        # the names that clients have used, in upper or lower case


cpdef list named_by(keyspaces, db, Command row, list args):
    """The stored keys that a command names. Raises ValueError where one is too long."""
    if row.route == ONE_KEY:
        return [stored_key(keyspaces[db].database, args[1])]
    cdef int64_t count
    if row.route == SCRIPT and parse_integer(args[2], len(args[2]), &count) and 0 < count <= len(args) - 3:
        database = keyspaces[db].database
        return [stored_key(database, key) for key in args[3:3 + count]]
    if row.blocks or row.route == SCATTER:         # these have many keys, all in the client's database
        database = keyspaces[db].database
        return [stored_key(database, key) for key in row.keys_of(args)]
    places = places_in(db, row, args, len(keyspaces))
    if not places and is_whole(keyspaces[db].database) and (
            row.route == SCRIPT or row.route == SCAN or row.name == "flushdb"):
        places = [(db, b"")]
    return [stored_key(keyspaces[index].database, key) for index, key in places]


cpdef bint are_together(stored) except -1:
    """Whether all of them may change as one."""
    cdef int unit = unit_of(stored[0])
    for key in stored:
        if unit_of(key) != unit:
            return False
    return True


cpdef bint is_crossing(Command row, list stored) except -1:
    """Whether it goes from one database to another that lies elsewhere, one of them whole."""
    return row.route == TWO_DATABASES and not are_together(stored) and any(map(is_in_whole, stored))


cpdef list locked_by(Command row, list stored):
    """Those that others must not use meanwhile, where it runs; of two databases, that is with the new key."""
    return stored[-1:] if is_crossing(row, stored) else stored


cpdef bint is_in_whole(bytes stored) except -1:
    """Whether its database is whole."""
    return <unsigned char>stored[3] >= WHOLE


cdef bint has_pattern(list args) except -1:
    """Whether a SORT may read further keys, through BY or GET."""
    return any([b"*" in word for word in args[2:]])


cdef bint is_on_the_map(list stored) except -1:
    """Whether CLUSTER SLOTS tells where these are. Cluster clients know database 0 alone; others would take
    MOVED for an error."""
    return stored[0][3] == 0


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


cpdef bint may_go_without_keys(Command row):
    """Inside of a transaction. `SINTERCARD 0` names none by mistake, and is told so when it runs."""
    return row.traits & KEYLESS or (row.movable_keys and row.route != SCRIPT)
