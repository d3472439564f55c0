"""Keeps the settings and users of one process equal to those of the others behind its port.

    lock the record, apply what is new in it, run the command, write the result, unlock, signal the others

So changes have one order, and each sees all earlier ones. The reply waits until every process that serves has
applied the change. One that does not serve reads the record when it starts, and each looks at the record's
version before it accepts a connection.

The fields of the record are those of settings.py, users.py and config_file.py, and `resets`, which counts
CONFIG RESETSTAT.
"""

import os
import signal
from collections import deque
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from cluster.timing import timers
from resp_kv.commands.portions import UNTIL_WOKEN
from resp_kv.commands.server.config import reset_statistics
from resp_kv.errors import CommandError
from resp_kv.member.peer_calls import CLIENT_IDS_A_MEMBER
from resp_kv.shell.processes import config_file, settings
from resp_kv.shell.processes.record import Fields, Status
from resp_kv.shell.processes.start import Place
from resp_kv.shell.processes.users import GroupUsers
from resp_kv.shell.tls import FILES
from resp_kv.users.versions import Values

LOOK_MS = 2


class ProcessGroup:
    """Make it before the node's LocalMember, and call `begin` before the node serves."""

    changed_signal = signal.SIGURG     # ignored by default, so it cannot end a process that is restarting

    def __init__(self, place: Place, node: Any) -> None:
        self.place = place
        self.record = place.record
        self.node = node
        self.users = GroupUsers(node, self.record.read()[1])
        self.version = 0                           # of `fields`, which are in force here; 0 before `begin`
        self.fields: Fields = {}
        self.changes: Fields | None = None         # what will be written; None without the lock
        self.refused: dict[int, str] = {}          # changes that this process still has to undo
        self.has_stored = False
        self.rewrites = 0                          # as many as the record knows of
        self.sets: deque[tuple[int, int]] = deque(maxlen=settings.REFUSALS_MAX)     # (command's key, version)

    def begin(self) -> None:
        self.record.set_serving(self.place.number, True)
        self.tick()
        self.write_news()

    def end(self) -> None:
        self.record.set_serving(self.place.number, False)

    def tick(self) -> None:
        """Also write what this process has learnt in other ways, such as users from another machine."""
        self.catch_up()
        if self.refused or self.users.has_news():
            self.write_news()
        if self.node.others.shared_users is not None and not self.has_stored:
            self.has_stored = True
            self.node.others.shared_users.saved.store()   # it could not write the common files while it began
        self.report()

    def write_news(self) -> None:
        with suppress(CommandError), self.changing():          # a later tick or change tries again
            pass

    # -- the changes of others ----------------------------------------------------------------

    def catch_up(self) -> None:
        if self.record.version != self.version:
            self.apply()
            self.report()

    def apply(self) -> None:
        known_version, known = self.version, self.fields
        self.version, self.fields = self.record.read()
        self.refused |= settings.apply(self.node.config, self.fields, known_version)
        if known_version and self.fields.get("resets") != known.get("resets"):
            reset_statistics(self.node)
        self.users.apply(known, self.fields)

    def report(self) -> None:
        status = Status(self.version, self.node.client_id_base // CLIENT_IDS_A_MEMBER - 1)
        if not self.refused and status != self.record.status(self.place.number):
            with suppress(OSError):                # the others then say that it has not confirmed
                self.record.set_status(self.place.number, status)

    # -- changes here -------------------------------------------------------------------------

    @contextmanager
    def changing(self) -> Iterator[None]:
        """Let a block, which must not pause, change settings, users or their files. Raises CommandError."""
        if self.changes is not None:
            yield
            return
        try:
            self.record.lock()
        except OSError as error:
            raise CommandError(f"TRYAGAIN {error.strerror}; nothing was changed") from None
        try:
            self.changes = {}
            self.catch_up()
            self.undo_refused()
            try:
                yield
            finally:
                self.publish()
        finally:
            self.changes = None
            self.record.unlock()

    def set(self, client: Any, args: list[bytes]) -> None:
        """Run a CONFIG SET, inside `changing`. A relative path begins in the `dir` of the server."""
        folder = os.fsencode(self.place.folder)
        names = self.node.config.set([
            (name, os.path.join(folder, text) if text and os.fsdecode(name).lower() in FILES else text)
            for name, text in zip(args[2::2], args[3::2], strict=True)])
        self.add(settings.after_set(self.node.config, self.fields, names, self.version + 1))
        self.sets.append((key_of(client, args), self.version + 1))

    def note_reset(self) -> None:
        self.add({"resets": self.fields.get("resets", 0) + 1})

    def user_edits_among(self, keys: list[str], values: Values) -> list[str]:
        return self.users.edits_among(keys, values)

    def server_lines(self) -> dict[str, list[str]]:
        return config_file.server_lines(self.fields)

    def undo_refused(self) -> None:
        if self.refused:
            self.add(settings.after_refusal(self.node.config, self.fields, self.refused, self.version + 1))
            self.publish()
            self.refused = {}

    def add(self, changes: Fields) -> None:
        assert self.changes is not None, "the record is changed without its lock"
        self.changes |= changes

    def publish(self) -> None:
        if self.rewrites != self.node.config.rewrites:
            self.rewrites = self.node.config.rewrites
            self.add(config_file.after_rewrite(self.fields))
        self.add(self.users.news(self.fields))
        if not self.changes:
            return
        changes, self.changes = self.changes, {}
        try:
            self.version = self.record.write(self.fields | changes)
        except OSError as error:
            raise CommandError(f"ERR done, but only in this process: {error.strerror}") from None
        self.fields = self.fields | changes
        self.users.note_written(changes)
        self.report()
        for process_id in filter(None, map(self.record.process_id, self.place.others)):
            with suppress(ProcessLookupError):
                os.kill(process_id, self.changed_signal)

    # -- replies ------------------------------------------------------------------------------

    def wait(self, client: Any) -> Generator[int, None, list[int]]:
        """Pause a client's command until the others have applied all changes so far, and the undoing of those
        that one of them has refused. Return the numbers of the processes that have not."""
        end_ms = self.node.monotonic_ms + max(timers.PEER_CALL.near_ms,
                                              self.node.config.get("write-request-timeout"))
        while True:
            version, refusals = self.version, self.fields.get("refusals")
            while (late := self.behind(version)) and self.node.monotonic_ms < end_ms:
                self.node.host.call_later(LOOK_MS, partial(self.node.traffic.woken.append, client))
                yield UNTIL_WOKEN
            self.catch_up()
            if late or self.fields.get("refusals") == refusals:
                return late

    def behind(self, version: int) -> list[int]:
        return [number for number in self.place.others
                if self.record.status(number).version < version and self.record.process_id(number)]

    def error_of(self, client: Any, args: list[bytes], late: list[int]) -> CommandError | None:
        """Return what a command has to say in place of its reply, given the result of `wait`."""
        version = dict(self.sets).get(key_of(client, args))
        if reason := dict(self.fields.get("refusals", ())).get(version):
            return CommandError(f"{reason} (in another process; only users and passwords stay changed)")
        if not late:
            return None
        return CommandError(f"ERR done on this node, but process {', '.join(map(str, late))} of this port "
                            "has not confirmed it; it catches up when it runs again")

    def members(self) -> list[int]:
        """Return the cluster's numbers of the other processes that read the record."""
        return [status.member for status in map(self.record.status, self.place.others) if status.version]


def key_of(client: Any, args: list[bytes]) -> int:
    """Return what tells a command from others without keeping its passwords."""
    return hash((id(client), *args))
