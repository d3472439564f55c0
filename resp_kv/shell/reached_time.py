"""Keeps the time that clients have seen on the disk, in the file of cluster/members/system_time.py.

Expiry writes nothing. If a node is killed and its clock is set back, a key that expired after the last write
would therefore return. So while commands come and nothing is stored, the file is overwritten once a second.
That needs no sync, since an older content is only a weaker bound.

While there is a shift, any start may go on from the file's time, even if no clock is set. The file is then
written and synced every second.
"""

import os
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from cluster.members.system_time import FILE, SystemTime
from cluster.versions.hlc import wall_ms
from resp_kv.shell.lone_time import keep_file

PERIOD_MS = 1000


class ReachedTime:
    def __init__(self, directory: str, system_time: SystemTime, engine: Any, traffic: Any) -> None:
        self.directory, self.system_time, self.engine, self.traffic = directory, system_time, engine, traffic
        self.thread = ThreadPoolExecutor(1, "time")
        self.write: Future[None] | None = None
        self.commands = 0                  # that had run at the last write
        self.written_ms = 0

    def tick(self) -> None:
        now_ms = self.system_time.clock.now_ms
        if now_ms < self.written_ms + PERIOD_MS or (self.write and not self.write.done()):
            return
        is_shifted = self.system_time.shift_ms > 0
        if not is_shifted and (self.traffic.commands == self.commands
                               or now_ms < wall_ms(self.engine.greatest_hlc) + PERIOD_MS):
            return
        if content := self.system_time.reached():
            self.commands, self.written_ms = self.traffic.commands, now_ms
            self.write = self.thread.submit(self.overwrite, content, syncs=is_shifted)

    def overwrite(self, content: bytes, *, syncs: bool) -> None:
        """A later time is never shorter. A file that is missing is still being made."""
        with suppress(OSError), open(os.path.join(self.directory, FILE), "r+b", buffering=0) as file:
            file.write(content)
            if syncs:
                os.fdatasync(file.fileno())

    def stop(self) -> None:
        self.thread.shutdown()
        if content := self.system_time.reached():
            keep_file(self.directory, FILE, content)
