"""Removing expired hash fields in the background, which frees their space and announces `hexpired`.

The work is done by the command KV.HPURGE, a few hundred fields at a time, so it is locked, replicated and
observed like any other write. The node's FieldSchedule says for which hash it is time. Writes fill the
schedule at the node that runs them, and so does each purge, for its next step. A walk fills it after a start,
when the cluster's nodes or partitions have changed, and when it has overflowed. It passes only the slots that
may have such hashes. DEL and SET do not tell the schedule, so it is checked for deleted hashes whenever it
has doubled.

On a cluster a purge runs at the key's coordinator and never counts on fallbacks: a side of a split that
lacks a quorum must not remove a field whose deadline the other side has extended.

After a start or a change of the cluster, every replica schedules what it finds, because the new coordinator
may have missed the last writes of the old one. All but the first of those purges find nothing to do. A walk
does not see writes that are still in a commit log, so it is repeated when they have left it. The walks after
an overflow can go on for ever, so they leave each hash to its coordinator.
"""

import asyncio
import logging
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any

from cluster.bus.wire import STRICT
from cluster.collections.deadline_index import FieldSchedule
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys import stored_key
from cluster.storage.due_hashes import DueHashes
from resp_kv.commands.full_disk import has_room_for
from resp_kv.commands.internal_client import InternalClient
from resp_kv.commands.portions import run_to_end
from resp_kv.errors import CommandError
from resp_kv.node.consistency import Consistency
from resp_kv.shell.periodic import until_next
from resp_kv.shell.storage.readers import Readers
from resp_kv.shell.storage.walker import Walker

log = logging.getLogger("resp_kv.server")

PURGE = b"kv.hpurge"
IDLE_S, IDLE_PERIODS_MAX, SEARCH_PERIOD_S = 0.1, 10, 1.0
WORK_S, REST_S = 0.002, 0.006      # while there is more to do, purging takes a quarter of the loop
RETRY_MS = 1000
JOBS_MAX = 16                      # under way on a cluster
MOVED_AT_ONCE = 500                # from the result of a walk into the schedule
CHECKED_MIN = 128                  # hashes in a schedule that is worth a check
WALK_REST = 10                     # after an overflow: from walk to walk, in multiples of what one takes
FOREVER_MS = (1 << 64) - 1


class FieldPurger:
    """`step` does the work and knows no clock but the node's; `purge_forever` and `search_forever` call it
    in a server."""

    def __init__(self, node: Any) -> None:
        self.node, self.store = node, node.keyspaces[0].shared.store
        self.schedule: FieldSchedule = node.keyspaces[0].shared.field_schedule
        self.found = FieldSchedule()
        self.schedules_all_found = True    # and not only the hashes that this node coordinates
        self.searched_state: object = "never"
        self.unfinished: dict[int, int] = {}       # by partition: its oldest log entry when that state began
        self.jobs = 0
        self.resumes_ms = 0
        self.unchecked: Iterator[tuple[int, bytes]] = iter(())
        self.checking: tuple[int, bytes] | None = None
        self.checked_count = 0             # the least size of the schedule since its last check

    @property
    def is_joining(self) -> bool:
        """Whether the node still waits to learn its cluster's topology."""
        return bool(self.node.traffic.replicated and self.node.cluster is None)

    def step(self) -> bool:
        """Purge the hash that is due first; return whether there is more to do. Raises NeedsDisk."""
        if self.is_joining:
            return False
        has_found = self.take_found()
        if (self.node.pause_mode is not None or self.jobs >= JOBS_MAX
                or self.node.monotonic_ms < self.resumes_ms):
            return has_found
        due = self.schedule.take(self.node.now_ms)
        if due is None:
            return self.check_next() or has_found
        database, key, _ = due
        for db, keyspace in enumerate(self.node.keyspaces):
            if keyspace.database == database:
                (self.send if self.node.traffic.replicated else self.run)(db, database, key)
        return True

    def check_next(self) -> bool:
        """Take a step of the check for deleted hashes; return False if none is due. Raises NeedsDisk."""
        if self.checking is not None:
            database, key = self.checking
            with suppress(StoreError):
                if all(keyspace.type(key) != "hash" for keyspace in self.node.keyspaces
                       if keyspace.database == database):
                    self.schedule.note_gone(database, key, self.node.now_ms, not self.node.traffic.replicated)
        elif len(self.schedule) >= max(CHECKED_MIN, 2 * self.checked_count):
            self.unchecked, self.checked_count = self.schedule.listed(), len(self.schedule)
        else:
            self.checked_count = min(self.checked_count, len(self.schedule))
            return False
        self.checking = next(self.unchecked, None)
        return True

    def run(self, db: int, database: int, key: bytes) -> None:
        try:
            if has_room_for(self.store, [self.node.commands[PURGE]]):
                run_to_end(self.node.commands[PURGE], InternalClient(self.node, db), [PURGE, key])
            else:
                self.retry(database, key, round(1000 * IDLE_S))
        except NeedsDisk:
            self.schedule.note(database, key, 0)
            raise
        except StoreError as error:
            log.debug("cannot purge a hash: %s", error.text)
            self.retry(database, key, RETRY_MS)
        except CommandError:
            pass                           # the key has another type now

    def send(self, db: int, database: int, key: bytes) -> None:
        from cluster.atomic.task import Levels  # a single node saves their memory
        from resp_kv.routing.execute.job import Job

        usual = Consistency(self.node.config)
        levels = Levels(usual.read_level, usual.write_level, usual.read_timeout_ms, usual.write_timeout_ms,
                        STRICT)
        self.jobs += 1
        self.node.dispatcher.router.run(Job(self.node.commands[PURGE], [PURGE, key], db, 2, None, levels),
                             partial(self.ended, database, key))

    def ended(self, database: int, key: bytes, reply: bytes | None, error: str | None) -> None:
        self.jobs -= 1
        if error is not None and not error.startswith("WRONGTYPE"):
            self.retry(database, key, RETRY_MS)

    def retry(self, database: int, key: bytes, delay_ms: int) -> None:
        """What has refused this hash most likely refuses others, too, so all of them wait a little."""
        self.schedule.note(database, key, self.node.now_ms + delay_ms)
        self.resumes_ms = self.node.monotonic_ms + delay_ms // 100

    def take_found(self) -> bool:
        """Schedule some of what a walk has found; return whether more is left."""
        for _ in range(min(len(self.found), MOVED_AT_ONCE)):
            found = self.found.take(FOREVER_MS)
            if found is not None and (self.schedules_all_found or self.coordinates(*found[:2])):
                self.schedule.note(*found)
        return len(self.found) > 0

    def coordinates(self, database: int, key: bytes) -> bool:
        if not self.node.traffic.replicated:
            return True
        roster, level = self.node.cluster.coordinator.roster, Consistency(self.node.config).write_level
        plan = roster.plan_for(stored_key(database, key))
        return bool(roster.preferred(plan, level, as_placed=True) == roster.me)

    def cluster_state(self) -> object:
        """Return a value that changes whenever keys may have got another coordinator."""
        if self.is_joining or not self.node.traffic.replicated:
            return None
        roster = self.node.cluster.coordinator.roster
        return roster.since, [roster.is_alive(member) for member in range(len(roster.members))]

    def may_have_missed_writes(self) -> bool:
        """Return whether a walk is due because of other nodes. The caller must then start one."""
        state = self.cluster_state()
        has_changed, self.searched_state = state != self.searched_state, state
        if state is None:
            return has_changed
        coordinator = self.node.cluster.coordinator
        if has_changed:
            self.unfinished = {plan.partition: hlc for plan in coordinator.roster.plans
                               if (hlc := coordinator.logs.oldest_hlc(plan.partition))}
            return True
        count = len(self.unfinished)
        self.unfinished = {partition: hlc for partition, hlc in self.unfinished.items()
                           if coordinator.logs.oldest_hlc(partition) == hlc}
        return len(self.unfinished) < count

    # -- in a server --------------------------------------------------------------------------

    def is_idle(self) -> bool:
        return not (len(self.schedule) or len(self.found))

    async def purge_forever(self, driver: Any, readers: Readers) -> None:
        while True:
            has_more, work = False, None
            if not self.is_idle():
                driver.begin_outside()
                try:
                    self.schedule.trim()
                    end_s = time.monotonic() + WORK_S
                    while (has_more := self.step()) and time.monotonic() < end_s:
                        pass
                except NeedsDisk:
                    has_more, work = True, self.store.take_work()
                except Exception:
                    log.exception("purging expired fields failed")
                driver.finish_outside()
            if work is None and (has_more or self.jobs):
                await asyncio.sleep(REST_S)
            elif work is None:
                await driver.sleepers.sleep(IDLE_S, self.is_idle, IDLE_PERIODS_MAX)
            else:
                await readers.run(work)
                self.store.install(work)

    async def search_forever(self, driver: Any) -> None:
        walker = Walker(driver, asyncio.get_running_loop())
        rested_s = 0.0
        try:
            while True:
                has_missed_writes, began_s = self.may_have_missed_writes(), time.monotonic()
                is_wanted = began_s >= rested_s or not len(self.schedule)
                if has_missed_writes or (self.schedule.has_overflowed and is_wanted):
                    await self.search(walker, has_missed_writes)
                    rested_s = began_s + WALK_REST * (time.monotonic() - began_s)
                await asyncio.sleep(until_next(asyncio.get_running_loop(), SEARCH_PERIOD_S))
        finally:
            walker.stop()

    async def search(self, walker: Any, schedules_all: bool) -> None:
        self.schedule.has_overflowed, walk, ended = False, DueHashes(self.store.field_slots), asyncio.Event()
        walker.start(self.store.walk(walk), walk, lambda _: ended.set())
        await ended.wait()
        self.found, self.schedules_all_found = walk.found, schedules_all
        self.schedule.has_overflowed |= walk.found.has_overflowed
