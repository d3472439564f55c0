"""Copies of all that a node holds, made of hard links: they take no time, and no space until compaction has
replaced the tables.

    DIR/checkpoint       renewed by SAVE and BGSAVE, for whoever copies files himself
    DIR/kv-backup.tmp    as everything was at one moment, for KV.BACKUP, which reads it piece by piece

A backup is made in two steps. `begin_backup` links the tables, which takes each node its own time. Then all
nodes are given one timestamp that is later than all their tables, and `cut_backup` adds the log since. A
restore replays it up to that timestamp. Whoever made a backup and went away does not hold space for ever: a
copy that nobody has read for a while is forgotten.

No damage goes into a backup. It waits for lost ranges to be mended, and each file is checked before its
first piece is read.
"""

import asyncio
import os
import shutil
from pathlib import Path

from engine.errors import DamagedFile, EngineError
from engine.files.file_names import number_of, segment_name
from engine.rescue.inspection import damage_in_log, first_damage
from engine.tables.table import Table
from resp_kv.shell.storage.own_files import (
    BACKUP,
    CHECKPOINT,
    HOLDINGS_FILE,
    SMALL_FILES,
    check_replaceable,
)

AHEAD_MS_MAX = 60_000
LOOK_S = 0.005
IDLE_S = 600.0
MENDING_S = 30.0
BUSY_S = 30.0                # so long nobody else begins one


class Copies:
    def __init__(self, disk, damage, background, node):
        self.disk, self.engine, self.background, self.node = disk, damage.engine, background, node
        self.damage = damage
        self.directory, self.loop, self.clock = disk.directory, background.loop, background.clock
        self.backup = os.path.join(self.directory, BACKUP)
        self.moment_ms, self.read_s = 0, 0.0
        self.first_segment = None          # of the log behind the backup's tables, until it is cut
        self.saves = 0                     # under way: they would get an ingested table without its merges
        self.engine.schedule.keep_ingested = disk.keep_ingested
        shutil.rmtree(self.backup, ignore_errors=True)
        node.config.subscribe("log-keep-bytes", self.keep_log)

    def keep_log(self, bytes_max):
        self.disk.bytes_max = bytes_max
        self.loop.run_in_executor(None, self.disk.trim)

    async def save(self, copy):
        """Move everything written so far to tables; with `copy`, renew the checkpoint too."""
        self.saves += 1
        try:
            await self.empty_memory()
            if copy:
                await self.link_all(os.path.join(self.directory, CHECKPOINT))
        finally:
            self.saves -= 1
        self.node.host.note_saved()

    async def empty_memory(self, moment_ms=0):
        """What is in it at that time goes to tables."""
        while self.engine.stats()["sealed_bytes"]:       # an older flush is under way
            await self.step()
        while self.node.now_ms < moment_ms:
            await asyncio.sleep(min(LOOK_S, (moment_ms - self.node.now_ms) / 1000))
        self.engine.seal()
        while self.engine.stats()["sealed_bytes"]:
            await self.step()

    async def step(self):
        self.background.step_soon()
        await asyncio.sleep(LOOK_S)
        if (error := self.engine.schedule.errors.get("flush")) is not None:
            raise OSError(str(error))

    async def link_all(self, path):
        """Returns the number of the first log segment that is not in these tables."""
        async with self.background.no_steps():
            await self.loop.run_in_executor(None, self.renew, path)
            return self.engine.manifest.state.log

    def renew(self, path):
        """That folder becomes a copy of everything; the old one goes."""
        fresh = path + ".new"
        check_replaceable(Path(path))
        check_replaceable(Path(fresh))
        shutil.rmtree(fresh, ignore_errors=True)
        self.engine.link_tables(fresh)
        self.copy_small_files(fresh)
        shutil.rmtree(path, ignore_errors=True)
        self.disk.rename(fresh, path)

    def copy_small_files(self, folder, *more):
        for name in (*SMALL_FILES, *more):
            if os.path.exists(os.path.join(self.directory, name)):
                self.disk.reserve.spend_on(shutil.copy2, os.path.join(self.directory, name), folder)

    # -- backups ------------------------------------------------------------------------------

    async def begin_backup(self, moment_ms):
        now_ms, now_s = self.node.now_ms, self.loop.time()
        if moment_ms > now_ms + AHEAD_MS_MAX:
            raise EngineError(f"{moment_ms} is more than a minute ahead of this node's time, {now_ms}")
        if self.moment_ms and now_s - self.read_s < BUSY_S:
            raise EngineError(f"a backup of {self.moment_ms} is being read: wait, or end it with "
                              f"KV.BACKUP END {self.moment_ms}")
        self.moment_ms, self.read_s = moment_ms or now_ms, now_s
        self.first_segment, self.disk.keeps_all = None, True
        try:
            await self.await_mending(MENDING_S)
            await self.empty_memory(self.moment_ms)
            self.first_segment = await self.link_all(self.backup)
            await self.await_mending(0)
        except BaseException:
            self.moment_ms, self.disk.keeps_all = 0, False
            raise
        self.read_s = self.loop.time()
        self.loop.call_later(IDLE_S, self.forget_if_idle, self.moment_ms)
        return self.moment_ms, max(self.clock.last, self.node.now_ms << 16)

    async def await_mending(self, seconds):
        """Raise EngineError unless all tables are whole by then, as far as is known."""
        end_s = self.loop.time() + seconds * (self.damage.on_loss is not None or not self.engine.losses)
        while self.engine.losses or self.engine.schedule.damaged:
            if self.loop.time() >= end_s:
                raise EngineError("a backup would have damaged data: "
                                  + (self.damage.summary() or "a table has yet to be written anew"))
            await asyncio.sleep(LOOK_S)

    async def check_table(self, name):
        """Raise EngineError if this table of the backup is damaged. The node then mends its own."""
        def find_damage():
            try:
                return first_damage(Table.open(self.disk, self.backup, number_of(name), self.engine.cache))
            except DamagedFile as error:
                return error

        if (damage := await self.loop.run_in_executor(None, find_damage)) is not None:
            own = DamagedFile(os.path.join(self.engine.path, name), damage.offset, damage.reason)
            self.damage.meet(own)
            raise EngineError(f"{own}. Repeat the backup when `resp-kv status` says healthy")

    async def check_log(self, name):
        """Raise EngineError if this segment of the backup is damaged. Its writes are in tables, or will be
        before the next backup begins."""
        path = os.path.join(self.backup, name)
        if (damage := await self.loop.run_in_executor(None, damage_in_log, self.disk, path)) is not None:
            raise EngineError(f"{damage}. If the next backup fails as well, drop the kept log: set "
                              "log-keep-bytes to 0 until the folder kept-log is empty")

    async def cut_backup(self, moment_ms, hlc):
        self.check(moment_ms)
        first, self.first_segment = self.first_segment, None
        if first is None:
            raise EngineError("CUT comes once, after START has answered")
        if self.clock.is_credible(hlc):
            self.clock.observe(hlc)        # what this node stamps from now on is behind the cut
            self.clock.stamp()             # and so is what others do when they hear from it
        self.engine.commit()
        sequence = self.engine.stats()["sequence"]
        await self.loop.run_in_executor(None, self.add_log, first)
        log = self.engine.log
        files = await self.loop.run_in_executor(None, listed, self.backup, log.number, log.written)
        return first, sequence, files

    def add_log(self, first):
        self.disk.link_log(self.backup, 0 if self.disk.bytes_max else first)
        self.copy_small_files(self.backup, HOLDINGS_FILE)      # the topology must not be older than the log
        self.disk.keeps_all = False

    async def read(self, moment_ms, name, offset, count):
        self.check(moment_ms)
        self.read_s = self.loop.time()
        if offset == 0 and name.endswith((".sst", ".log")) and number_of(name):
            await (self.check_table if name.endswith(".sst") else self.check_log)(name)
        return await self.loop.run_in_executor(
            None, piece, os.path.join(self.backup, os.path.basename(name)), offset, count)

    async def end_backup(self, moment_ms):
        self.check(moment_ms)
        await self.forget()

    def check(self, moment_ms):
        if not moment_ms or moment_ms != self.moment_ms:
            raise EngineError(f"there is no backup of {moment_ms} any more: begin again")

    def forget_if_idle(self, moment_ms):
        if self.moment_ms != moment_ms:
            return
        if self.loop.time() - self.read_s < IDLE_S:
            self.loop.call_later(IDLE_S, self.forget_if_idle, moment_ms)
            return
        self.forget()

    def forget(self):
        """Give back the space of the backup; a future."""
        self.moment_ms, self.disk.keeps_all = 0, False
        return asyncio.gather(self.loop.run_in_executor(None, shutil.rmtree, self.backup, True),
                              self.loop.run_in_executor(None, self.disk.trim))


def listed(folder, last_segment, last_bytes):
    """[(name, bytes, ns of the last change), ...]. The log ends after so many bytes of its last segment: the
    zeros behind them, and a prepared segment, are yet to be overwritten."""
    with os.scandir(folder) as files:
        found = [(file.name, file.stat()) for file in files
                 if not (file.name.endswith(".log") and number_of(file.name) > last_segment)]
    return sorted([(name, last_bytes if name == segment_name(last_segment) else about.st_size,
                    about.st_mtime_ns) for name, about in found])


def piece(path, offset, count):
    with open(path, "rb") as file:
        return os.pread(file.fileno(), count, offset)
