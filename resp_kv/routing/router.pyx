"""Starts each command of a client on the route that the command table gives it (commands/routes.py).

The most common commands do not come here (dispatch/replicated.pyx). All other commands with keys become a Job
or join a batch, and are answered through a PendingReply of their connection. Nothing waits.
"""

import logging
from functools import partial

from cluster.placement.keys cimport SLOTS, key_slot
from cluster.requests.remote cimport IncomingCommand
from cluster.storage.store cimport PENDING
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t
from libc.string cimport memset
from resp_kv.commands.row cimport (
    BLOCKING, EXEC, FLUSH, KEY_BY_KEY, LISTENERS, MIGRATE, MULTI, ONE_KEY, SCAN, SCATTER, SCRIPT, SORT, WATCH,
    Command)
from resp_kv.routing.access cimport READS_KEY, READS_KEYS
from resp_kv.routing.admission cimport check_map, job_of, note_writes, silent, touches_others
from resp_kv.routing.execute.command_keys cimport are_together, is_crossing, is_in_whole, locked_by, named_by
from resp_kv.routing.execute.executor cimport execute_incoming
from resp_kv.routing.execute.forwarding cimport RoutedJob, route_job
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.pipeline.batches cimport Batches, enqueue, may_join
from resp_kv.routing.pipeline.pipeline cimport PendingReply, Pipeline, check_slot, slot_in
from resp_kv.routing.recording.reach cimport STAYS
from resp_kv.routing.route cimport PLAIN_READ, kind_of_job
from resp_kv.routing.transactions cimport start_transaction

from cluster.placement.databases import is_whole, whole_in
from cluster.placement.keys import slot_of
from cluster.quorum.levels import BadLevel
from resp_kv.advice import CROSS_SLOT, WITHOUT_MULTI, cross_slot_remedies
from resp_kv.commands.keys.apart import MOVE_REFUSED
from resp_kv.commands.scattering import check_before_scattering
from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.commands.scripts.shelf import shelf_of
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError
from resp_kv.resp.values import BLOCKED
from resp_kv.routing.across.scheduler import Scheduler
from resp_kv.routing.across_slots import ScatteredCommand, may_join_batches
from resp_kv.routing.causal_write import CausalWrite
from resp_kv.routing.durability.counting import Durability
from resp_kv.routing.durability.questions import DURABILITY
from resp_kv.routing.execute.command_keys import KEY_TOO_LONG
from resp_kv.routing.execute.flush_visits import FlushLog
from resp_kv.routing.execute.plain_writes import PlainWriteLog
from resp_kv.routing.flush import start_flush
from resp_kv.routing.migrate import ClusterMigration
from resp_kv.routing.pipeline.large_commands import LargeCommands
from resp_kv.routing.pipeline.reply_queue import HERE, LOCAL, STARTED, WAIT
from resp_kv.routing.recording.recorder import Recorder
from resp_kv.routing.redirects import Redirects
from resp_kv.routing.scan.all_nodes import SCAN_REQUEST, ClusterScans
from resp_kv.routing.scan.ordered import is_for_leader, scan_at_leader
from resp_kv.routing.transactions import note_watched, start_watch_across
from resp_kv.routing.watch_renewal import WatchRenewal

log = logging.getLogger(__name__)

SHARDED = frozenset(("spublish", "ssubscribe"))


class Router:
    """`node` is the Node; `coordinator` and `locks` are those of its ClusterNode. `services` answer the
    requests of other nodes that are no commands, by their first byte: `service(body, then, is_wanted)`."""

    def __init__(self, node, coordinator, locks, *, siblings_max):
        self.node, self.coordinator, self.locks = node, coordinator, locks
        self.shared, self.scripts = node.keyspaces[0].shared, partial(scripts_of, node)
        self.script_cache = shelf_of(node).scripts
        self.durability = Durability(node, coordinator)
        self.blocked = None              # the BlockedClients
        self.migration_turns = None      # the MigrationTurns
        self.advised, self.scans = set(), ClusterScans(node, coordinator, self.job_of)
        self.siblings_max, self.redirects = siblings_max, Redirects(node, coordinator, self.scans.shares)
        self.recorder = Recorder(self)   # of the scripts and commands across slots
        self.batches = Batches(self, node.traffic)
        self.large_values = {}           # that the reads of all connections keep open: atomic/leased.pyx
        node.traffic.large_commands = LargeCommands(node.traffic, coordinator.env)
        self.services = {SCAN_REQUEST: self.scans.answer,
                         DURABILITY: lambda body, then, _: self.durability.questions.answer(body, then)}
        self.across = Scheduler(self)    # of the transactions across slots
        coordinator.use_log(PlainWriteLog(self), FlushLog(self))

    def new_pipeline(self, client):
        node = self.node
        pipeline = Pipeline(self.coordinator, node.traffic, client, client.replies, self.shared,
                            node.note_replica_error, self.large_values)
        pipeline.batches = self.batches
        pipeline.slow_calls = node.slow_calls
        self.redirects.prepare(client, pipeline)
        return pipeline

    def start(self, client, Command row, list args):
        """Start a command, and return what its connection has to do. Raises CommandError.

        LOCAL     run it here, once earlier replies have come
        HERE      run it here at once
        STARTED   go on: its PendingReply stands in the queue
        WAIT      try again when a reply has come
        A blocking command may also return BLOCKED, or its reply value."""
        cdef Pipeline pipeline = client.pipeline
        if not (pipeline.traffic.observed or client.tracked):
            return route_or_fail(self, client, pipeline, row, args)
        departures, outcome = self.node.observers.departures, WAIT
        if departures.must_wait(client, row, args):
            return WAIT
        lines = departures.will_send(client, row, args)
        try:
            outcome = route_or_fail(self, client, pipeline, row, args)
        finally:
            departures.sent(client, lines, outcome is STARTED or (outcome is BLOCKED and not client.queued))
        return outcome

    def masters_changed(self):
        """Follow the map of slots, which is new or has changed."""
        self.redirects.masters_changed()

    def depart(self):
        """Send the open batches, because all clients that were ready have been served."""
        while self.across.is_due:
            self.across.depart()
        (<Batches>self.batches).flush()

    def run(self, Job job, then):
        """Run a job whose keys are together, here or at their leader: `then(encoded reply, Failure)`."""
        route_job(self, job, then)

    def run_unlocked(self, Job job, then):
        """Run a job at this node, without the locks of its keys. It has to pass the marks of transactions,
        since only a leader can wait for those."""
        cdef RoutedJob routed = RoutedJob.__new__(RoutedJob)
        routed.prepare(self, job, then)
        routed.run_here([], None)

    def renew_watch(self, client, watched, then):
        """Have the leader look again at missing keys that a client watches: see WatchRenewal."""
        WatchRenewal(self, client, watched, then).start()

    def execute(self, IncomingCommand command):
        """Run a command that another node has sent."""
        execute_incoming(self, command)

    def job_of(self, client, Command row, list args):
        """Return the Job for a command of a client; without a row, that for a transaction."""
        return job_of(client, client.pipeline, row, args)

    # -- commands with keys -------------------------------------------------------------------

    def start_with_keys(self, client, Command row, list args, list stored):
        cdef Pipeline pipeline = client.pipeline
        cdef Job job = job_of(client, pipeline, row, args)
        cdef PendingReply pending
        if row.is_write:
            note_writes(pipeline, stored, job.levels.write)
        if row.route == BLOCKING and (reply := self.blocked.start(client, row, args, stored)) is not None:
            return reply
        if row.route == MIGRATE:
            return self.start_migration(client, job, stored)
        if row.route == SCAN and is_for_leader(self.coordinator, job, stored[0]):
            if (pending := pipeline.reserve_exclusive(silent(client))) is None:
                return WAIT
            scan_at_leader(self, job, (<object>pending).resolve)
            return STARTED
        if row.route == SCAN:
            return LOCAL if self.scans.is_whole_local(client, job.levels) else self.start_scan(
                client, row, args, self.scans.start_whole)
        if row.demand is not None:
            self.check_levels(job, stored[0])
        crosses = is_crossing(row, stored)
        if crosses and row.name == "move":
            raise CommandError(MOVE_REFUSED)
        is_scattered = not crosses and not are_together(stored)
        if (row.route in (SCRIPT, SORT) or (is_scattered and row.route != SCATTER)) and (
                self.recorder.is_needed(job, [(row, args)], [stored])):
            return self.start_recorded(client, job)
        if is_scattered:
            return self.start_scattered(client, job, stored)
        job.may_leave_slot = row.route == SCRIPT and not is_in_whole(stored[0]) and self.recorder.serves(job)
        job.stored = locked_by(row, stored)
        others = touches_others(row, args)
        if not (crosses or job.must_lock) and may_join(job) and (
                pipeline.gathering or pipeline.batched_left
                or kind_of_job(pipeline.coordinator.roster, job) != PLAIN_READ):
            return STARTED if enqueue(pipeline, job, others, silent(client)) else WAIT
        # MULTI may follow while commands are in flight, and has to know what is watched.
        pending = (pipeline.reserve_exclusive(silent(client)) if others or row.route == WATCH
                   else pipeline.reserve(stored, silent(client)))
        if pending is None:
            return WAIT
        if row.demand is not None:
            pipeline.note_words(row.demand(args).timeout_ms is not None)
        resolve = (<object>pending).resolve
        if job.anywhere and not job.is_serial():
            CausalWrite(self, job, resolve).start()
        else:
            self.run(job, partial(note_watched, job, resolve) if row.route == WATCH else resolve)
        return STARTED

    def check_queued(self, client, Command row, list args):
        """Raise CommandError MOVED for a command that MULTI is about to queue, as Redis Cluster does."""
        if row.name in SHARDED:
            check_channels(client.pipeline, row, args)
        elif not client.transaction.selects:
            check_map(client.pipeline, stored_keys(self, client, row, args), row.is_write)

    def check_levels(self, job, key):
        """Refuse levels that the replicas of a stored key can never give, before anything is done."""
        plan = self.coordinator.roster.plan_for(key)
        plan.need_of(job.levels.read, False)
        if job.row.is_write:
            plan.need_of(job.levels.write, True)

    def start_scattered(self, client, job, stored):
        if job.row.route == WATCH:
            return start_watch_across(self, client, job, stored)
        if job.row.route != SCATTER:
            raise self.cross_slot(client, self.recorder.obstacle(job))
        check_before_scattering(client, job.row.name, job.args)
        if may_join_batches(job, stored):
            return STARTED if ScatteredCommand(self, job, stored, None).join_batches(silent(client)) else WAIT
        pending = client.pipeline.reserve(stored, silent(client))
        if pending is None:
            return WAIT
        ScatteredCommand(self, job, stored, pending.resolve).start()
        return STARTED

    def start_recorded(self, client, job):
        cdef PendingReply pending = (<Pipeline>client.pipeline).reserve_recorded(silent(client))
        if pending is None:
            return WAIT
        self.recorder.submit(job, (<object>pending).resolve)
        return STARTED

    def start_migration(self, client, job, stored):
        migration = ClusterMigration(self, job)
        pending = client.pipeline.reserve_exclusive(silent(client))
        if pending is None:
            return WAIT
        migration.go_on(pending.resolve)
        return STARTED

    def cross_slot(self, client, reason=None, works_without_multi=False):
        """The error, in Redis's words. A client that may not know of slots is also told what to do."""
        whole = self.whole_databases()
        if client.db in whole or self.scans.is_cluster_client(client):
            return CommandError(CROSS_SLOT)
        self.advise("a client was answered CROSSSLOT")
        remedies = cross_slot_remedies(first_selectable(client, whole))
        if works_without_multi:
            remedies += f". {WITHOUT_MULTI}"
        why = f"database {client.db} is spread over the nodes" + (f", and {reason}" if reason else "")
        return CommandError(f"{CROSS_SLOT}: {why}. {remedies}")

    def whole_databases(self):
        return whole_in([keyspace.database for keyspace in self.node.keyspaces])

    def advise(self, what):
        if what not in self.advised:
            self.advised.add(what)
            log.warning("%s: the keys of its database are spread over the nodes. %s",
                        what, cross_slot_remedies(min(self.whole_databases(), default=None)))

    # -- commands on whole databases and on all nodes -----------------------------------------

    def start_without_keys(self, client, Command row, list args):
        if client.on_cluster_port and row.name in SHARDED:
            check_channels(client.pipeline, row, args)
        if row.route == FLUSH:
            return start_flush(self, client, row, args)
        if row.route == SCRIPT and self.recorder.reaches.of(row, args) != STAYS:
            job = self.job_of(client, row, args)
            if self.recorder.is_needed(job, [(row, args)], [[]]):
                return self.start_recorded(client, job)
        if row.route == SCAN and not self.scans.is_local(client, row, args):
            return self.start_scan(client, row, args, self.scans.start)
        if row.route == LISTENERS and client.db == 0 and self.node.channels.elsewhere.members:
            return self.start_scan(client, row, args, self.scans.count_listeners)
        return HERE if row.route == MULTI else LOCAL

    def start_scan(self, client, row, args, start):
        pending = client.pipeline.reserve_exclusive(silent(client))
        if pending is None:
            return WAIT
        start(client, row, args, pending.resolve)
        return STARTED


cdef object route_or_fail(router, client, Pipeline pipeline, Command row, list args):
    """`route`, which raises only if the command has no PendingReply. Otherwise that gets the error."""
    cdef Py_ssize_t owed = pipeline.replies.count
    try:
        outcome = route(router, client, pipeline, row, args)
        if outcome is STARTED and pipeline.replies.count != owed:
            pipeline.note_row(row)
        return outcome
    except Exception as error:
        if pipeline.replies.count != owed:
            pipeline.fail_newest(error)
            return STARTED
        if isinstance(error, BadLevel):
            raise CommandError(f"ERR {error}") from None
        raise


cdef object route(router, client, Pipeline pipeline, Command row, list args):
    if pipeline.alone and pipeline.exclusive is None and not pipeline.recorded:
        return WAIT                        # what is in flight may change the database, or what is watched
    stored = None
    if (pipeline.checked_slots or client.readonly) and client.transaction is None and not client.queued:
        stored = stored_keys(router, client, row, args)
        if row.name != "kv.where":         # any node tells where a key is
            check_map(pipeline, stored, row.is_write)
        client.reads_one_replica = client.readonly and may_read_one_replica(client, pipeline, stored)
    if stored is not None and len(stored) > 1:
        pipeline.coordinator.prefetch_all(stored)
    if is_answered_here(client, pipeline, row, args):
        return HERE
    if row.route == EXEC:
        return start_transaction(router, client)
    if client.transaction is not None:
        return LOCAL                       # the handlers of WATCH and MULTI refuse it
    if stored is None:
        stored = stored_keys(router, client, row, args)
    if stored and row.route != FLUSH:
        return router.start_with_keys(client, row, args, stored)
    return router.start_without_keys(client, row, args)


cdef list stored_keys(router, client, Command row, list args):
    try:
        return named_by(router.node.keyspaces, client.db, row, args)
    except ValueError:
        raise CommandError(KEY_TOO_LONG) from None


cdef object first_selectable(client, tuple databases):
    """Return the first of these databases that the client's user may select, or None."""
    for database in databases:
        words = [b"select", b"%d" % database]
        if not client.restricted or client.user.denial(row_of(words), words) is None:
            return database
    return None


cdef int check_channels(Pipeline pipeline, Command row, list args) except -1:
    """Raise CommandError MOVED unless a cluster client's command for shard channels is served here."""
    slots = set(map(slot_of, args[1:2] if row.name == "spublish" else args[1:]))
    if len(slots) > 1:
        raise CommandError(CROSS_SLOT)
    return check_slot(pipeline, slots.pop(), True)


cdef bint may_read_one_replica(client, Pipeline pipeline, list stored) except -1:
    """Return whether READONLY applies to a command. It does not at the master of one of its keys."""
    return not client.on_cluster_port and not any([pipeline.own_slots[slot_in(key)] for key in stored])


cdef bint share_a_slot(list keys) except -1:
    """Return whether any two of a client's keys have the same slot."""
    cdef uint8_t[SLOTS >> 3] seen
    cdef bytes key
    cdef int slot
    memset(seen, 0, sizeof(seen))
    for key in keys:
        slot = key_slot(key, len(key))
        if seen[slot >> 3] >> (slot & 7) & 1:
            return True
        seen[slot >> 3] |= 1 << (slot & 7)
    return False


cdef bint is_answered_here(client, Pipeline pipeline, Command row, list args) except -1:
    """Return whether a command only reads, and this node has all that was acknowledged of its keys. Keys that
    may change together are read at their leader."""
    cdef Row record
    cdef bytes key
    if row.is_write or not (row.route == ONE_KEY or row.traits & KEY_BY_KEY):
        return False
    cdef list keys = args[1:2] if row.route == ONE_KEY else args[1:]
    cdef int database = client.keyspace.database
    is_together = len(keys) > 1 and (is_whole(database) or share_a_slot(keys))
    if not pipeline.open_leased(database, client.reads_one_replica, READS_KEYS if is_together else READS_KEY):
        return False
    for key in keys:
        if pipeline.leased.find_any(key, len(key), &record) == PENDING:
            return False
    pipeline.count_lease_read()
    return True
