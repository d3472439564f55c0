"""Finding the error of an XREADGROUP BLOCK with streams of several slots, before any of them is read.

Each slot is read by itself, and what a consumer has been given cannot be taken back. But Redis refuses the
entire command for the first stream that lacks the group, has another type or has a bad id. So each stream is
first asked for none of its pending entries. A slot that does not answer is left to the read.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.atomic.task import Levels
from cluster.quorum.failure import as_failure
from resp_kv.commands.streams import ids
from resp_kv.commands.streams.reading import LAST_OF_GROUP, ReadOptions
from resp_kv.commands.table import COMMANDS
from resp_kv.errors import CommandError
from resp_kv.routing.scatter import failure_in

ENDINGS = {"NOGROUP": " in XREADGROUP with GROUP option", "WRONGTYPE": ""}     # of the command's error


class GroupCheck:
    """It asks the streams with these `names`, and calls `then(the command's error, or None)`."""

    def __init__(self, router: Any, client: Any, args: list[bytes], names: set[bytes],
                 then: Callable[[CommandError | None], None]) -> None:
        self.router, self.client, self.then = router, client, then
        options: Any = ReadOptions(args, "xreadgroup")
        self.group = options.group
        self.unasked: list[bytes] = []
        self.failures: dict[int, Any] = {}         # or None, by the place among those that are being asked
        self.id_error: CommandError | None = None
        for name, word in zip(options.keys, options.ids, strict=True):
            if name in names and self.id_error is None:
                self.unasked.append(name)
                self.id_error = error_of_id(word)

    def ask(self) -> None:
        """While misses are events, no stream is asked behind one that fails."""
        count = 1 if "m" in self.router.node.observers.events.chosen else len(self.unasked)
        names, self.unasked = self.unasked[:count], self.unasked[count:]
        self.failures = {}
        for number, name in enumerate(names):
            job = self.router.job_of(self.client, COMMANDS[b"xpending"],
                                     [b"XPENDING", name, self.group, b"-", b"+", b"0"])
            own = job.levels               # a lower read level could miss a new group
            job.levels = Levels(own.write, own.write, own.read_timeout_ms, own.write_timeout_ms, own.flags)
            self.router.run(job, partial(self.hear, number, len(names)))

    def hear(self, number: int, count: int, reply: bytes | None, error: Any) -> None:
        self.failures[number] = as_failure(error) if error else failure_in(reply or b"")
        if len(self.failures) < count:
            return
        for failure in map(self.failures.get, range(count)):
            if failure is not None and failure.code in ENDINGS:
                self.then(CommandError(failure + ENDINGS[failure.code]))
                return
        if self.unasked and not self.client.closed:
            self.ask()
        else:
            self.then(self.id_error)


def error_of_id(word: bytes) -> CommandError | None:
    if word in (b"$", b"+"):
        return CommandError(LAST_OF_GROUP.format(word.decode()))
    try:
        if word != b">":
            ids.parsed(word)
    except CommandError as error:
        return error
    return None
