"""How each command gets to the replicas of its keys.

    no keys                     runs here, on this node's own state (PING, CONFIG, ...)
    SCAN KEYS RANDOMKEY DBSIZE  here for a cluster client; for a plain one at all nodes (all_nodes.py)
    reads                       here: a quorum read of each key, then the handler
    reads and writes, scripts   at the preferred coordinator, through the partition's commit log
    reads of several keys of one slot, WATCH      there, too: they see all of a transaction or nothing
    MSET DEL UNLINK             there, too; at the next replica while that one owes answers for long
    BLPOP XREAD BLOCK ...       as the two before, again and again: waiters.py
    KV.SET, KV.DEL with CONTEXT  here if this node holds a replica: such a write says itself what it
                                has seen, so it needs no one place where writers meet
    MGET MSET DEL UNLINK EXISTS TOUCH over several slots      taken apart, gathered in order
    other commands over several slots, and transactions       CROSSSLOT: only one slot is atomic
    any at level SERIAL         at the preferred coordinator, plain GET and SET as well
    MIGRATE                     here, and each key at its coordinator (migrate.py)
    FLUSHDB FLUSHALL            every node

In a whole database all keys are together (command_keys.pyx), so there

    SCAN KEYS RANDOMKEY DBSIZE  there, since only it has them all (whole_database.py)
    MOVE, COPY to another one   one after the other (move.py)

Plain GET, SET and SETEX take the compiled way in pipeline.pyx and do not come by here. All others travel as
forwarding.pyx has it, and are answered through a ticket of their connection's line; nothing here waits.
"""

import logging
from functools import partial

from cluster.atomic.execution cimport Levels
from cluster.errors import StoreError
from cluster.placement.databases import is_whole, shown, whole_in
from cluster.placement.keys import KEY_BYTES_MAX, slot_of
from cluster.quorum.levels import BadLevel
from cluster.quorum.outcome import MOVED_ON
from resp_kv.commands.connections.transactions import end
from resp_kv.commands.permission import check_again
from resp_kv.commands.row cimport Command
from resp_kv.errors import CommandError
from resp_kv.node.traffic cimport Traffic
from resp_kv.routing.pipeline.batches import BATCH_COMMANDS_MAX, depart
from resp_kv.routing.pipeline.batches cimport gather, may_join, touches_others
from resp_kv.routing.blocking.arguments import pops
from resp_kv.routing.move import CrossDatabaseMove
from resp_kv.routing.durability import DURABILITY, Durability
from resp_kv.routing.migrate import ClusterMigration
from resp_kv.routing.execute.forwarding import ReplySink
from resp_kv.routing.execute.forwarding cimport IncomingJob, RoutedJob
from resp_kv.routing.scatter import SUMMED, ScatterGather, gather_parts
from resp_kv.routing.execute.job import dot_of
from resp_kv.routing.execute.job cimport Job, decoded_job
from resp_kv.routing.pipeline.pipeline cimport Pipeline
from resp_kv.routing.execute.command_keys import WALKS, is_on_the_map
from resp_kv.routing.execute.command_keys cimport are_together, is_crossing, locked_by, named_by, names_one_key
from resp_kv.routing.redirects import Redirects
from resp_kv.routing.execute.executor import may_go_without_keys
from resp_kv.routing.execute.executor cimport check_keys
from resp_kv.routing.pipeline.reply_queue import HERE, LOCAL, STARTED, WAIT
from resp_kv.routing.scan.all_nodes import LISTENER_COUNTS, SCAN_REQUEST, ClusterScans
from resp_kv.routing.scan.whole_database import SCAN_MS_MAX, RemoteScan, LocalScan
from resp_kv.resp.encoding import elements_of, encoded_reply
from resp_kv.resp.values import BLOCKED, OK

log = logging.getLogger("resp_kv.routing.router")

CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot"
KEY_TOO_LONG = f"ERR a key has at most {KEY_BYTES_MAX} bytes"
SWEEPING = frozenset(("flushdb", "flushall"))
KEY_BY_KEY = frozenset(("mget", "exists"))


class Router:
    """`node` is the Node; `coordinator` and `locks` are those of its ClusterNode."""

    def __init__(self, node, coordinator, locks, *, siblings_max):
        self.node, self.coordinator, self.locks = node, coordinator, locks
        self.siblings_max, self.redirects = siblings_max, Redirects(node, coordinator)
        self.shared = node.keyspaces[0].shared
        self.durability = Durability(node, coordinator)
        self.blocked = None             # of clients that wait for keys: a BlockedClients
        self.advised, self.scans = set(), ClusterScans(node, coordinator, self.advise)

    def new_pipeline(self, client):
        """A line of replies from replicas for a client."""
        node = self.node
        line = Pipeline(self.coordinator, node.traffic, client, client.replies, self.shared,
                    node.note_replica_error)
        self.redirects.prepare(line)
        return line

    def depart(self):
        """All clients were served: the batches that they have gathered leave."""
        cdef Traffic traffic = self.node.traffic
        cdef list batches = traffic.departing
        traffic.departing = []
        depart(batches, traffic.observed != 0)

    # -- for a connection ---------------------------------------------------------------------

    def start(self, client, row, args):
        """LOCAL: run it here. HERE: the same, whatever is owed to earlier ones. STARTED: a ticket is drawn.
        WAIT: run it again when the line has moved.
        BLOCKED, or a reply value: of a command that may wait for its keys. Raises CommandError."""
        transaction = client.transaction
        outcome = self.begin(client, row, args)
        if self.node.observers.monitors.clients and (
                outcome is STARTED or (outcome is BLOCKED and not client.queued)):
            self.node.observers.sent(client, row, args, transaction)
        return outcome

    def begin(self, client, Command row, list args):
        """`start`, without a word to those who watch."""
        cdef Pipeline line = client.pipeline
        cdef Job job
        if is_answered_here(client, line, row, args):
            return HERE
        if row.name == "exec":
            return self.start_transaction(client)
        if client.transaction is not None:
            return LOCAL                   # WATCH and MULTI have a word to say about it
        if row.name in SWEEPING:
            return self.start_sweep(client, row, args)
        try:
            stored = named_by(self.node.keyspaces, client.db, row, args)
        except ValueError:
            raise CommandError(KEY_TOO_LONG) from None
        if not stored:
            if row.name in WALKS:
                return LOCAL if self.scans.is_local(client, row, args) else self.start_scan(
                    client, row, args, self.scans.start)
            if row.name in LISTENER_COUNTS and client.db == 0 and self.node.channels.elsewhere.members:
                return self.start_scan(client, row, args, self.scans.count_listeners)
            return HERE if row.name == "multi" and not line.alone else LOCAL
        if row.is_write:
            note_writes(line, stored, line.write_level if row.demand is None else
                        self.job_of(client, row, args).levels.write)
        if row.blocks and (reply := self.blocked.start(client, row, args, stored)) is not None:
            return reply
        job = self.job_of(client, row, args)
        if row.name == "migrate":
            return self.start_migration(client, job, stored)
        if row.name in WALKS:
            return self.start_walk(client, job, stored)
        if row.demand is not None:
            self.check_levels(job, stored[0])
        crosses = is_crossing(row, stored)
        if not crosses and not are_together(stored):
            return self.start_scattered(client, job, stored)
        job.stored = locked_by(row, stored)
        if line.moved is not None:
            self.check_map(client, row, stored)
        if not crosses and may_join(job) and (line.gathering or job.needs_coordinator()):
            return STARTED if gather(line, job, self.run, touches_others(row, args, stored),
                                     silent(client)) else WAIT
        # (MULTI may follow while others are under way, and has to know what is watched.)
        ticket = (line.draw_alone(silent(client))
                  if row.name == "watch" or touches_others(row, args, stored)
                  else line.draw(stored, silent(client)))
        if ticket is None:
            return WAIT
        ticket.explains = row.demand is not None
        if crosses and row.name == "move":
            CrossDatabaseMove(self, job, ticket.resolve).look()
        elif row.name == "watch":
            self.run(job, partial(note_watched, job, ticket.resolve))
        else:
            self.run(job, ticket.resolve)
        return STARTED

    def check_map(self, client, row, stored):
        """Raises CommandError MOVED where these keys have another master than the client believes."""
        if client.pipeline.moved is not None and (row.is_write or not client.readonly) and is_on_the_map(stored):
            client.pipeline.moved(stored[0])

    def job_of(self, client, Command row, args):
        cdef Pipeline line = client.pipeline
        usual = Levels(1 if client.readonly else line.read_level, line.write_level,
                       line.read_timeout_ms, line.write_timeout_ms, line.flags)
        if row is None or row.demand is None:
            return Job(row, args, client.db, client.resp, client, usual)
        demand = row.demand(args)
        job = Job(row, args, client.db, client.resp, client, demand.over(usual))
        job.anywhere = demand.anywhere
        line.named_level = job.levels.write if row.is_write else job.levels.read
        return job

    def check_levels(self, job, key):
        """Refuse levels that the replicas of a stored key can never give, before anything is done."""
        plan = self.coordinator.roster.plan_for(key)
        try:
            plan.need_of(job.levels.read, False)
            if job.row.is_write:
                plan.need_of(job.levels.write, True)
        except BadLevel as error:
            raise CommandError(f"ERR {error}") from None

    # -- one command, one slot ----------------------------------------------------------------

    def run(self, job, then):
        """Run a job whose keys are in one slot, here or at their coordinator: `then(reply, error)`."""
        RoutedJob(self, job, then).start()

    def look(self, job, then):
        """The same at this node, and without locks."""
        RoutedJob(self, job, then).run_here(())

    # -- for another node ---------------------------------------------------------------------

    def execute(self, member, link, request_id, dict header, bytes key, bytes body):
        """A command that `member` sends: this node is its coordinator, or was a moment ago. One that makes no
        sense ends in an error; the connection has those of other clients."""
        cdef IncomingJob commission = IncomingJob(self, link, request_id, header, key, body)
        cdef Job job
        try:
            if body.startswith(DURABILITY):
                return self.durability.answer(body, (<object>commission).answer)
            if body.startswith(SCAN_REQUEST):
                return self.scans.answer(body, (<object>commission).answer, commission.is_wanted)
            commission.job = job = decoded_job(commission.node, body, header)
            job.prepare(commission.node)
            check_keys(job.stored, key)
            if header["annotation"] and job.queued is None and pops(job.row):
                job.taker = member, header["annotation"]
            if commission.coordinator.roster.plan_of(key).mine < 0:
                commission.answer(None, "CLUSTERDOWN this node holds no replica of the key")
            elif job.is_walk():
                LocalScan(self.coordinator.env, self.node, job, (<object>commission).answer,
                     commission.is_wanted).begin()
            else:
                commission.run_here(job.stored, commission.is_wanted)
        except (StoreError, CommandError) as error:
            commission.answer(None, error.text)
        except ValueError as error:
            commission.answer(
                None, f"ERR internal error: the coordinator of this key was sent {error}; nothing was done")
        except Exception:
            log.exception("a command from another node failed")
            commission.answer(None, "ERR internal error, see the coordinator's log")

    # -- transactions -------------------------------------------------------------------------

    def start_transaction(self, client):
        transaction = client.transaction
        if transaction is None or transaction.broken:
            return LOCAL
        cdef Job job = self.job_of(client, None, None)
        job.queued, job.watched, job.is_transaction = list(transaction.queued), dict(client.watched), True
        try:
            job.stored, db, named = job.named(self.node.keyspaces)
        except ValueError:
            end(client)
            raise CommandError(KEY_TOO_LONG) from None
        foreign = [row.name for (row, _), own in zip(job.queued, named, strict=True)
                   if row.name in SWEEPING or (job.stored and not own and not may_go_without_keys(row))]
        if foreign:
            end(client)
            raise CommandError(f"EXECABORT '{foreign[0]}' is not possible inside a transaction on a cluster: "
                               "it runs at the coordinator of its keys")
        if not job.stored:
            return LOCAL
        if transaction.writes:
            note_writes(client.pipeline, job.stored, job.levels.write)
        if client.restricted:
            check_transaction(client)
        if not are_together(job.stored):
            end(client)
            raise self.cross_slot(client)
        if client.pipeline.moved is not None and is_on_the_map(job.stored):
            client.pipeline.moved(job.stored[0])
        others = any([touches_others(row, args, job.stored) for row, args in job.queued])
        if not ((others and is_whole(client.keyspace.database)) or job.watched or job.is_serial()
                or db != client.db or len(job.queued) > BATCH_COMMANDS_MAX):
            if not gather(client.pipeline, job, self.run, others, silent(client)):
                return WAIT
            end(client)
            return STARTED
        ticket = client.pipeline.draw_alone(silent(client)) if others else client.pipeline.draw(
            job.stored, silent(client))
        if ticket is None:
            return WAIT
        end(client)
        client.select(db)
        self.run(job, ticket.resolve)
        return STARTED

    # -- several slots ------------------------------------------------------------------------

    def start_scattered(self, client, job, stored):
        name = job.row.name
        if name not in SUMMED and name not in ("mget", "mset"):
            raise self.cross_slot(client)
        if name == "mset":
            job.check_pairs()
        ticket = client.pipeline.draw(stored, silent(client))
        if ticket is None:
            return WAIT
        parts = job.by_slot()
        gathered = gather_parts(job, parts, self.node.config.get("max-reply-bytes"), ticket.resolve)
        for number, part in enumerate(parts):
            self.run(part, gathered.slot(number))
        return STARTED

    def start_migration(self, client, job, stored):
        emigration = ClusterMigration(self, job)
        if are_together(stored):
            self.check_map(client, job.row, stored)
        ticket = client.pipeline.draw_alone(silent(client))
        if ticket is None:
            return WAIT
        emigration.go_on(ticket.resolve)
        return STARTED

    def start_scan(self, client, row, args, start):
        ticket = client.pipeline.draw_alone(silent(client))
        if ticket is None:
            return WAIT
        start(client, row, args, ticket.resolve)
        return STARTED

    def cross_slot(self, client):
        """The error, in Redis's words. A client that may not know of slots is also told what to do."""
        self.advise("a client was answered CROSSSLOT")
        whole = self.whole_databases()
        if not whole or client.db in whole or self.scans.is_cluster_client(client):
            return CommandError(CROSS_SLOT)
        return CommandError(f"{CROSS_SLOT}: database {client.db} is spread over the nodes. Give the keys one "
                            f"{{tag}}, or use a database that keeps them together, such as "
                            f"redis://HOST:PORT/{whole[0]} (directive cluster-whole-databases)")

    def whole_databases(self):
        return whole_in([keyspace.database for keyspace in self.node.keyspaces])

    def advise(self, what):
        if what not in self.advised:
            self.advised.add(what)
            log.warning("%s: the keys of its database are spread over the nodes. Applications made for a "
                        "single Redis find all keys together in the databases '%s' "
                        "(cluster-whole-databases): redis://HOST:PORT/1", what, shown(self.whole_databases()))

    # -- whole databases ----------------------------------------------------------------------

    def start_walk(self, client, Job job, stored):
        roster = self.coordinator.roster

        def preferred():
            return roster.preferred(roster.plan_for(stored[0]), job.levels.write)

        def ask(member, then):
            if member == self.coordinator.roster.me:
                LocalScan(self.coordinator.env, self.node, job, then,
                          lambda: not client.pipeline.closed).begin()
            elif not self.coordinator.execute(
                    member, stored[0], job.encoded(), job.levels.write, SCAN_MS_MAX, job.flags(),
                    ReplySink(then)):
                self.coordinator.set_alive(member, False)
                then(None, MOVED_ON)

        if preferred() == self.coordinator.roster.me:
            return LOCAL
        ticket = client.pipeline.draw_alone(silent(client))
        if ticket is None:
            return WAIT
        RemoteScan(preferred, ask, ticket.resolve).start()
        return STARTED

    def start_sweep(self, client, row, args):
        if len(args) > 2 or (len(args) == 2 and args[1].upper() not in (b"ASYNC", b"SYNC")):
            return LOCAL           # its handler has the words for it
        ticket = client.pipeline.draw_alone(silent(client))
        if ticket is None:
            return WAIT
        keyspaces = [client.keyspace] if row.name == "flushdb" else self.node.keyspaces
        gathered = ScatterGather(len(keyspaces), lambda replies, error: ticket.resolve(
            None if error is not None else encoded_reply(OK, False), error))
        for number, keyspace in enumerate(keyspaces):
            then = gathered.slot(number)
            try:
                self.coordinator.sweep(keyspace.database, ReplySink(then),
                                       client.pipeline.write_timeout_ms)
            except StoreError as error:
                then(None, error.text)
        return STARTED


cdef bint is_answered_here(client, Pipeline line, Command row, list args) except -1:
    """Whether it only reads, and this node has all that was acknowledged of its keys. Keys that may
    change together are read where their transactions run."""
    if reads_one_key(row):
        return line.is_here(client.keyspace, args[1], client.readonly)
    if row.is_write or row.name not in KEY_BY_KEY:
        return False
    keyspace, level = client.keyspace, client.readonly
    if len(args) > 2 and (is_whole(keyspace.database) or len(set(map(slot_of, args[1:]))) < len(args) - 1):
        return False
    for key in args[1:]:
        if not line.is_here(keyspace, key, level):
            return False
    return True


cdef bint reads_one_key(Command row):
    """And does nothing else, nor asks what other replicas have (KV.VERSIONS)."""
    return names_one_key(row) and row.demand is None and not (
        row.is_write or row.is_generator or row.blocks or row.at_coordinator or row.name.startswith("kv."))


cdef int note_writes(Pipeline line, list stored, int level) except -1:
    for key in stored:
        line.note_write(key, level)
    return 0


def note_watched(Job job, then, reply, error):
    """Keep the dots that a WATCH has found, and tell its client."""
    if error is None and reply.startswith(b"*"):
        seen = {(job.db, key): dot_of(element.split()[1:])
                for key, element in zip(job.args[1:], elements_of(reply))}
        job.home.watched, reply = seen | job.home.watched, encoded_reply(OK, False)
    then(reply, error)


def check_transaction(client):
    """Before it goes to a coordinator, which knows none of this node's users: all of it may be run, or none
    is."""
    try:
        for row, args in client.transaction.queued:
            check_again(client, row, args)
    except CommandError as error:
        end(client)
        raise CommandError(f"EXECABORT Transaction discarded because of: {error.text}") from None


cdef bint silent(client) except -1:
    """Whether CLIENT REPLY swallows the reply."""
    return client.reply_mode != "on"
