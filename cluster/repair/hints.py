"""Hinted handoff: writes that a replica missed, kept by somebody else until it is back.

    hint   = a version under the key  0x50 | lane u8 | target u16 | stored key   in the keeper's own store

Beside the data, behind the last slot, so hints share its log: one group commit makes a write and its
hints durable, and they survive a restart without a format of their own. The lane is the third byte of the
stored key, a hash: a memtable that is read in order sorts all that agree in their first two bytes, and so
no more than one of 256 lanes for each batch. Of one key only the newest version is kept (or the merge of
causal ones), as the target would keep it: a counter raised a thousand times while its replica was away
costs one hint.

Who keeps hints: with a sloppy quorum whoever stands in for a replica that is down (quorum/stand_ins.py),
and that counts for the level, for writes and for reads. The coordinator keeps hints as well for whoever did
not answer in time, or has no stand-in; those count for nothing.

Hints older than the window are dropped, and none are taken over the byte budget: anti-entropy finds
what they would have told. Replay goes in order of keys, so many at a time as the target acknowledges;
what it has acknowledged is deleted, which is the cursor. Hints of a partition that the target holds no more
go to those who hold it now, and so do all hints of a member that is none any more. Who is just copying a
partition gets them with the target: what is handed over behind its back it would miss. A batch is one
request, and the next one waits for the pace that clients leave (pace.py); where the target takes long, REST
times as long as it took.

An append-only log for each target is the usual way; docs/decisions/0011-anti-entropy.md says why
this is one without being a file.

Sources: DeCandia et al., "Dynamo", 2007, section 4.6; Cassandra's hints and their window.
"""

from collections import Counter, deque
from typing import Any

from cluster.bus.pace import records_in
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys import (
    DATABASE_AT,
    HINT_PREFIX_BYTES,
    HINTS_FIRST,
    KEY_BYTES_MAX,
    LANES,
    PREFIX_BYTES,
    hint_key,
    lane_start,
)
from cluster.quorum.levels import ALL, QUORUM
from cluster.quorum.plan import Plan
from cluster.repair.transfers import HINTS, Report, Throughput
from cluster.requests.request import Sink
from cluster.storage.replica import COLD
from cluster.timing import timers
from cluster.versions.state import DamagedState

STORED_KEY_BYTES_MAX = PREFIX_BYTES + KEY_BYTES_MAX - HINT_PREFIX_BYTES
BATCH = 64                        # hints under way to one target ...
FAR_BATCH = 512                   # ... and to one in another data centre, where each batch takes a while
READ_AHEAD_MAX = 4096             # hints of one lane that are read at once
BATCH_BYTES = 1 << 20             # no more pages are added to a batch of this size
LANES_AT_ONCE = 16                # looked into in one turn
HINT_RECORDS = 1.5                # what a hint costs for the pace: stored there, and taken away here
REST, REST_MS_MAX = 9, 1000
SOME = -2                         # the partition of a plan for some members and several partitions


class Tally:
    """What is kept for one target; exact for what came since the start, else as counted then. Where hints
    have shrunk or were replaced, hint_review.py lowers `bytes`."""

    __slots__ = ("count", "bytes", "oldest_hlc", "newest_hlc", "replayed", "dropped", "partitions",
                 "databases", "dropped_hlcs", "loading", "total_bytes", "replays_begun")

    def __init__(self):
        self.count = self.bytes = self.oldest_hlc = self.newest_hlc = self.replayed = self.dropped = 0
        self.partitions = Counter()        # `count` by partition
        self.databases = Counter()         # and by physical database, of which items have their own
        self.dropped_hlcs = {}             # partition -> when a write was last left without a hint
        self.loading = 0                   # writes that wait for the disk before they are kept
        self.total_bytes = 0               # of all that was kept since the start
        self.replays_begun = 0

    def date(self, hlc):
        """Something of that time is kept."""
        self.oldest_hlc = min(self.oldest_hlc or hlc, hlc)
        self.newest_hlc = max(self.newest_hlc, hlc)


class Hints:
    """Of one node. `window_ms` and `bytes_max` (for each target) are the limits. Hints of only the
    physical `cache_databases` are kept up to `cache_bytes_max`."""

    def __init__(self, coordinator, *, window_ms, bytes_max):
        self.coordinator, self.env = coordinator, coordinator.env
        self.window_ms, self.bytes_max = window_ms, bytes_max
        self.cache_databases, self.cache_bytes_max = set(), 0
        self.tallies, self.replays = [], {}
        self.gone = ()                     # members that are none any more
        self.counting = None               # the next one to be counted, None: all are

    def use_members(self, count, gone=()):
        """So many members there are; each keeps its number, and what is kept for it. `gone`: some are none
        any more, and hold nothing."""
        self.gone = gone
        if not self.tallies:
            self.counting = bytes([HINTS_FIRST])
        self.tallies += [Tally() for _ in range(len(self.tallies), count)]
        self.count_stored()

    # -- keeping ------------------------------------------------------------------------------

    def keep(self, target, versions, then=None):
        """Store Versions for a member that missed them.

        False: not kept (over the budget, or the store refuses). It counts once the log is written.
        None: an older hint has to be read from the disk first. `then(kept)` is called later if there is
        one; without, ask again when that is done (`Environment.when_loaded`)."""
        tally = self.tallies[target]
        size = sum([version.size for version in versions])
        if tally.bytes + size > self.bytes_max or (
                self.cache_databases and tally.bytes + size > self.cache_bytes_max
                and all(version.key[DATABASE_AT] in self.cache_databases for version in versions)):
            return self.drop(target, versions)
        hinted = [version.under(hint_key(target, version.key)) for version in versions
                  if len(version.key) <= STORED_KEY_BYTES_MAX]
        try:
            if len(hinted) < len(versions):
                return self.drop(target, versions)
            if self.coordinator.replica.apply_all(hinted) == COLD:
                if then is not None:
                    self.env.when_loaded(lambda: self.keep_again(target, versions, then))
                    tally.loading += 1
                return None
        except (StoreError, DamagedState):
            return self.drop(target, versions)
        tally.count += len(versions)
        tally.bytes += size
        tally.total_bytes += size
        if versions:
            self.note_kept(tally, versions)
        if target in self.replays:
            self.replays[target].overtaken = True
        return True

    def note_kept(self, tally, versions):
        """A partition is a range of keys, and the hundreds of versions of a log entry all lie in one."""
        hlcs, keys = [version.newest_hlc for version in versions], [version.key for version in versions]
        tally.date(min(hlcs))
        tally.date(max(hlcs))
        tally.databases.update([key[DATABASE_AT] for key in keys])
        partition = self.partition_of(min(keys))
        if partition == self.partition_of(max(keys)):
            tally.partitions[partition] += len(keys)
        else:
            tally.partitions.update(map(self.partition_of, keys))

    def partition_of(self, key):
        return self.coordinator.roster.plan_for(key).partition

    def drop(self, target, versions):
        """Anti-entropy has to find these; until then their partitions show that they are not verified."""
        self.tallies[target].dropped += len(versions)
        repairer = self.coordinator.repairer
        for partition in sorted({self.partition_of(version.key) for version in versions}):
            self.note_dropped(target, partition)
            if repairer is not None:
                repairer.not_told(partition, target)
        return False

    def note_dropped(self, target, partition):
        """A replica, which may be this node's own, lacks a write that no hint will bring."""
        hlcs, clock = self.tallies[target].dropped_hlcs, self.env.clock
        hlcs[partition] = max(hlcs.get(partition, 0) + 1, clock.last, clock.now_ms << 16)

    def keep_again(self, target, versions, then):
        self.tallies[target].loading -= 1
        kept = self.keep(target, versions, then)
        if kept is not None:
            then(kept)

    # -- handing over -------------------------------------------------------------------------

    def member_back(self, target):
        """A member can be reached again. (How old hints are is known once the time is.)"""
        if self.env.clock.agreed and self.tallies[target].count and target not in self.replays:
            self.tallies[target].replays_begun += 1
            self.replays[target] = Replay(self, target)
            self.replays[target].next_batch()

    def retry(self):
        """Now and then: whoever is there and still has hints, and what is too old."""
        roster = self.coordinator.roster
        for target in range(len(self.tallies)):
            if (roster.is_alive(target) or target in self.gone) and target != roster.me:
                self.member_back(target)

    def ended(self, target):
        self.replays.pop(target, None)

    def count_stored(self):
        """After a start: what was kept before it, a page at a time."""
        while self.counting is not None:
            try:
                found, following = self.env.store.versions(
                    self.counting, bytes([HINTS_FIRST + 1]), 1000)
            except NeedsDisk:
                self.env.when_loaded(self.count_stored)
                return
            except StoreError:
                self.env.call_later(REST_MS_MAX, self.count_stored)
                return
            for version in found:
                target = target_of(version)
                if target < len(self.tallies) and not is_gone(version):
                    tally = self.tallies[target]
                    tally.count += 1
                    tally.bytes += version.size - HINT_PREFIX_BYTES
                    tally.date(version.newest_hlc)
                    tally.partitions[self.partition_of(version.key[HINT_PREFIX_BYTES:])] += 1
                    tally.databases[version.key[HINT_PREFIX_BYTES + DATABASE_AT]] += 1
            self.counting = following

    def is_empty(self):
        """Whether nothing is left that anybody would still be given. After a start that is not known at
        once."""
        oldest_ms = self.env.clock.now_ms - self.window_ms
        return self.counting is None and not any(
            tally.count and tally.newest_hlc >> 16 >= oldest_ms for tally in self.tallies)

    def oldest_hlc(self):
        """Of all hints that are kept here, 0: none. Nothing from this on may be purged."""
        if self.counting is not None:
            return 1               # not known yet
        return min([tally.oldest_hlc for tally in self.tallies if tally.count], default=0)

    def table(self):
        """For KV.HINTS: [(member, count, bytes, age of the oldest in ms, replaying, replayed,
        dropped, hints a second now), ...] of those for whom something is or was kept."""
        now_ms = self.env.clock.now_ms
        return [(target, tally.count, tally.bytes,
                 max(0, now_ms - (tally.oldest_hlc >> 16)) if tally.count else 0,
                 target in self.replays, tally.replayed, tally.dropped, self.rate_of(target))
                for target, tally in enumerate(self.tallies)
                if tally.count or tally.replayed or tally.dropped]

    def reports(self) -> list[Report]:
        """Return how far each replay is."""
        return [replay.throughput.report(target, HINTS, len(self.tallies[target].partitions),
                                         replay.left_bytes, self.env.monotonic_ms)
                for target, replay in sorted(self.replays.items())
                if self.tallies[target].count and target not in self.gone]

    def rate_of(self, target):
        replay = self.replays.get(target)
        return replay.rate if replay is not None else 0.0


class Replay:
    """The hints of one target, on their way to it."""

    def __init__(self, hints, target):
        self.hints, self.target, self.env = hints, target, hints.env
        self.lane, self.cursor = 0, lane_start(0, target)
        self.ahead, self.read_count = deque(), BATCH   # what is read and not sent yet; the next page's size
        self.failed, self.overtaken = False, False     # overtaken: some stay, or were kept meanwhile
        self.first_ms = self.began_ms = self.env.monotonic_ms
        self.wait_ms, self.done, self.batches = 0.0, 0, []
        self.throughput = Throughput(self.first_ms)
        coordinator = hints.coordinator
        self.is_far = coordinator.roster.dcs[target] != coordinator.roster.dcs[coordinator.roster.me]
        self.way_ms = float("inf") if self.is_far else 0       # of what a batch takes, the way there and back
        self.plans = {}                    # members -> a Plan of these

    @property
    def rate(self):
        """Hints a second, since the replay began."""
        passed_ms = self.env.monotonic_ms - self.first_ms
        return self.done * 1000 / passed_ms if passed_ms > 0 else 0.0

    @property
    def left_bytes(self):
        """An estimate. The tally also counts hints that later ones have replaced, so the share of the lanes
        that are done says more, once there are some."""
        counted = self.hints.tallies[self.target].bytes
        if self.lane < LANES_AT_ONCE:
            return counted
        return min(counted, self.throughput.done_bytes * (LANES - self.lane) // self.lane)

    @property
    def is_exhausted(self):
        return self.lane == LANES and not self.ahead

    def next_batch(self):
        """Send what comes next; ends when there is nothing, or the target is gone."""
        found, enough = [], FAR_BATCH if self.is_far else BATCH // 2
        try:
            for _ in range(LANES_AT_ONCE):
                if self.failed or len(found) >= enough or self.is_exhausted:
                    break
                found += self.next_page()
                if sum([version.size for version in found]) >= BATCH_BYTES:
                    break
        except NeedsDisk:
            if not found:
                self.env.when_loaded(self.next_batch)
                return
        except StoreError:                 # the next replay reads them again
            self.failed = True
        if found:
            self.send(found)
        elif self.failed or self.is_exhausted:
            self.finish()
        else:
            self.env.call_later(1, self.next_batch)

    def next_page(self):
        """Hints of the lane; after its last ones the next lane. Raises NeedsDisk."""
        if not self.ahead:
            self.read_ahead()
        return [self.ahead.popleft() for _ in range(min(BATCH, len(self.ahead)))]

    def read_ahead(self):
        """Each read sorts what the memtable has of the lane, and all items of a collection share one. So
        reads grow with the lane, or a replay would take quadratic time."""
        found, self.cursor = self.env.store.versions(
            self.cursor, lane_start(self.lane, self.target + 1), self.read_count)
        self.read_count = BATCH if self.cursor is None else min(8 * self.read_count, READ_AHEAD_MAX)
        if self.cursor is None:
            self.lane += 1
            self.cursor = lane_start(self.lane, self.target) if self.lane < LANES else None
        self.ahead.extend(version for version in found if not is_gone(version))

    def send(self, found):
        oldest_ms = self.env.clock.now_ms - self.hints.window_ms
        late = [version for version in found if version.newest_hlc >> 16 < oldest_ms]
        if late:
            self.hints.drop(self.target, [as_written(version) for version in late])
            self.handed_over(late)
        young = [version for version in found if version.newest_hlc >> 16 >= oldest_ms]
        # No target takes a version from the future: it stays until its time has come.
        found = [version for version in young if self.env.clock.is_credible(version.newest_hlc)]
        self.overtaken = self.overtaken or len(found) < len(young)
        if not found:
            self.env.call_later(1, self.next_batch)
            return
        self.batches = self.by_holders(found)
        self.send_next()

    def by_holders(self, found):
        """[(plan, versions), ...]: what the target holds, and what others hold now."""
        batches = {}
        for version in found:
            plan = self.hints.coordinator.roster.plan_for(as_written(version).key)
            if self.target in plan.replicas:
                plan = self.plan_with(plan.newcomers)
            batches.setdefault(plan, []).append(version)
        return list(batches.items())

    def plan_with(self, newcomers):
        """The target and those of the newcomers that live: nobody else, whatever partitions it is about."""
        roster = self.hints.coordinator.roster
        members = self.target, *[member for member in newcomers
                                 if member != self.target and roster.is_alive(member)]
        if members not in self.plans:
            self.plans[members] = Plan(SOME, members, (), [roster.dcs[member] for member in members],
                                       roster.me, roster.dcs[roster.me])
        return self.plans[members]

    def send_next(self):
        coordinator, (plan, versions) = self.hints.coordinator, self.batches.pop()
        self.began_ms = self.env.monotonic_ms
        self.wait_ms = coordinator.pace.spend(HINT_RECORDS * len(versions) + records_in(
            sum([len(version.value) for version in versions])), REST_MS_MAX)
        timeout_ms = self.env.timers.among(timers.HINTS, plan.replicas)
        coordinator.write_to(plan, [as_written(version) for version in versions], timeout_ms,
                             HandedOver(self, versions), ALL if plan.partition == SOME else QUORUM)

    def answered(self, found, request):
        """The target has them, or has something newer; or it is gone again."""
        if request.succeeded or request.was_overtaken:
            self.hints.tallies[self.target].replayed += len(found)
            self.handed_over(found)
        else:
            self.failed, self.batches = True, []
        self.env.call_later(self.rest_ms(), self.send_next if self.batches else self.next_batch)

    def rest_ms(self):
        """Until the next batch: what the pace beside clients asks for, and a target that takes long."""
        took_ms = self.env.monotonic_ms - self.began_ms
        self.way_ms = min(self.way_ms, took_ms)
        took_ms -= self.way_ms
        rest_ms = REST * took_ms if took_ms > self.env.timers.of(timers.HINTS_QUICK, self.target) else 1
        return min(REST_MS_MAX, max(rest_ms, self.wait_ms))

    def handed_over(self, versions):
        tally = self.hints.tallies[self.target]
        try:
            for version in versions:
                self.hints.coordinator.replica.forget(version)
        except StoreError:                 # they stay, and count; the later ones are sent all the same
            self.overtaken = True
            return
        size = sum([version.size - HINT_PREFIX_BYTES for version in versions])
        self.done += len(versions)
        self.throughput.add(size, self.env.monotonic_ms)
        tally.databases -= Counter([version.key[HINT_PREFIX_BYTES + DATABASE_AT] for version in versions])
        tally.partitions -= Counter([self.hints.partition_of(version.key[HINT_PREFIX_BYTES:])
                                     for version in versions])
        tally.count, tally.bytes = max(0, tally.count - len(versions)), max(0, tally.bytes - size)

    def finish(self):
        tally = self.hints.tallies[self.target]
        if self.overtaken:
            tally.count = max(1, tally.count)                # the next replay finds them
        elif not self.failed:
            tally.count = tally.bytes = tally.oldest_hlc = 0
            tally.partitions.clear()
            tally.databases.clear()
        self.hints.ended(self.target)


class HandedOver(Sink):
    def __init__(self, replay, versions):
        self.replay, self.versions = replay, versions

    def finished(self, request):
        self.replay.answered(self.versions, request)


GONE_MS = 1                       # the deadline of a hint that was handed over: see Replica.forget


def as_written(hint):
    """The Version that a hint keeps, under its own key."""
    return hint.under(hint.key[HINT_PREFIX_BYTES:])


def target_of(hint: Any) -> int:
    return int.from_bytes(hint.key[2:4], "big")


def is_gone(version: Any) -> bool:
    """Whether this is the rest of a hint. (A hint may be a tombstone itself.)"""
    return bool(version.tombstone and version.expiry_word == GONE_MS)
