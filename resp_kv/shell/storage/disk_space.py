"""Keeps a way out of a full disk: deleting works, its space returns, and writes resume.

The reserve (engine/files/disk_reserve.pyx) always holds what it takes to get from a delete to free space:

    allowance      for the log of the deletes, and for their tombstones until these have done their work
    flush          of what is in memory now
    rewrite        of the largest table, while the old one is still there
    releases       of the keys that transactions across slots hold, with the writes of their commits

The log grows only after the reserve has grown with it. When that fails the disk is *full*: the store refuses
commands that add data, and the log takes what it needs from the reserve. The memtable is then flushed, and
tables are rewritten one by one for much less garbage than usual. Deletes wait when they get ahead of that.
Writes resume when the reserve is whole, and some free space is left beside it.

statvfs cannot say what this process may still allocate. It knows nothing of quotas, and on ext4 root gets
more than `f_bavail`, but less than `f_bfree`. So only an attempt decides whether the disk is full. While it
is, only what the reserve holds counts as available, and the files that steps replace refill it directly.

See docs/decisions/0039-disk-faults.md.
"""

import asyncio
import errno
import logging
import os
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from cluster.errors import DiskFull, WriteRefused
from engine.files.disk_reserve import STEP_BYTES, ReserveDisk
from resp_kv.dead_data import DeadData
from resp_kv.shell.periodic import until_next
from resp_kv.shell.storage.keeping_disk import FOLDER as KEPT_LOG
from resp_kv.shell.storage.own_files import CHECKPOINT
from resp_kv.shell.storage.reclaimer import Pass, is_linked

log = logging.getLogger("resp_kv.background")

ALLOWANCE_BYTES_MIN, ALLOWANCE_BYTES = 2 << 20, 8 << 20
DISK_PER_ALLOWANCE = 16        # a small disk has a smaller one
TABLES_PER_ALLOWANCE = 50      # it grows with the data, so that deletes can leave garbage in every table
# Shares of the allowance: a replica stores what it has missed, deletes wait for room, deletes are refused.
CATCH_UP_ABOVE, WAIT_BELOW, REFUSE_BELOW = 0.75, 0.5, 0.25
# A replica asks leaders for upkeep, such as EXPIRE, and a store takes it. The gap is for what is on its way.
INVITE_ABOVE, UPKEEP_ABOVE = 0.65, 0.55
COPIES = 2                     # of a write: in the log, and in a table
WAIT_S_MAX = 10.0              # a node reads no frames of the others while its writes wait
GARBAGE_SHARE = 0.02           # makes a table worth a rewrite
LAST_GARBAGE_SHARE = 0.001     # the same when the allowance is nearly used up
SHRINK_BYTES_MAX = 64 << 20    # in one turn of the loop
LOOK_S, FULL_LOOK_S = 1.0, 0.1
REST_S_MAX = 2.0               # after a slow look at a full disk
PAUSE_S = 0.05                 # of a step that has found no room
RECLAIM_AGAIN_S = 10.0         # without a delete: keys expire, repair lets garbage go, a backup ends
RECLAIM_REST = 10              # times as long as the last attempt took
AFTERMATH_S = 600.0            # for so long `store.was_full` outlasts a full disk

FULL = "the disk is full (No space left on device)"
REMEDY = ("Delete keys (DEL, UNLINK, FLUSHDB and FLUSHALL work), remove other files or enlarge the disk; "
          "writes then resume by themselves")
REFUSAL = f"MISCONF writes are refused: {FULL}. {REMEDY}. Reads go on"
USED_UP = (f"MISCONF writes are refused: {FULL}, and the reserve for deletes is used up. Try again later, "
           "use FLUSHDB or FLUSHALL, remove other files or enlarge the disk. Reads go on")
ONLY_DELETES = (f"MISCONF writes are refused: {FULL}, and the rest of the reserve is for deletes. Try again "
                f"later. {REMEDY}. Reads go on")
HOLDS_TOO_MUCH = (f"MISCONF writes are refused: {FULL}, and the reserve has no room for this transaction "
                  "across slots. Delete fewer keys at once, or delete them without MULTI. Reads go on")


class DiskSpace:
    """Sets `is_full` and `was_full` of the store, which asks it about writes while the disk is full.

    `estimate` returns the node's DeadData. `on_growth` is called whenever the room may have become less."""

    def __init__(self, disk: ReserveDisk, store: Any, background: Any, reclaimer: Any,
                 estimate: Callable[[], DeadData], bound_bytes: int = 0) -> None:
        self.estimate = estimate
        self.on_growth: Callable[[], None] = lambda: None
        self.held_weight: Callable[[], int] = int      # see cluster/commits/full_disks.py
        self.dead_data = ""                # its summary at the last look, since a refusal must be cheap
        self.quota_bytes = 0               # what was used when a quota last made the disk full
        self.disk, self.reserve, self.store, self.engine = disk, disk.reserve, store, store.engine
        self.background, self.reclaimer, self.loop = background, reclaimer, background.loop
        self.bound_bytes = bound_bytes     # eviction-disk-bytes, of which the reserve takes a part
        self.disk_bytes = total_bytes(self.engine.path)
        self.measured: object = None       # the steps that had ended when the next two numbers were taken
        self.table_bytes = self.largest_table_bytes = 0
        self.has_new_garbage = self.is_reclaiming = False
        self.has_quota = False             # room was missing that statvfs showed
        self.is_upkeep = False             # a single node has admitted such a write last, of unknown size
        self.wait_until_s = 0.0            # when writes stop waiting for the allowance to come back
        self.full_s = 0.0                  # when the disk was last seen to be full
        self.became_full = asyncio.Event()
        self.position = self.engine.written_position
        store.space, disk.plan_log_step = self, self.log_step
        disk.pause = partial(time.sleep, PAUSE_S)
        self.engine.schedule.measure_room = self.measure_room
        self.check_room(self.headroom_bytes())     # as for resuming, so that a restart changes nothing

    # -- sizes --------------------------------------------------------------------------------

    @property
    def least_allowance_bytes(self) -> int:
        return max(ALLOWANCE_BYTES_MIN, min(ALLOWANCE_BYTES, self.disk_bytes // DISK_PER_ALLOWANCE,
                                            self.bound_bytes // TABLES_PER_ALLOWANCE or ALLOWANCE_BYTES))

    def free_bytes(self) -> int:
        """Return what every user could allocate, quotas aside."""
        space = os.statvfs(self.engine.path)
        return space.f_bavail * space.f_frsize

    def used_bytes(self) -> int:
        """Return what the tables, the log and a whole reserve take."""
        return self.wanted_bytes() + self.table_bytes + self.flush_bytes()

    def room_bytes(self) -> int:
        """Return how much more can be used before the disk is full. A quota is known once it was met."""
        room = max(0, self.free_bytes() + self.reserve.held_bytes - self.wanted_bytes())
        below_quota = self.quota_bytes and self.quota_bytes - self.used_bytes()
        return min(room, below_quota) if below_quota > 0 else room

    def measure_tables(self) -> None:
        if self.measured != self.engine.schedule.counters:
            self.measured, self.disk.drawn_bytes = dict(self.engine.schedule.counters), 0
            sizes = [table.file_bytes for table in self.engine.version.tables()]
            self.table_bytes, self.largest_table_bytes = sum(sizes), max(sizes, default=0)

    def allowance_bytes(self) -> int:
        self.measure_tables()
        return max(self.least_allowance_bytes, self.table_bytes // TABLES_PER_ALLOWANCE)

    def flush_bytes(self) -> int:
        """Return at most how much room a flush needs: a table is smaller than its memtable, and than its log
        with what patches have added."""
        memtables = [one for one in (self.engine.view.active, self.engine.view.sealed) if one is not None]
        log_bytes = self.engine.written_position - self.engine.manifest.state.position
        return int(self.engine.envelopes.held_bytes + min(
            sum(one.bytes for one in memtables), log_bytes + sum(one.unlogged_bytes for one in memtables)))

    def step_bytes(self) -> int:
        self.measure_tables()
        return self.flush_bytes() + self.largest_table_bytes + COPIES * self.held_weight()

    def wanted_bytes(self) -> int:
        """Return the size of a whole reserve. The log has allocated space ahead, which may yet be flushed."""
        return self.allowance_bytes() + self.step_bytes() + int(self.engine.options.log_reserve_bytes)

    def available_bytes(self) -> int:
        """Return the room of a full disk. What the running steps have taken counts, since it comes back."""
        self.measure_tables()
        return self.reserve.held_bytes + self.disk.drawn_bytes

    def spare_share(self) -> float:
        """Return the share of the allowance that is left, which is negative if the steps lack room."""
        return (self.available_bytes() - self.step_bytes()) / self.allowance_bytes()

    # -- for the engine -----------------------------------------------------------------------

    def log_step(self, least: int, most: int) -> int:
        """Return by how many bytes the log may grow now, and make room for them. Raises OSError."""
        small, wanted = min(least + STEP_BYTES, most), self.wanted_bytes()
        self.note_room(wanted + most)
        if not self.store.is_full:
            self.on_growth()
            for step in (most, small):
                if self.reserve.grow_to(wanted + step + least):
                    return step if self.has_plenty(wanted + step) else self.disk.lend_to_log(step)
            is_large = least > STEP_BYTES
            if not (is_large and self.reserve.grow_to(wanted + self.headroom_bytes())):
                self.become_full()
            self.reserve.shrink_to(wanted)
            if is_large:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        elif least > STEP_BYTES and self.is_upkeep and not self.can_spare(least):
            self.is_upkeep = False
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        elif least > STEP_BYTES and 2 * least > self.available_bytes() - self.flush_bytes():
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))     # it could not be flushed
        return self.disk.lend_to_log(small)

    def has_plenty(self, count: int) -> bool:
        """Return whether the log can leave its share in the reserve, since so many bytes are free beside it.
        Freeing blocks may take the loop milliseconds. If the room is missing, the log draws on the reserve.
        """
        return not (self.has_quota or self.bound_bytes) and self.free_bytes() >= count

    def note_room(self, count: int) -> None:
        """Tell the disk whether so many bytes fit beside a compaction, which may take half of the room."""
        self.disk.is_roomy = not self.has_quota and self.free_bytes() >= 2 * count

    def measure_room(self) -> Callable[[Any, Sequence[Any]], bool]:
        """Return the test of whether a compaction has room beside those under way. It may use half of the
        free space. One that runs alone may use the reserve, if the space comes back when it ends."""
        self.measure_tables()
        free_bytes = self.free_bytes() + max(0, self.reserve.held_bytes - self.wanted_bytes())

        def fits(choice: Any, under_way: Sequence[Any]) -> bool:
            needed_bytes = 2 * sum(each.input_bytes for each in (choice, *under_way))
            if needed_bytes <= free_bytes and (not self.has_quota or self.has_free(needed_bytes)):
                return True
            return not under_way and choice.input_bytes <= self.largest_table_bytes and not any(
                map(is_linked, choice.tables))

        return fits

    # -- for the store ------------------------------------------------------------------------

    def room(self) -> int:
        """Answer for Store.room while the disk is full. Raises DiskFull."""
        if self.free_bytes() >= self.headroom_bytes() and not self.has_quota and self.resume():
            return 1
        is_room_coming = self.has_new_garbage or self.is_reclaiming
        if is_room_coming and self.loop.time() < self.wait_until_s and self.is_short():
            return 0
        raise DiskFull(f"{REFUSAL}. {self.dead_data}")

    def admit_addition(self) -> None:
        raise DiskFull(f"{REFUSAL}. {self.dead_data}")

    def admit_removal(self) -> None:
        """Raise WriteRefused if the reserve has no room for a write that only removes data.

        Where the steps lack their room anyway, deletes get all that there is: they make the steps smaller."""
        self.is_upkeep &= self.store.is_holding            # then it is stored together with the writes before
        if self.is_used_up():
            self.reserve.grow_to(self.wanted_bytes())      # some space may have come since the last look
            if self.is_used_up():
                raise WriteRefused(f"{USED_UP}. {self.dead_data}")
        self.note_garbage()

    def admit_upkeep(self, size: int) -> None:
        """Raise DiskFull unless the reserve has room for a write such as EXPIRE, beside that for deletes. A
        single node does not know the size yet, so `log_step` may still refuse a large one."""
        if not self.can_spare(size):
            self.reserve.grow_to(self.wanted_bytes())
            if not self.can_spare(size):
                raise DiskFull(f"{ONLY_DELETES}. {self.dead_data}")
        self.is_upkeep = self.store.is_alone
        self.note_garbage()

    def can_spare(self, size: int) -> bool:
        """Return whether upkeep of so many bytes would keep no delete waiting."""
        share = self.spare_share()
        return share > UPKEEP_ABOVE and share - COPIES * size / self.allowance_bytes() >= WAIT_BELOW

    def invites_upkeep(self) -> bool:
        return self.spare_share() > INVITE_ABOVE

    def admit_step(self, weight: int) -> None:
        """Answer for Store.admit_step. Holding keys and releasing them each write their weight, and must
        leave room for plain deletes."""
        if weight:
            self.reserve.grow_to(self.wanted_bytes())
            if self.spare_share() - 2 * COPIES * weight / self.allowance_bytes() < WAIT_BELOW:
                raise DiskFull(HOLDS_TOO_MUCH)
        self.note_garbage()

    def is_used_up(self) -> bool:
        share = self.spare_share()
        if share < 0:
            share = (self.available_bytes() - COPIES * self.held_weight()) / self.allowance_bytes()
        return share < REFUSE_BELOW

    def note_garbage(self) -> None:
        self.has_new_garbage = True

    def is_short(self) -> bool:
        return self.spare_share() < WAIT_BELOW

    def has_spare_room(self) -> bool:
        return self.spare_share() > CATCH_UP_ABOVE

    # -- full or not --------------------------------------------------------------------------

    def headroom_bytes(self) -> int:
        """Return the free space that writes need to resume. While more is coming they wait for more, since a
        step may still take that of one table. Afterwards one step of the log, and its flush, are enough."""
        least = 2 * max(STEP_BYTES, int(self.engine.options.log_reserve_bytes))
        if self.background.steps_running or self.is_reclaiming or self.has_new_garbage:
            return max(least, self.least_allowance_bytes) + self.largest_table_bytes
        return least

    def has_free(self, count: int) -> bool:
        """Fill the reserve, and return whether so many bytes can be allocated beside it."""
        size = max(self.reserve.held_bytes, self.wanted_bytes())
        try:
            return self.reserve.grow_to(size + count)
        finally:
            self.reserve.shrink_to(size)

    def check_room(self, least_free_bytes: int) -> None:
        """Notice a disk that other files have filled, before a write does."""
        wanted = self.wanted_bytes()
        is_evident = self.free_bytes() >= least_free_bytes + wanted and not self.has_quota
        has_room = self.reserve.grow_to(wanted) if is_evident else self.has_free(least_free_bytes)
        if not (has_room and self.reserve.take_inodes()):
            self.become_full()

    def become_full(self) -> None:
        self.store.is_full = self.store.was_full = self.has_new_garbage = True
        self.disk.kept_bytes = max(self.disk.kept_bytes, self.wanted_bytes())
        self.has_quota |= self.free_bytes() >= self.wanted_bytes() + self.headroom_bytes()
        self.quota_bytes = self.used_bytes() if self.has_quota else 0
        self.dead_data = self.estimate().summary()
        self.full_s = self.loop.time()
        self.wait_until_s = self.full_s + WAIT_S_MAX
        self.became_full.set()
        self.reserve.release(STEP_BYTES)   # the log file may be on the same disk
        log.error("%s: %s, so writes that add data are refused. %s. %s", self.engine.path, FULL,
                  self.remedy(), self.dead_data)

    def resume(self) -> bool:
        """Take all writes again if there is room, and return whether there is."""
        if not (self.has_free(self.headroom_bytes()) and self.reserve.take_inodes()):
            return False
        self.store.is_full, self.disk.kept_bytes = False, 0
        self.became_full.clear()
        log.warning("%s: the disk has room again, and writes are accepted", self.engine.path)
        return True

    def note_shortage(self) -> None:
        """The folder is near its bound: garbage goes as early as on a full disk, and the reserve keeps little
        more than it needs."""
        self.store.was_full, self.full_s = True, self.loop.time()
        if not (self.store.is_full or self.disk.kept_bytes):
            kept_bytes = self.wanted_bytes() + int(self.engine.options.log_bytes_max)
            self.reserve.release(SHRINK_BYTES_MAX, kept_bytes)

    def remedy(self) -> str:
        copies = [path for path in (os.path.join(self.engine.path, name) for name in (CHECKPOINT, KEPT_LOG))
                  if os.path.isdir(path)]
        if not copies:
            return REMEDY
        return f"{REMEDY}. Deleted data takes space until you remove {' and '.join(copies)}"

    def shown_with(self, stats: dict[str, object]) -> dict[str, object]:
        """Return the engine's statistics together with those of the disk."""
        shown = stats | {"disk_full": self.store.is_full, "disk_reserve_bytes": self.reserve.held_bytes}
        if self.store.is_full and not stats["refused"]:
            shown["refused"] = f"the disk is full. {self.remedy()}"
        return shown

    # -- regular work -------------------------------------------------------------------------

    async def watch_forever(self) -> None:
        while not self.background.stopping:
            began_s = self.loop.time()
            try:
                self.look()
                if self.store.is_full:     # without fallocate, a look writes all the space that it finds
                    await asyncio.sleep(min(REST_S_MAX, RECLAIM_REST * (self.loop.time() - began_s)))
            except OSError as error:
                log.warning("cannot keep %s: %s", self.reserve.path, error)
                await asyncio.sleep(RECLAIM_AGAIN_S)
            await asyncio.sleep(until_next(self.loop, FULL_LOOK_S if self.store.is_full else LOOK_S))

    def look(self) -> None:
        is_quiet, self.position = self.position == self.engine.written_position, self.engine.written_position
        was_full = self.store.is_full
        self.note_room(self.wanted_bytes())
        self.engine.take_loads()           # nobody waits for these now, and they keep old tables open
        self.reserve.trim_spares(max(self.disk.kept_bytes, self.wanted_bytes()))
        if self.disk.kept_bytes and not was_full:          # a step has drawn on the reserve
            self.has_quota |= self.free_bytes() > self.table_bytes + self.wanted_bytes()
        if not self.background.steps_running:
            self.disk.drawn_bytes = 0
        if was_full:
            self.dead_data = self.estimate().summary()
            self.disk.kept_bytes = max(self.disk.kept_bytes, self.wanted_bytes())
            self.full_s = self.loop.time()
            if not self.is_short():
                self.wait_until_s = self.full_s + WAIT_S_MAX
            if not self.resume() and self.has_new_garbage and self.is_short():
                self.engine.try_seal()     # deletes wait for this flush, but not for the rewrites under way
        elif not self.background.steps_running:
            self.store.was_full &= self.loop.time() < self.full_s + AFTERMATH_S
            self.disk.kept_bytes = 0
            self.check_room(STEP_BYTES)
            self.on_growth()
            if is_quiet and not self.store.is_full:
                self.reserve.release(SHRINK_BYTES_MAX, self.wanted_bytes())
        if was_full or self.engine.schedule.excused_tables:
            self.engine.schedule.reconsider()
            self.background.step_soon()
            self.background.driver.resume_room_waiters()

    async def reclaim_forever(self) -> None:
        due_s = 0.0
        while not self.background.stopping:
            await self.became_full.wait()
            if not self.has_new_garbage and self.loop.time() < due_s:
                await asyncio.sleep(FULL_LOOK_S)
                continue
            began_s, compactions = self.loop.time(), self.engine.schedule.counters["compactions"]
            self.has_new_garbage, self.is_reclaiming = False, True
            try:
                await self.reclaimer.wait_for_steps()
                share = LAST_GARBAGE_SHARE if self.is_short() else GARBAGE_SHARE
                await self.reclaimer.reclaim_all(Pass(share))
                await self.reclaimer.wait_for_steps()
                if self.engine.schedule.counters["compactions"] != compactions:
                    self.note_garbage()    # tombstones become garbage when what they hid is gone
            finally:
                self.is_reclaiming = False
            due_s = self.loop.time() + max(RECLAIM_AGAIN_S, RECLAIM_REST * (self.loop.time() - began_s))
            await asyncio.sleep(FULL_LOOK_S)


def total_bytes(directory: str) -> int:
    """Return the size of the file system that holds a directory, or will hold it."""
    path = os.path.abspath(directory)
    while not os.path.exists(path):
        path = os.path.dirname(path)
    space = os.statvfs(path)
    return space.f_blocks * space.f_frsize
