"""`resp-kv import --follow`: takes the lease at the target, follows, and ends with the switch.

    no record      the followed databases must be empty, unless --delete allows to replace them
    a record       goes on from its checkpoint, once the lease of the last import has run out
    the switch     releases the held deadlines, tells the user, and then deletes the import's own keys

docs/decisions/0053-following-a-live-redis.md has the design.
"""

import sys
import time
from contextlib import closing, suppress

from redis import RedisError

from resp_kv.cli.failure import Failure, complain
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow.errors import Resync
from resp_kv.cli.transfer.follow.follower import Follower
from resp_kv.cli.transfer.follow.requests import Requests
from resp_kv.cli.transfer.follow.scope import Scope, home_database
from resp_kv.cli.transfer.follow.source.shards import Source
from resp_kv.cli.transfer.follow.status import Reporter, Status
from resp_kv.cli.transfer.follow.target.databases import Databases
from resp_kv.cli.transfer.follow.target.keys import CLAIM, RECORD
from resp_kv.cli.transfer.follow.target.lanes import described
from resp_kv.cli.transfer.follow.target.lease import Lease, Phase, Record, State
from resp_kv.cli.transfer.follow.target.nodes import Nodes
from resp_kv.cli.transfer.interrupts import Interrupted
from resp_kv.cli.transfer.servers import Server, source_server
from resp_kv.cli.transfer.urls import database_in

POLL_S = 0.05
WATCH_S = 1.0                    # for writes to the source after the switch
THREAD_TURN_S = 0.001            # with Python's 5 ms, the receiving threads would get too few turns
ENDING = (Phase.SWITCHING, Phase.SWITCHED)
NOT_SWITCHED = ("The target is not ready for applications. Run the same command again to go on, or with "
                "--switch to catch up and switch")


def follow(url: str, target_url: str, database: int | None, as_json: bool, *, delete: bool, switch: bool,
           detach: bool) -> None:
    """The command. It returns after the switch, and raises Failure if it stops before."""
    sys.setswitchinterval(THREAD_TURN_S)
    job = Job(Server(target_url), database_in(url) if database is None else database, as_json)
    try:
        with job.requests.listening():
            if detach:
                job.detach()
            else:
                job.follow(url, database, delete=delete, switch=switch)
    except Interrupted as interrupt:
        complain(f"{interrupt}. {NOT_SWITCHED}", as_json)
        sys.exit(interrupt.exit_code)
    except (RedisError, OSError, Resync) as error:
        raise Failure(f"stopped: {escape(error).rstrip('.')}. {NOT_SWITCHED}") from None


class Job:
    def __init__(self, server: Server, source_database: int | None, as_json: bool) -> None:
        self.requests, self.reporter = Requests(), Reporter(as_json)
        self.nodes = Nodes(server, self.wait_for_target)
        self.target = Databases(self.nodes, home_database(source_database, server))
        self.lease, self.name = self.target.lease, server.name
        server.check_databases([self.target.home])

    def wait_for_target(self) -> None:
        self.requests.check_stop()
        self.reporter.update(Status("waiting", note=self.nodes.trouble))

    def follow(self, url: str, database: int | None, *, delete: bool, switch: bool) -> None:
        record = self.lease.read()
        if record is not None and record.state.phase in ENDING:
            if self.take_over(record, switch=True):
                self.finish()
            return
        source = Source(source_server(url, database))
        scope = Scope(source.server, self.nodes.server, record.state if record else None)
        fresh = State(source.server.name, source.layout, source.shard_count, scope.pairs())
        if record is None:
            self.claim(fresh, delete)
        elif not self.take_over(record, switch=switch):
            return
        if self.lease.state.phase in ENDING:
            self.finish()
            return
        may_replace = delete or self.lease.state.source == fresh.source
        self.adapt(fresh, may_replace, delete)
        follower = Follower(source, scope, self.target, self.requests, self.reporter, is_switch_due=switch,
                            may_replace=may_replace, replaces_libraries=delete or record is not None)
        with closing(follower):
            try:
                follower.run()
            except (Failure, Interrupted):
                self.leave(is_untouched=record is None and not follower.has_written)
                raise
            self.finish(follower)

    def detach(self) -> None:
        if (record := self.lease.read()) is None:
            raise Failure(f"no import follows into database {self.target.home} of {self.name}")
        self.take_over(record, switch=False)
        self.finish(is_detached=True)

    # -- the lease ------------------------------------------------------------------------------

    def claim(self, state: State, delete: bool) -> None:
        numbers = [number for _, number in state.databases]
        for number in sorted({0, *numbers} - {self.target.home}):
            other = Lease(self.nodes, number).read()
            if other is not None and any(each in numbers for _, each in other.state.databases):
                raise Failure(f"another import follows into database {number} of {self.name}: "
                              f"{escape(other.owner)}. End it with --switch or --detach first")
        if not delete and not any(self.nodes.call(number, "EXISTS", CLAIM) for number in numbers):
            for number in filter(self.target.may_have_keys, numbers):
                if count := self.nodes.server.count_keys(number):
                    raise Failure(f"database {number} of {self.name} has {count} keys, and --follow makes it "
                                  "a copy of the source's. Add --delete to replace them, or follow only "
                                  "another database with --db")
        if not self.lease.create(state):
            raise Failure(f"another import has just begun to follow into {self.name}")

    def take_over(self, record: Record, *, switch: bool) -> bool:
        """Wait for the end of the lease. With `switch`, an import that still runs is asked to switch instead.

        Returns False if that one has done so."""
        if switch:
            self.lease.set_switch("wanted")
        while not self.lease.take_over():
            self.requests.check_stop()
            now = self.lease.read()
            if now is None and not switch:
                raise Failure(f"another import has switched to {self.name} meanwhile")
            is_running = now is not None and now.until_ms > record.until_ms
            if now is None or (switch and is_running and now.state.phase == Phase.SWITCHED):
                self.reporter.show(Status("switched", note="start the applications with the new address"))
                return False
            if switch and now.switch not in (b"", b"wanted"):
                raise Failure(f"not switched: {escape(now.switch)}")
            if not switch and is_running:
                raise Failure(f"another import follows into {self.name}: {escape(now.owner)}")
            time.sleep(POLL_S)
        return True

    def adapt(self, fresh: State, may_replace: bool, delete: bool) -> None:
        """Begin anew if the checkpoint does not fit what is to be followed now."""
        state = self.lease.state
        is_wider = all(pair in fresh.databases for pair in state.databases)
        if state.databases != fresh.databases and not (delete and is_wider):
            raise Failure(f"an earlier import has followed other databases into {self.name}. Give the same "
                          "databases again, or end that one with --detach")
        if state.phase == Phase.LOADING or (state.layout, state.databases) != (fresh.layout, fresh.databases):
            if not may_replace:
                raise Failure(f"the target has followed {state.source}. Add --delete to replace what it has")
            self.lease.state = fresh
        elif may_replace:
            state.source = fresh.source

    def leave(self, *, is_untouched: bool) -> None:
        """An import that has written nothing leaves no record either."""
        if is_untouched:
            with suppress(RedisError, Failure, Resync, Interrupted):
                self.lease.renew()
                self.nodes.call(self.target.home, "UNLINK", RECORD)

    # -- the end --------------------------------------------------------------------------------

    def finish(self, follower: Follower | None = None, *, is_detached: bool = False) -> None:
        deadlines, state = self.target.deadlines, self.lease.state
        was_loading = state.phase == Phase.LOADING
        deadlines.is_guarding = False
        if state.phase != Phase.SWITCHED:
            state.phase = Phase.SWITCHING
            self.lease.renew()
            if follower is None:
                deadlines.load(self.target.numbers)
            deadlines.release_all()
            state.phase = Phase.SWITCHED
            self.lease.renew()
        switched_s = time.monotonic()
        if not is_detached:
            keys, writes = (follower.keys, follower.writes()) if follower else (0, 0)
            self.reporter.show(Status("switched", keys=keys, writes=writes,
                                      note="start the applications with the new address"))
        self.target.remove_own_keys()
        if is_detached:
            self.reporter.show(Status("detached", note="the target may have only a part of the source's keys"
                                      if was_loading else "the target lacks the source's later writes"))
        if follower is not None:
            time.sleep(max(switched_s + WATCH_S - time.monotonic(), 0))
            if (words := next(follower.late_writes(), None)) is not None:
                raise Failure(f"an application has written to the source after the switch, and the target "
                              f"lacks that. The first such command was {described(words)}")
            if follower.deleted_s() > follower.written_s:
                raise Failure("an application has deleted something at the source after the switch, and the "
                              "target still has that")
