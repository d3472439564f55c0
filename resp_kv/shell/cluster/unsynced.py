"""A file that tells a member's next start whether it is suspect (cluster/repair/suspect.py).

What a killed process has written stays with the kernel, so it is lost only together with the boot, with the
file system's superblock, or by a failed fsync.

    no file            all that was acknowledged is synced: after a clean stop, or with `appendfsync always`
    this boot's id     some of it may be in the kernel's hands only
    anything else      the start is suspect. A failed fsync empties the file, which needs no fsync itself.
                       A salvage, a restore and a rollback (shell/rollback/) write their names into it

A file system that has shut down lets nobody empty the file. So a second file names the superblock that holds
the unsynced writes (shell/superblock.py), and a start under another superblock is suspect as well.

After a suspect start both files stay as they are until the store has synced the state that follows from it.
"""

import asyncio
import contextlib
import logging
import os
import secrets
from typing import Any

from resp_kv.shell.durable_file import read_file, replace_file
from resp_kv.shell.storage.own_files import (
    RESTORED,
    ROLLED_BACK,
    SALVAGED,
    SUPERBLOCK_FILE,
    UNSYNCED_FILE,
)
from resp_kv.shell.superblock import superblock_id

log = logging.getLogger("resp_kv.cluster")

BOOT_ID_PATH = "/proc/sys/kernel/random/boot_id"
LOOK_S = 0.05
CAUSES = {b"": "an fsync has failed", SALVAGED: "its folder was salvaged",
          ROLLED_BACK: "its folder is an older copy", RESTORED: "its folder is from a backup or a checkpoint"}


def boot_id() -> bytes:
    """Where the system does not tell, every process counts as another boot."""
    with contextlib.suppress(OSError):
        if found := read_file(BOOT_ID_PATH):
            return bytes(found)
    return secrets.token_hex(16).encode()


def make_next_start_suspect(directory: str) -> None:
    try:
        with open(os.path.join(directory, UNSYNCED_FILE), "wb"):
            pass
    except OSError as error:
        log.error("cannot write %s (%s). Unless this node stops cleanly, put an empty file of that name into "
                  "its folder before it starts again, or it may vouch for writes that it has lost",
                  UNSYNCED_FILE, error)


class UnsyncedFile:
    """`server` is the Server. Raises OSError."""

    def __init__(self, server: Any) -> None:
        self.server, self.engine, self.config = server, server.engine, server.config
        self.path, self.boot_id = os.path.join(server.directory, UNSYNCED_FILE), boot_id()
        self.superblock_path = os.path.join(server.directory, SUPERBLOCK_FILE)
        self.superblock_id = superblock_id(server.directory)
        cause = self.cause_of_suspicion()
        self.is_suspect = bool(cause)
        self.is_restored = cause == CAUSES[RESTORED]
        self.is_rolled_back = False        # only the next start deals with that
        self.unsynced_position = 0         # up to there the log may have been acknowledged without a sync
        if self.is_suspect:
            log.warning("%s, so this node may have lost its latest writes. It counts for no read or vote "
                        "until it has caught up with the other replicas", cause)
        self.update()
        self.config.subscribe("appendfsync", lambda _: self.follow_policy())
        server.background.on_failed_fsync = self.note_failure

    def cause_of_suspicion(self) -> str:
        """Return why this start is suspect, or "" if it is not."""
        found = read_file(self.path)
        if found is None:
            return ""
        if found != self.boot_id:
            return CAUSES.get(found, "the machine went down while this node ran")
        if self.superblock_id and read_file(self.superblock_path) not in (None, self.superblock_id):
            return "its file system was mounted again after an unclean stop"
        return ""

    async def follow_start(self, start: Any) -> None:
        """`start` is the node's SuspectStart."""
        while start.is_pending:
            await asyncio.sleep(LOOK_S)
        if self.is_suspect and start.is_stored and await self.is_log_synced() and not self.is_rolled_back:
            self.is_suspect = False
            self.update()

    def follow_policy(self) -> None:
        self.unsynced_position = self.engine.written_position
        self.update()
        self.server.start(self.update_when_synced())

    async def update_when_synced(self) -> None:
        if await self.is_log_synced():
            self.update()

    async def is_log_synced(self) -> bool:
        self.server.driver.go_on_woken()   # a turn, at whose end all writes have reached the log
        try:
            await self.server.sync_log()
        except OSError:
            return False
        return not self.engine.stats()["refused"]

    def update(self) -> None:
        if self.is_suspect:
            return
        if self.config.get("appendfsync") == "always" and (
                self.engine.synced_position >= self.unsynced_position):
            self.remove()
            return
        try:
            self.note_superblock()
            replace_file(self.path, self.boot_id)
        except OSError:                    # as on a full disk. A clean stop still removes the file
            make_next_start_suspect(self.server.directory)

    def note_superblock(self) -> None:
        if self.superblock_id:
            replace_file(self.superblock_path, self.superblock_id)
        else:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.superblock_path)

    def note_failure(self) -> None:
        self.is_suspect = True
        make_next_start_suspect(self.server.directory)

    def note_rollback(self) -> None:
        """Raises OSError."""
        self.is_suspect = self.is_rolled_back = True
        replace_file(self.path, ROLLED_BACK)

    def remove(self) -> None:
        """Call it when all is synced, and nothing more is acknowledged without a sync."""
        if not self.is_suspect:
            with contextlib.suppress(OSError):
                os.unlink(self.path)
                os.unlink(self.superblock_path)
