"""What MONITOR and client-side caching do when a client's command leaves for its replicas.

The router calls `must_wait`, `will_send` and `sent` around each attempt to start a command, while anybody at
this node listens. What the command has done comes back in its job's report (reports.py).
"""

cimport cython
from cluster.placement.keys cimport WHOLE

from cluster.quorum.levels import LOCAL_QUORUM, QUORUM, is_majority
from resp_kv.messages.monitors import SCRIPTS
from resp_kv.messages.tracking import IN_FLIGHT_KEYS_MAX

DIGITS_MAX = 9                         # of the number of a database


@cython.final
cdef class Departures:
    """`observers` are those of the `node`."""

    cdef object node, observers, monitors, tracking, scripts
    cdef dict trackers, readers, unshown       # theirs, which are never replaced
    cdef readonly dict registered              # Tracker -> a whole database that it may read at once

    def __init__(self, node, observers):
        self.node, self.observers = node, observers
        self.monitors, self.tracking = observers.monitors, observers.tracking
        self.trackers, self.readers = self.tracking.trackers, self.tracking.table.readers
        self.scripts = self.tracking.scripts
        self.unshown = self.monitors.unshown
        self.registered = {}

    def must_wait(self, client, row, list args):
        """Return whether a command would be shown to MONITOR before its client's postponed one, or would read
        keys whose replicas do not yet tell this node of changes."""
        if client in self.unshown and client.replies.count > 0:
            return True
        if not client.tracked or client.queued:
            return False
        tracker, name = self.trackers[client], row.name
        is_exec = name == "exec" and client.transaction is not None
        if self.registered.get(tracker) == client.keyspace.database and not is_exec and name not in SCRIPTS:
            return False
        registrations = self.observers.registrations
        commands = (self.with_databases(client.db, client.transaction.queued) if is_exec
                    else [(client.db, row, args)])
        if not registrations.are_confirmed(tracker, commands):
            return registrations.must_wait(client, commands)
        database = client.keyspace.database
        if database >= WHOLE and "readonly" in row.flags and tracker.remembers and row.keys_of(args):
            self.registered[tracker] = database
        return False

    def will_send(self, client, row, list args):
        """Remember what a command reads, and return what MONITOR is to be shown if it leaves. A script may
        end before the router returns, so it is postponed already."""
        queued = client.transaction.queued if row.name == "exec" and client.transaction is not None else []
        commands = [*queued, (row, args)]
        if client.tracked:
            may_name_level = row.demand is not None and not row.is_write
            if may_name_level or reads_weakly(client):
                self.tracking.note_weak_reader(client)
            self.remember_reads(client, commands)
            caching = self.observers.caching
            if caching.voted_from_ms > caching.clock.now_ms:
                caching.will_send_early(client)
        if not self.monitors.clients:
            return []
        self.monitors.show_postponed(client, [])       # of a command that has ended without a job
        shown = self.with_databases(client.db, commands)
        if (queued and client.watched) or any([one.name in SCRIPTS for one, _ in commands]):
            self.unshown[client] = shown
            return []
        return shown

    cpdef remember_reads(self, client, commands):
        """A tracking client is about to send [(row, args), ...] to their replicas. It may try again."""
        tracker = self.trackers[client]
        cdef dict reading = tracker.reading
        cdef bint is_first = not client.replies.count
        if is_first or len(reading) > IN_FLIGHT_KEYS_MAX:
            reading.clear()
        if is_first and client in self.scripts.began:
            self.scripts.end(client)
        for row, args in commands:
            if row.name in SCRIPTS:
                reading.clear()
                if tracker.remembers and client not in self.scripts.began:
                    self.scripts.begin(client)
                    tracker.foreseen = tracker.selected
            elif row.is_write:
                for key in row.keys_of(args):
                    reading.pop(key, None)
            elif tracker.remembers and "readonly" in row.flags:
                keys = row.keys_of(args)
                reader = self.readers.get(client)
                has_news = False
                for key in keys:
                    is_new = reader is None or key not in reader.keys
                    reading.setdefault(key, is_new)
                    has_news |= is_new
                if has_news:
                    self.tracking.read(client, keys)

    def sent(self, client, list shown, bint has_left):
        """A command that has not left is shown when it runs here, or when it is tried again."""
        if not has_left:
            self.unshown.pop(client, None)
        elif shown:
            self.monitors.show_sent(client, shown)

    cdef list with_databases(self, db, commands):
        """Return the database, row and words of each command."""
        shown = []
        for row, args in commands:
            if row.name == "select" and args[1].isdigit() and len(args[1]) <= DIGITS_MAX:
                db = int(args[1]) if int(args[1]) < len(self.node.keyspaces) else db
            shown.append((db, row, args))
        return shown


cpdef bint reads_weakly(client) except -1:
    """Return whether a client's reads may miss a write that a majority has acknowledged."""
    asked = client.node.others.consistency_of(client)
    if asked is None or (asked.read_level == QUORUM and not client.readonly):
        return False
    plans = client.node.cluster.coordinator.roster.plans
    return bool(client.readonly or not plans or not (
        is_majority(asked.read_level, plans[0].count)
        or (asked.read_level == LOCAL_QUORUM and plans[0].near == plans[0].everywhere)))
