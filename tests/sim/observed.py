"""What the checkers need and replies do not tell: the dots that a write got, the versions that a read met.

Nothing here decides anything. It looks at two places below the router:

    handlers   before and after each run of a command, or of a plain write in the log, at the states of its
               key (Witness)
    requests   at the request of a plain GET, or of a write that may be stamped again (ObservedNode)
"""

from contextlib import contextmanager
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

from cluster.bus.wire import QUIET, SUPERSEDED, split_frame
from cluster.placement.keys import DATABASE_AT, RECEIPTS
from cluster.quorum.failure import as_failure
from cluster.requests.reads import Read
from cluster.requests.write import StampOwner, Write
from cluster.storage.keyspace import Keyspace
from cluster.versions.state import State, from_record, winner
from resp_kv.routing.execute.plain_writes import PlainWriteJob, PlainWriteLog
from resp_kv.routing.held_reads import read_as_job
from resp_kv.routing.pipeline import pipeline
from tests.sim.canaries import STATUS_AT
from tests.sim.checkers import check_alive
from tests.sim.clock import EPOCH_MS
from tests.sim.elements import observed as elements
from tests.sim.history import NO, OK, OPEN
from tests.sim.requests import is_plain_get
from tests.sim.serving import ServingNode, command_table
from tests.sim.stamps import Restamp
from tests.sim.stored import record_of, state_of

OPERATIONS_MAX = 4096
COMMIT_US = 5_000_000              # for so long an entry is looked for at the replicas
EVERYONE = -1                      # the partition of a sweep
WATCHED = (b"kv.get", b"kv.set", b"kv.del", b"set", b"getset", b"del", b"incr", b"pexpireat", b"persist",
           b"hset", b"hincrby", b"hdel", *elements.WATCHED)


class ObservedNode(ServingNode):
    """`expected`: operations whose request may be made in this turn. `writing`: operation -> its request."""

    __slots__ = ("expected", "writing", "reading")

    def build(self):
        super().build()
        self.expected, self.writing, self.reading = [], {}, {}

    def keyspaces(self, shared):
        return [Keyspace(shared, 0)] * OPERATIONS_MAX

    def stop(self):
        super().stop()
        self.writing = self.reading = None

    def request_arrives(self, call):
        operation = call.operation
        if self.front.is_holding_clients:      # a read can be observed only if it runs as it arrives
            self.call_later(1, lambda: self.request_arrives(call))
            return
        self.world.trace.note(f"node {self.number}", "client:", operation)
        if not self.members:
            self.replies.append((operation, (NO, "CLUSTERDOWN the cluster is not formed yet", None)))
            return
        plan = self.coordinator.roster.plan_for(operation.key.stored)
        operation.at_former_replica = plan.is_read_here and (
            self.number not in self.world.epochs.newest.assignments[plan.partition].written)
        if is_plain_get(operation):
            self.watch_get(call)
        elif operation.kind == "GET" and operation.key.mode != "bag" and (
                not operation.key.options.elements_max):
            self.watch_versions(call)
        else:
            super().request_arrives(call)
            self.expect(operation)

    def watch_get(self, call):
        """It is answered from this replica, or by a quorum. If it is left to another node, only its reply
        tells. Questions of earlier clients may leave for that node now; their request has no key."""
        operation, made = call.operation, self.requests_made_by(call)
        if made:
            self.reading[operation] = made[0]
        elif not call.is_read_as_job:
            operation.seen = self.replica.known(operation.key.stored)
            self.reading[operation] = None

    def watch_versions(self, call):
        """A KV.GET is answered from a request as a GET is, unless the Witness sees its handler run."""
        if made := self.requests_made_by(call):
            call.operation.seen, self.reading[call.operation] = None, made[0]
        elif call.operation.seen is None and not call.is_read_as_job:
            call.operation.seen = state_of(record_of(self.store, call.operation.key.stored))

    def requests_made_by(self, call):
        requests = self.coordinator.requests
        last = max(requests.pending, default=0)
        super().request_arrives(call)
        return [request for number, request in requests.pending.items()
                if number > last and request.key and isinstance(request, Read)]

    def expect(self, operation):
        if operation.kind in ("SET", "FLUSH"):
            self.expected.append(operation)
            self.find_requests()

    def find_requests(self):
        """A DEL whose run has led to no write is expected again after its next run."""
        expected, self.expected = self.expected, []
        claimed = list(self.writing.values())
        requests = [one for one in self.coordinator.requests.pending.values()
                    if not is_stamped_elsewhere(one) and one not in claimed]
        for operation in expected:
            request = next((one for one in reversed(requests) if is_request_of(operation, one)), None)
            if request is not None:
                self.writing[operation] = request
                self.note_deadline(operation)
            elif operation.kind != "DEL" and self.has_client_of(operation):
                self.expected.append(operation)

    def has_client_of(self, operation):
        return any(call.operation is operation for call in self.sockets)

    def note_deadline(self, operation):
        """A time to live counts by the clock of the client's node, in the turn that makes the first request.
        A write keeps that deadline when it comes back from the log."""
        if operation.life_ms and not operation.dots:
            operation.deadline_ms = self.clock.now_ms + operation.life_ms - EPOCH_MS

    def note_turn(self):
        if self.world.uncommitted:
            self.note_commits()
        if self.expected:
            self.find_requests()
        if self.writing or self.coordinator.requests.pending:
            self.note_stamps()
        if self.sockets:
            self.note_replies()

    def note_stamps(self):
        for operation, request in list(self.writing.items()):
            self.note_stamp(operation, request)
            if request.result:
                del self.writing[operation]
        for request in self.coordinator.requests.pending.values():
            if isinstance(request, Write) and request.rounds and request.value and (
                    request not in self.writing.values()):
                self.note_unexpected(request)

    def note_replies(self):
        for call, connection in list(self.sockets.items()):
            output = connection.take_output()
            assert not connection.closing
            if output and (outcome := call.take(output)):
                self.note_read(call.operation)
                self.replies.append((call.operation, outcome))
                self.close(call)
            elif call.operation in self.reading and self.reading[call.operation] is None:
                call.operation.seen = None
                del self.reading[call.operation]

    def note_unexpected(self, request):
        """Note the dot of a SET that is not in `writing`, such as that of another node's client."""
        for operation in self.world.operations:
            if operation.kind == "SET" and is_request_of(operation, request):
                if self.has_client_of(operation):
                    self.note_deadline(operation)
                self.note_stamp(operation, request)

    def note_stamp(self, operation, request):
        if operation.dots and request.hlc < operation.dot[0]:      # the leader has stamped it since
            return
        if operation.kind == "SET" and operation.dots and request.hlc != operation.dot[0]:
            operation.stamps.restamps.append(Restamp((request.hlc, request.actor), self.loop.now_us))
        if operation.kind == "SET" and request.rounds == 0:
            is_pair = request.plan.mine >= 0 and request.plan.count == 3 and operation.level == "QUORUM"
            operation.stamps.is_hedged_or_paired |= request.was_hedged or (request.target >= 0 and is_pair)
        is_bundle = isinstance(request, Write) and request.changes
        operation.stamped(request.hlc, request.changes[0].actor if is_bundle else request.actor)

    def frame_arrives(self, member, link, frame):
        if self.reading:
            self.note_ended_reads()
        if frame[8] in b"FW":
            self.note_write_frame(frame)
        elif frame[8:9] == b"A" and frame[STATUS_AT] == SUPERSEDED:
            self.note_superseded(split_frame(frame)[2])
        super().frame_arrives(member, link, frame)

    def note_write_frame(self, frame):
        """A SET arrives at its coordinator or a replica."""
        header = split_frame(frame)[2]
        stamps = self.world.stamps_of((header["hlc"], header["actor"]))
        if stamps is not None and not header["flags"] & QUIET:
            stamps.arrivals[self.number, frame] += 1

    def note_superseded(self, header):
        request = self.coordinator.requests.pending.get(header["request"])
        if isinstance(request, Write) and (stamps := self.world.stamps_of((header["hlc"], request.actor))):
            stamps.was_superseded = True

    def note_commits(self):
        """Note which of the stamps that runs in the log have given this replica has stored."""
        for key, restamp in list(self.world.uncommitted):
            state = state_of(record_of(self.store, key.stored))
            restamp.is_stored = restamp.dot in [(one.hlc, one.actor) for one in state.siblings]
            if restamp.is_stored or self.loop.now_us > restamp.at_us + COMMIT_US:
                self.world.uncommitted.remove((key, restamp))

    def loaded(self):
        self.note_ended_reads()
        super().loaded()

    def note_ended_reads(self):
        """Answers that come after the end of a read still change its request, also those of its own disk."""
        for operation, request in self.reading.items():
            note_seen(operation, request)

    def note_read(self, operation):
        note_seen(operation, self.reading.pop(operation, None))
        operation.answered_ms = self.clock.now_ms

    def write_sockets(self):
        """Replies leave with the node's answers, after the sync if they have to wait for it."""


def note_seen(operation, request):
    if request is not None and request.succeeded and not request.is_unsettled and operation.seen is None:
        operation.seen = State() if not request.found else from_record(
            request.hlc, request.actor, request.expiry_word, request.annotation, request.tombstone,
            request.value)


def is_stamped_elsewhere(request):
    return isinstance(request, Write) and request.owner in (StampOwner.SENDERS_STAMP,
                                                            StampOwner.DELEGATED_STAMP)


def is_request_of(operation, request):
    if operation.kind == "FLUSH":
        return request.plan.partition == EVERYONE
    if not isinstance(request, Write):
        return False
    if operation.kind == "SET":
        return request.changes is None and request.value == operation.value and request.key == (
            operation.key.stored)
    if any(change.key[DATABASE_AT] == RECEIPTS for change in request.changes or ()):
        return False                   # it applies an entry of the log, which is never stamped again
    first = request.changes[0] if request.changes else None
    return first is not None and first.tombstone and first.key == operation.key.stored and (
        first.actor == operation.dot[1] and first.hlc >= operation.dot[0])


class WithKeyspace:
    """A handler's client with a canary's keyspace."""

    def __init__(self, client, keyspace):
        self.client, self.keyspace = client, keyspace

    def __getattr__(self, name):
        return getattr(self.client, name)


class Witness:
    """A handler may be run several times for one command; only the last run can take effect."""

    def __init__(self, world):
        self.world = world

    @contextmanager
    def watching(self):
        table, _ = command_table()
        rows = [table[name] for name in WATCHED] + [table[b"xgroup"].subcommands[b"create"]]
        handlers = [row.handler for row in rows]
        for row in rows:
            row.handler = partial(self.run, row, row.handler)
        run_for, accepts, write = PlainWriteJob.run_for, PlainWriteLog.accepts, PlainWriteLog.write
        try:
            with (patch.object(PlainWriteJob, "run_for", lambda *words: self.write_anew(run_for, *words)),
                  patch.object(PlainWriteLog, "accepts", lambda *words: self.ask_log(accepts, *words)),
                  patch.object(PlainWriteLog, "write", lambda *words: self.enter_log(write, *words)),
                  patch.object(pipeline, "read_as_job", self.read_as_job)):
                yield
        finally:
            for row, handler in zip(rows, handlers):
                row.handler = handler

    def run(self, row, handler, client, args):
        operation, keyspace = self.world.operations[client.db], client.keyspace
        if operation.kind != "GET" and (other := self.world.canary.keyspace(keyspace)) is not keyspace:
            client = WithKeyspace(client, other)
        call = partial(self.world.canary.handler(row, handler), client, args)
        if operation.key.options.elements_max:
            return elements.observe(operation, self.world.running, client, call)
        if operation.kind == "GET":
            operation.seen = keyspace.state(args[1])
            return call()
        if operation.key.mode == "bag":
            return self.change_hash(operation, keyspace.view, call)
        return self.write_string(operation, keyspace.view, call)

    def read_as_job(self, router, *arguments):
        """The job of a read that is repeated gets the database that its client has selected."""
        def run(job, then):
            job.db = call.number
            router.run(job, then)

        pending, sockets = arguments[-1].__self__, self.world.running.sockets
        call = next(call for call in sockets if sockets[call].pipeline is pending.pipeline)
        call.is_read_as_job = True
        read_as_job(SimpleNamespace(node=router.node, run=run), *arguments)

    def ask_log(self, accepts, log, request):
        is_accepted = accepts(log, request)
        if stamps := self.world.stamps_of((request.hlc, request.actor)):
            stamps.had_no_leader |= not is_accepted
        return is_accepted

    def enter_log(self, write, log, request, yields_above, is_in_doubt, then):
        def ended(error):
            stamps.had_no_leader |= error is not None and as_failure(error).definite
            then(error)

        if self.world.stamps_of((request.hlc, request.actor)) is None:
            self.world.running.note_unexpected(request)    # made in this turn, and pending no more
        stamps = self.world.stamps_of((request.hlc, request.actor))
        write(log, request, yields_above, is_in_doubt, ended if stamps else then)

    def write_anew(self, run_for, job, context, view):
        """Note the dot that the log gives to a plain write."""
        reply, first = run_for(job, context, view), (job.write.hlc, job.write.actor)
        operation = next((one for one in self.world.operations if first in one.dots), None)
        if operation is not None and not view.reads.unread:
            written = view.overlay.written_state(job.stored[0])
            dot = None if written is None else (winner(written).hlc, winner(written).actor)
            operation.stamped(*(dot or first))
            key, now_us = operation.key, self.world.loop.now_us
            if operation.kind == "SET" and (restamp := operation.stamps.run_in_log(
                    dot, now_us, operation.result == OPEN)):
                self.world.uncommitted.append((key, restamp))
        return reply

    def change_hash(self, operation, view, call):
        before = view.state(operation.key.stored).head
        reply = call()
        after = view.state(operation.key.stored).head
        if after is not None and after.spread > (before.spread if before is not None else 0):
            operation.key.grown_us.append(self.world.loop.now_us)
        return reply

    def write_string(self, operation, view, call):
        node, key = self.world.running, operation.key
        if operation.result == OK:         # a deposed leader runs it once more, and cannot commit that
            return call()
        if node.expected:
            node.find_requests()
        operation.take_back()
        seen = view.state(key.stored) if operation.kind == "INCR" or operation.annotates else None
        reply = call()
        if key.stored not in view.overlay.written:
            return reply
        first = winner(view.overlay.written_state(key.stored))
        if operation.annotates:
            self.note_annotation(operation, seen, first, view.clock.last)
            return reply
        if seen is not None:
            operation.past = key.past_of(key.siblings_of(seen))
        operation.stamped(first.hlc, first.actor)
        if operation.kind == "DEL":
            node.expected.append(operation)
        return reply

    def note_annotation(self, operation, seen, first, hlc):
        """Note the dot that was annotated, or that of the delete which a deadline in the past is."""
        key, loop = operation.key, self.world.loop
        loop.call_later(0, check_alive, operation, winner(seen), loop.now_us)      # outside of the router
        if first.tombstone:
            operation.tombstone, operation.deadline_ms = True, 0
            operation.past = key.past_of(key.siblings_of(seen))
            key.writes.append(operation)
            operation.stamped(first.hlc, first.actor)
        elif (first.hlc, first.actor) in [(sibling.hlc, sibling.actor) for sibling in seen.siblings]:
            key.annotate((first.hlc, first.actor), operation, hlc)
