"""Tells the node's RecentUses which keys a client's command uses. What the server reads for itself is no use.

A command counts at the node of its client, before it runs. The commands of a script count where that runs.
`row.uses_keys` has Redis's rules (key_access.py).
"""

from cluster.storage.database cimport Database
from resp_kv.commands.call cimport words
from resp_kv.commands.row cimport PLAIN_SET
from resp_kv.node.recent_uses cimport RecentUses

from resp_kv.commands.connections.transactions import selected


cdef int note_uses(uses, Call call, Command row) except -1:
    """Note the keys of the command in `argv`, whose arity fits."""
    if not counts(call, row) or (row.plain == PLAIN_SET and always_writes(call)):
        return 0
    if row.movable_keys:
        return note_keys(<RecentUses>uses, call.keyspace, row.keys_of(words(call, 0, call.argc)))
    cdef Py_ssize_t at = row.first_key
    cdef Py_ssize_t last = min(row.last_key, call.argc - 1) if row.last_key >= 0 else call.argc + row.last_key
    while at <= last:
        (<RecentUses>uses).note(call.keyspace.database, call.argv[at].text, call.argv[at].size,
                                call.keyspace.shared.clock.now_ms)
        at += row.key_step
    return 0


cdef int note_queued_uses(uses, Call call, list queued) except -1:
    """The same for the (row, args) of a transaction that is about to run."""
    cdef Command row
    keyspaces, db = call.node.keyspaces, call.db
    for row, args in queued:
        db = selected(row, args, db, len(keyspaces))
        if counts(call, row):
            note_keys(<RecentUses>uses, keyspaces[db], row.keys_of(args))
    return 0


cdef inline bint counts(Call call, Command row) except -1:
    return row.uses_keys and (not call.no_touch or row.name == "touch")


cdef inline bint always_writes(Call call) noexcept:
    """Return whether a SET has no option but a time. Then its stamp tells of the use, and saves an entry."""
    return call.argc == 3 or (call.argc == 5 and call.argv[4].size and call.argv[4].text[0] <= c"9")


cdef int note_keys(RecentUses uses, Database keyspace, list keys) except -1:
    cdef bytes key
    for key in keys:
        uses.note(keyspace.database, key, len(key), keyspace.shared.clock.now_ms)
    return 0
