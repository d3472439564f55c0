"""A transaction whose commands cannot all run in one place.

    place         commands                                                  when
    LEADER        those with keys, and those that scan, flush or run a      first, as one Job, which also
                  script in the whole database of these keys                checks the watched keys
    CLIENT_NODE   those about the client or its node: CLIENT, CONFIG, ...   afterwards, in their order, and
    ELSEWHERE     scans and flushes of other databases,                     only if that Job has run
                  and a plain client's scans of a spread database
    AHEAD         such a scan before writes (scan/in_transactions.py)       just before that Job

No node runs an administrative command for another one (execute/executor.pyx). So the leader's commands do not
see what those of the client's node change, with these exceptions:

  - An EVALSHA is sent as an EVAL if the transaction has loaded its script, and fails if it has flushed it.
  - FUNCTION commands before an FCALL_RO also travel with the Job, where they change only a draft of the
    libraries (commands/scripts/drafts.py).
  - If no key is watched, the commands in OBSERVED run before the Job where they stand before all of its own.

The transaction is the generator of its EXEC, so the commands of the client's node run in the client's turn.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from enum import Enum
from functools import partial
from typing import Any

from cluster.placement.databases import is_whole
from cluster.placement.keys import DATABASE_AT, unit_of
from cluster.quorum.failure import as_failure
from resp_kv.commands.connections.transactions import end, in_databases, run_one
from resp_kv.commands.library_quorum import CHANGING_FUNCTIONS, check_transaction
from resp_kv.commands.other_nodes import (
    catch_up_users,
    changes_shared_users,
    concerns_others,
    confirm_transaction,
)
from resp_kv.commands.portions import UNTIL_WOKEN
from resp_kv.commands.reply_limit import SHORT_REPLY_BYTES, ReplyBudget, ReplyTooLarge
from resp_kv.commands.routes import Route
from resp_kv.commands.scripts.drafts import DraftScripts
from resp_kv.commands.scripts.scripts import NO_SCRIPT, scripts_of
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of, encoded_reply
from resp_kv.resp.values import NO_REPLY, Encoded
from resp_kv.routing.across.admission import (
    OF_TWO_DATABASES,
    check_commands,
    check_keys,
    check_size,
)
from resp_kv.routing.across.division import Divided
from resp_kv.routing.execute.command_keys import may_go_without_keys
from resp_kv.routing.execute.job import Job
from resp_kv.routing.flush import Then, flush_databases, has_valid_options, key_of_database
from resp_kv.routing.pipeline.failures import count_in_transaction
from resp_kv.routing.route import is_flush_logged
from resp_kv.routing.scan.in_transactions import Moment, moments_of_scans

# Their effect shows in later commands with keys, or their reply would show the effect of those.
OBSERVED = frozenset(("client|caching", "client|tracking", "config|resetstat", "config|set", "hello", "info",
                      "script|exists", "slowlog|reset"))
NEEDS_CONNECTION = frozenset(("connection", "pubsub"))     # groups of commands
FLUSH_NOT_LOGGED = ("EXECABORT '%s' is not possible inside a transaction with keys of a database that it "
                    "deletes, unless that database is whole and the write level is QUORUM or above")

Outcome = tuple[bytes | None, Any]     # an encoded reply, or a Failure


class Place(Enum):
    LEADER = "leader"
    CLIENT_NODE = "client's node"
    ELSEWHERE = "elsewhere"
    AHEAD = "elsewhere, before the Job"
    NOWHERE = "nowhere"                # an EVALSHA whose script the transaction has flushed


PLACES_OF_SCANS = {Moment.BEFORE: Place.AHEAD, Moment.WITH: Place.LEADER, Moment.BETWEEN: Place.LEADER,
                   Moment.AFTER: Place.ELSEWHERE}


@dataclass(slots=True)
class Step:
    """One queued command. `stored` are the stored keys that it names, and `position` is that of its reply
    among those of the Job."""

    db: int
    row: Any
    args: list[bytes]
    stored: list[bytes]
    place: Place = Place.CLIENT_NODE
    position: int | None = None
    is_shown: bool = False             # to MONITOR, by the end of the Job
    reply: Any = None                  # of a command that has run AHEAD


class TransactionPart(Job):
    """Some commands of a transaction. Sending them teaches this node no script, since they may never run."""

    def encoded(self, scripts: Any = None, with_texts: bool = False) -> bytes:
        return super().encoded()


class SplitTransaction:
    """`job` is the whole transaction, and `named` has the stored keys of each of its commands. Raises
    CommandError if it cannot run. `stored` are the stored keys of the commands at the LEADER."""

    def __init__(self, router: Any, client: Any, job: Any, named: list[list[bytes]]) -> None:
        self.router, self.client, self.job = router, client, job
        self.pins = client.transaction.pins
        self.budget = ReplyBudget(client)
        self.steps = [Step(db, row, args, own) for (db, row, args), own
                      in zip(in_databases(client, job.queued), named, strict=True)]
        watched = job.stored[:len(job.watched)]
        keys = watched + [key for step in self.steps if not is_keyless(step) for key in step.stored]
        keys = keys or self.first_whole_database()
        self.spans_slots = len(set(map(unit_of, keys))) > 1
        self.is_recorded = router.recorder.is_needed(job, job.queued, named)
        if self.spans_slots or self.is_recorded:
            check_keys(router, job, keys)
        self.databases = {db for db, keyspace in enumerate(router.node.keyspaces)
                          if any(key[3] == keyspace.database for key in keys)}
        if self.is_recorded:
            self.databases |= {step.db for step in self.steps
                               if step.row.route == Route.SCRIPT and not step.stored}
        self.stored = keys
        for step in self.steps:
            step.place = self.place_of(step)
        if self.spans_slots and not self.is_recorded:
            at_leaders = [step for step in self.steps
                          if step.place is Place.LEADER or step.row.route == Route.SCRIPT]
            check_commands(router, job, [(step.row, step.args) for step in at_leaders],
                           [step.stored for step in at_leaders])
        if self.spans_slots:
            check_size(job, named)
        elif keys and not (self.is_recorded or is_whole(keys[0][DATABASE_AT])):
            self.place_scans()
        self.generator = self.run()

    # -- where each command runs --------------------------------------------------------------

    def place_scans(self) -> None:
        """The transaction has keys of one slot of a spread database."""
        if self.router.scans.gets_share(self.client):
            return
        for step, moment in moments_of_scans(self.steps, unit_of(self.stored[0])):
            if step.place is Place.LEADER:
                step.place = PLACES_OF_SCANS[moment]
                self.is_recorded |= moment is Moment.BETWEEN and self.router.recorder.serves(self.job)

    def first_whole_database(self) -> list[bytes]:
        """Return the key of the first whole database that a transaction without keys uses, if one Job can do
        all that it does there."""
        keys = [key for step in self.steps for key in step.stored][:1]
        flushes = [step for step in self.steps if step.row.route == Route.FLUSH]
        if flushes and not keys and is_whole(self.router.node.keyspaces[flushes[0].db].database):
            keys = [key_of_database(self.router, flushes[0].db)]
        if keys and flushes and self.router.coordinator.roster.has_local_writers(keys[0][DATABASE_AT]):
            return []
        return keys if keys and (not flushes or self.logs_flush(keys[0])) else []

    def logs_flush(self, key: bytes) -> bool:
        return is_flush_logged(self.router.coordinator.roster, key, self.job.levels.write)

    def place_of(self, step: Step) -> Place:
        """Raises CommandError."""
        if step.row.route == Route.FLUSH:
            return self.place_of_flush(step)
        if step.stored and not is_keyless(step):
            return Place.LEADER
        if step.stored and step.row.route == Route.SCRIPT and self.databases - {step.db}:
            raise CommandError(OF_TWO_DATABASES)
        if step.stored or step.row.route == Route.SCAN:
            return Place.LEADER if step.db in self.databases else Place.ELSEWHERE
        if self.is_recorded and step.row.route == Route.SCRIPT:
            return Place.LEADER
        if self.databases and step.row.name != "select" and may_go_without_keys(step.row):
            return Place.LEADER
        return Place.CLIENT_NODE

    def place_of_flush(self, step: Step) -> Place:
        if not has_valid_options(step.args):
            return Place.CLIENT_NODE       # its handler has the words for it
        if not self.databases or (step.row.name == "flushdb" and step.db not in self.databases):
            return Place.ELSEWHERE
        if not (self.stored and self.logs_flush(self.stored[0])):
            raise CommandError(FLUSH_NOT_LOGGED % step.row.name)
        return Place.LEADER

    def count_ahead(self) -> int:
        """Return how many of the first commands run before the Job."""
        count = 0
        for number, step in enumerate(self.steps, 1):
            if self.job.watched or step.place is not Place.CLIENT_NODE:
                break
            if step.row.name in OBSERVED:
                count = number
        return count

    def job_for(self, steps: list[Step]) -> TransactionPart:
        """Return the Job of those steps that the leader runs, and give them their positions."""
        db = first_db = min(self.databases)
        queued: list[list[bytes]] = []
        scripts = DraftScripts(self.router.node)
        last_call = max([at for at, step in enumerate(steps) if step.row.name.startswith("fcall")], default=0)
        for at, step in enumerate(steps):
            words = scripts.follow(step.row, step.args)
            if words is None:
                step.place = Place.NOWHERE
            elif step.row.name in CHANGING_FUNCTIONS and at < last_call:
                queued.append(words)
            elif step.place is Place.LEADER:
                is_flush = step.row.route == Route.FLUSH
                uses_database = step.stored or step.row.route in (Route.SCAN, Route.SCRIPT)
                if uses_database and not is_flush and step.db != db:
                    db = step.db
                    queued.append([b"select", b"%d" % db])
                step.position = len(queued)
                queued.append([b"flushdb"] if is_flush else words)
        return self.new_job(first_db, queued, self.job.watched)

    def new_job(self, db: int, commands: list[list[bytes]], watched: Any) -> TransactionPart:
        job = TransactionPart(None, [], db, self.client.resp, self.client, self.job.levels)
        job.queued = [(row_of(words), words) for words in commands]
        job.watched, job.is_transaction = watched, True
        job.prepare(self.router.node)
        return job

    # -- running ------------------------------------------------------------------------------

    def run(self) -> Generator[int, None, Any]:
        """Run it as the generator of a command does, and return the reply of EXEC."""
        try:
            with self.router.node.observers.tracking.holding(self.client):
                return (yield from self.run_steps())
        finally:
            self.pins = None

    def run_steps(self) -> Generator[int, None, Any]:
        client, ahead = self.client, self.count_ahead()
        end(client)
        yield from check_transaction(client, self.job.queued)
        if changes_shared_users(client.node, self.job.queued):
            yield from catch_up_users(client)
        was_tracked = client.tracked
        replies = [self.run_here(step) for step in self.steps[:ahead]]
        steps, elements = self.steps[ahead:], []
        for step in steps:
            if step.place is Place.AHEAD:
                step.reply = yield from self.run_ahead(step)
        if self.databases and ((job := self.job_for(steps)).stored or self.is_recorded):
            if client.tracked and (ahead or not was_tracked):
                yield from self.track_reads(job, steps)
            self.postpone_monitoring(job, steps)
            reply, error = yield from self.wait(partial(self.start_job, job))
            if reply is None or not reply.startswith(b"*") or reply.startswith(b"*-1"):
                return self.abort(reply, error)
            elements = elements_of(reply)
            count_in_transaction(self.router.node, [row for row, _ in job.commands()], reply)
        for step in steps:
            replies.append((yield from self.finish(step, elements)))
        self.show_exec()
        if client.closed or not concerns_others(client.node, self.job.queued):
            return replies
        return (yield from confirm_transaction(client, self.job.queued, replies))

    def run_ahead(self, step: Step) -> Generator[int, None, Any]:
        """Return the reply of a scan, before the SELECT commands that precede it have run."""
        db = self.client.db
        self.client.select(step.db)
        reply = yield from self.run_elsewhere(step)
        self.client.select(db)
        return reply

    def start_job(self, job: Any, then: Then) -> None:
        if self.is_recorded:
            self.router.recorder.submit(job, then)
        elif self.spans_slots:
            self.router.across.submit(job, Divided(job, job.named(self.router.node.keyspaces)[2]), then)
        else:
            job.may_leave_slot = not is_whole(job.stored[0][DATABASE_AT]) and self.router.recorder.serves(job)
            self.router.run(job, then)

    def track_reads(self, job: Any, steps: list[Step]) -> Generator[int, None, None]:
        """The commands that have run ahead of the Job may have turned on tracking or caching."""
        observers = self.router.node.observers
        yield from observers.registrations.wait(self.client, [(one.db, one.row, one.args) for one in steps])
        if self.client.tracked:
            observers.departures.remember_reads(self.client, job.commands())

    def abort(self, reply: bytes | None, error: Any) -> Any:
        """Return the reply of an EXEC whose Job has not run. The connection decides how to report a Failure:
        it may have to end instead."""
        self.client.select(self.job.db)
        self.show_exec()
        if reply is not None:
            return Encoded(reply)
        if not self.client.closed:
            self.client.pipeline.reserve_exclusive(self.client.reply_mode != "on").resolve(None, error)
        return NO_REPLY

    def finish(self, step: Step, elements: list[bytes]) -> Generator[int, None, Any]:
        """Do what is left to do of a command after the Job, and return its reply."""
        if step.place is Place.CLIENT_NODE or (step.place is Place.LEADER and not elements):
            return self.run_here(step)
        self.count(step)
        if step.place is Place.NOWHERE:
            return CommandError(NO_SCRIPT)
        if step.place is Place.AHEAD:
            return step.reply
        if step.position is not None and step.row.name != "flushall":
            return Encoded(elements[step.position])
        return (yield from self.run_elsewhere(step))

    def run_elsewhere(self, step: Step) -> Generator[int, None, Any]:
        reply, error = yield from self.wait(partial(self.start_elsewhere, step))
        return CommandError(as_failure(error)) if reply is None or error else self.within_budget(reply)

    def run_here(self, step: Step) -> Any:
        client = self.client
        if client.closed and step.row.group in NEEDS_CONNECTION and step.row.name != "select":
            return None
        reply = client.on_the_spot(run_one, client, step.row, step.args)
        if isinstance(reply, CommandError):
            return reply
        return self.within_budget(encoded_reply(reply, client.resp == 3))

    def within_budget(self, text: bytes) -> Any:
        """Return an encoded reply, or an error if the replies of the transaction have become too large."""
        self.budget.left -= len(text)
        if self.budget.left < 0 and len(text) > SHORT_REPLY_BYTES:
            return ReplyTooLarge(self.budget.bytes_max)
        return Encoded(text)

    def postpone_monitoring(self, job: Any, steps: list[Step]) -> None:
        """Have MONITOR show the commands of a Job with scripts together with what those have called."""
        monitors = self.router.node.observers.monitors
        if monitors.clients and any(row.route == Route.SCRIPT for row, _ in job.commands()):
            commands: list[tuple[int, Any, Any]] = [(0, None, None)] * (len(job.commands()) + 1)
            for step in steps:
                if step.position is not None:
                    commands[step.position], step.is_shown = (step.db, step.row, step.args), True
            monitors.unshown[self.client] = commands

    def show_exec(self) -> None:
        node = self.router.node
        node.observers.show(self.client, node.commands[b"exec"], [b"EXEC"])

    def count(self, step: Step) -> None:
        """Account for a command that runs on replicas, at the node of its client."""
        node = self.router.node
        step.row.calls += 1
        node.traffic.commands += 1
        if not step.is_shown:
            node.observers.show(self.client, step.row, step.args)
        if step.row.route == Route.FLUSH:
            self.client.pipeline.note_flush()
        elif step.row.route == Route.SCRIPT:
            scripts_of(node).spelled_out(step.args)        # it learns the text of an EVAL

    def start_elsewhere(self, step: Step, then: Then) -> None:
        client, scans = self.client, self.router.scans
        if step.row.route == Route.FLUSH:
            databases = [step.db] if step.row.name == "flushdb" else range(len(self.router.node.keyspaces))
            flush_databases(self.router, client, [db for db in databases if db not in self.databases], then)
        elif step.stored:
            words = DraftScripts(client.node).follow(step.row, step.args)
            job = self.new_job(step.db, [words or step.args], {})
            self.router.run(job, lambda reply, error: then(
                elements_of(reply)[0] if reply and reply.startswith(b"*") else reply, error))
        elif scans.is_local(client, step.row, step.args):
            reply = client.on_the_spot(run_one, client, step.row, step.args)
            then(encoded_reply(reply, client.resp == 3), None)
        else:
            scans.start(client, step.row, step.args, then)

    def wait(self, start: Callable[[Then], None]) -> Generator[int, None, Outcome]:
        """Call `start(then)`, and pause until `then` has the outcome. The transaction goes on if its client
        leaves meanwhile, since a part of it may have run."""
        outcomes: list[Outcome] = []
        pending = None if self.client.closed else self.client.pipeline.reserve_exclusive(True)

        def then(reply: bytes | None, error: Any) -> None:
            outcomes.append((reply, error))
            if pending is None or self.client.closed:
                self.router.coordinator.env.call_later(0, partial(next, self.generator, None))
            else:
                self.client.inherit_waits()
                pending.resolve(b"")       # wakes the connection

        try:
            start(then)
        except CommandError as error:
            then(None, error.text)
        yield UNTIL_WOKEN
        while not outcomes and pending is not None and pending.error is None:
            yield UNTIL_WOKEN
        return outcomes[0] if outcomes or pending is None else (None, pending.error)


def is_keyless(step: Step) -> bool:
    """Return whether a command has its place in a whole database although it names no key."""
    return step.row.route in (Route.FLUSH, Route.SCAN, Route.SCRIPT) and not step.row.keys_of(step.args)
