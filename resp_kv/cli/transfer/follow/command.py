"""`resp-kv import --follow`: takes the lease at the target, follows, and ends with the switch.

    no record      the followed databases must be empty, unless the flags allow to replace them (replacing.py)
    a record       goes on from its checkpoint, once the lease of the last import has run out
    the switch     releases the held deadlines, tells the user, and then deletes the import's own keys

docs/decisions/0053-copying-data.md has the design.
"""

import sys
from contextlib import closing, suppress
from dataclasses import replace

from redis import RedisError

from resp_kv.cli.failure import Failure, complain
from resp_kv.cli.output import escape, warn
from resp_kv.cli.transfer.follow import rights
from resp_kv.cli.transfer.follow.completing import complete_journal
from resp_kv.cli.transfer.follow.errors import Resync, Unfit
from resp_kv.cli.transfer.follow.follower import Follower
from resp_kv.cli.transfer.follow.replacing import Options, Replacement
from resp_kv.cli.transfer.follow.requests import Requests
from resp_kv.cli.transfer.follow.scope import Scope, home_database
from resp_kv.cli.transfer.follow.source.shards import Source
from resp_kv.cli.transfer.follow.status import Reporter, Status
from resp_kv.cli.transfer.follow.switching.ending import Ending
from resp_kv.cli.transfer.follow.switching.takeover import Takeover
from resp_kv.cli.transfer.follow.target.databases import Databases
from resp_kv.cli.transfer.follow.target.keys import CLAIM, JOURNAL
from resp_kv.cli.transfer.follow.target.lease import Lease, Phase, Record, State
from resp_kv.cli.transfer.follow.target.nodes import Nodes
from resp_kv.cli.transfer.interrupts import Interrupted
from resp_kv.cli.transfer.servers import Server, source_server
from resp_kv.cli.transfer.urls import database_in
from resp_kv.import_record import HELD_DEADLINES

THREAD_TURN_S = 0.001            # with Python's 5 ms, the receiving threads would get too few turns
ENDING = (Phase.SWITCHING, Phase.SWITCHED)
NOT_READY = f"The target is not ready for applications: {HELD_DEADLINES}"
HOW_TO_GO_ON = ("Run the same command again to go on, with --switch to catch up and switch, or with --detach "
                "to end the import and release them")


def follow(url: str, target_url: str, database: int | None, as_json: bool, options: Options, *,
           detach: bool) -> None:
    """The command. It returns after the switch, and raises Failure if it stops before."""
    sys.setswitchinterval(THREAD_TURN_S)
    job = None
    try:
        job = Job(Server(target_url), url, database, options, as_json)
        with job.requests.listening():
            job.run(detach=detach)
    except Interrupted as interrupt:
        complain(f"{interrupt}{advice(job, HOW_TO_GO_ON)}", as_json)
        sys.exit(interrupt.exit_code)
    except Failure as failure:
        raise Failure(f"{failure}{advice(job, 'Resume the import, or end it with --detach')}") from None
    except (RedisError, OSError, Resync) as error:
        raise Failure(f"stopped: {escape(error).rstrip('.')}{advice(job, HOW_TO_GO_ON)}") from None


def advice(job: "Job | None", next_step: str) -> str:
    """Return what to append to an error if this process leaves an unfinished import behind."""
    if job is None or not job.lease.is_held:
        return ""
    if job.lease.state.phase == Phase.SWITCHED:
        return ". The target still has the import's own keys. Run the same command again to delete them"
    return f". {NOT_READY}. {next_step}"


class Job:
    def __init__(self, server: Server, url: str, database: int | None, options: Options,
                 as_json: bool) -> None:
        self.url, self.database, self.options = url, database, options
        self.requests, self.reporter = Requests(), Reporter(as_json)
        self.nodes = Nodes(server, self.wait_for_target)
        home = home_database(database_in(url) if database is None else database, server)
        self.target = Databases(self.nodes, home)
        self.lease, self.name = self.target.lease, server.name
        self.ending = Ending(self.target, self.reporter)

    def wait_for_target(self) -> None:
        self.requests.check_stop()
        self.reporter.update(Status("waiting", note=self.nodes.trouble))

    def run(self, *, detach: bool) -> None:
        if not detach:
            self.nodes.may_publish = rights.check_target(self.nodes)
        self.nodes.server.check_databases([self.target.home])
        record = self.lease.read()
        try:
            if detach:
                self.detach(record)
            elif record is not None and record.state.phase in ENDING and not self.options.start_over:
                if self.takeover(record).wait_or_switch():
                    self.complete(record)
            else:
                self.follow(record)
        except (Failure, Interrupted, RedisError, OSError, Resync) as error:
            self.leave(has_failed=isinstance(error, Unfit))
            raise

    def follow(self, record: Record | None) -> None:
        source = Source(source_server(self.url, self.database))
        rights.check_source(source)
        scope = Scope.of(source.server, self.nodes.server, record.state if record else None)
        fresh = State(source.server.name, source.layout, source.shard_count, scope.pairs())
        replacement = Replacement(source, self.target, self.options, record.state if record else None)
        if record is None:
            self.claim(fresh, replacement)
        elif not self.take_over(record, source, fresh):
            return
        elif self.lease.state.phase in ENDING and not self.options.start_over:
            self.complete(record)
            return
        else:
            if not self.options.start_over:
                complete_journal(self.target, self.requests.check_stop)
            self.adapt(fresh, replacement)
        follower = Follower(source, scope, self.target, replacement, self.requests, self.reporter)
        with closing(follower):
            follower.run()
            self.ending.switch(follower.find_late_write, follower.keys, follower.writes())

    def detach(self, record: Record | None) -> None:
        if record is not None:
            self.takeover(record).wait()
        elif not self.adopt_claim():
            raise Failure(f"no import follows into database {self.target.home} of {self.name}")
        self.target.deadlines.is_guarding = False
        try:
            complete_journal(self.target, self.requests.check_stop)
        except Unfit as error:
            raise Unfit(f"not detached, since the target may have half of a transaction, and {error}. To "
                        f"accept that half, delete the key {JOURNAL.decode()}") from None
        self.target.load_indexes()
        if count := len(self.target.doubts):
            warn(f"{count} keys may differ from the source's, since their commands cannot be replayed "
                 "exactly and their results were not copied yet")
        self.ending.detach(has_failed=record is not None and record.has_failed)

    def complete(self, record: Record) -> None:
        """Finish a switch or a --detach whose process has died."""
        self.target.deadlines.load(self.target.numbers)
        if self.lease.state.detached:
            self.ending.detach(has_failed=record.has_failed)
            raise Failure("not switched: the import was being ended with --detach, which is now complete")
        late = self.find_write_since_switch()
        if late and self.lease.state.phase == Phase.SWITCHING:
            raise Failure(f"not switched: an earlier switch was interrupted, and {late}. It cannot be "
                          "resumed. Add --start-over to copy the source again")
        self.ending.switch(lambda: late)

    def find_write_since_switch(self) -> str:
        try:
            source = Source(source_server(self.url, self.database))
        except Failure as failure:
            warn(f"cannot tell whether applications have written to the source since the switch: {failure}")
            return ""
        if source.layout != self.lease.state.layout:
            return "the source's slots have moved since"
        scope = Scope.of(source.server, self.nodes.server, self.lease.state)
        replacement = Replacement(source, self.target, self.options, self.lease.state)
        with closing(Follower(source, scope, self.target, replacement, self.requests, self.reporter)) as idle:
            idle.connect()
            return idle.find_late_write()

    # -- the lease ------------------------------------------------------------------------------

    def claim(self, state: State, replacement: Replacement) -> None:
        numbers = [number for _, number in state.databases]
        for number in sorted({0, *numbers} - {self.target.home}):
            other = Lease(self.nodes, number).read()
            if other is not None and any(each in numbers for _, each in other.state.databases):
                raise Failure(f"another import follows into database {number} of {self.name}: "
                              f"{escape(other.owner)}. End it with --switch or --detach first")
        state.is_untouched = not self.has_claim(numbers)
        if state.is_untouched:
            replacement.check_first(numbers)
        if not self.options.delete:
            state.kept_libraries = self.target.library_names()
        if not self.lease.create(state):
            raise Failure(f"another import has just begun to follow into {self.name}")

    def has_claim(self, numbers: list[int]) -> bool:
        return any(self.nodes.call(number, "EXISTS", CLAIM) for number in numbers)

    def adopt_claim(self) -> bool:
        """Only an import of all databases leaves a claim. Returns whether its record is written again."""
        numbers = self.nodes.server.databases()
        return self.has_claim(numbers) and self.lease.create(State("", "", 1, [[n, n] for n in numbers]))

    def takeover(self, record: Record) -> Takeover:
        return Takeover(self.lease, record, self.requests, self.reporter)

    def take_over(self, record: Record, source: Source, fresh: State) -> bool:
        """Returns False if a running import has switched instead. Only one of the same source is asked to."""
        state = record.state
        is_same = state.source == fresh.source or any(
            replid in source.replids() for replid, _, _ in state.positions[:1])
        if self.options.switch and is_same and state.databases == fresh.databases:
            return self.takeover(record).wait_or_switch()
        self.takeover(record).wait()
        return True

    def adapt(self, fresh: State, replacement: Replacement) -> None:
        """Begin anew if the checkpoint does not fit what is to be followed now."""
        state, options = self.lease.state, self.options
        is_wider = all(pair in fresh.databases for pair in state.databases)
        if state.databases != fresh.databases and not (options.delete and is_wider):
            raise Failure(f"an earlier import has followed other databases into {self.name}. Give the same "
                          "databases again, or end that one with --detach")
        if added := [pair[1] for pair in fresh.databases if pair not in state.databases]:
            replacement.check_first(added)
        if options.start_over:
            replacement.check_named(self.target.numbers, has_markers=not state.is_untouched)
        if options.delete:
            state.kept_libraries = []
        if options.start_over:
            self.lease.state = replace(fresh, is_untouched=state.is_untouched)
        elif state.phase == Phase.LOADING or state.layout != fresh.layout or added:
            replacement.check_source()
            self.lease.state = replace(fresh, positions=state.positions, is_untouched=state.is_untouched,
                                       kept_libraries=state.kept_libraries)
        elif replacement.is_allowed:
            state.source = fresh.source

    def leave(self, *, has_failed: bool) -> None:
        """Tell `status` that the import has stopped. One that has written nothing leaves no record."""
        if not self.lease.is_held:
            return
        self.requests.give_up()
        with suppress(RedisError, Failure, Resync, Interrupted):
            if self.lease.state.is_untouched:
                self.lease.renew()
                self.target.remove_record()
            else:
                self.lease.set_field("failed" if has_failed else "stopped", self.lease.owner)
