"""Replacing the followed databases by the snapshots of the source's shards."""

from collections.abc import Callable, Sequence
from typing import IO

from redis import ResponseError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, warn
from resp_kv.cli.transfer.file_reader import FileText
from resp_kv.cli.transfer.follow.errors import WITHOUT_FOLLOWING
from resp_kv.cli.transfer.follow.scope import Scope
from resp_kv.cli.transfer.follow.target.databases import Databases
from resp_kv.cli.transfer.follow.target.keys import PREFIX
from resp_kv.cli.transfer.rdb_file import RdbFile
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN

PULSE_BYTES = 256 << 10


class Snapshots:
    """The constructor checks every byte, and raises Failure for what cannot be copied, before any write.

    `pulse` is called often, and only while nothing is queued. `done_bytes` counts up to `size`."""

    def __init__(self, files: Sequence[IO[bytes]], scope: Scope, pulse: Callable[[], None]) -> None:
        self.scope, self.pulse = scope, pulse
        self.done_bytes = self.pulsed_bytes = self.keys = 0
        self.libraries: dict[bytes, None] = {}
        self.files = [RdbFile("the source's snapshot", FileText(file), WITHOUT_FOLLOWING) for file in files]
        surveys = [file.survey(0, self.check_progress) for file in self.files]
        self.size, self.done_bytes = sum([file.size for file in self.files]), 0
        for file, (databases, libraries) in zip(self.files, surveys, strict=True):
            self.libraries |= dict.fromkeys(libraries)
            for warning in file.warnings():
                warn(warning)
            for database in filter(scope.has, sorted(databases)):
                if value := file.unsupported.get(database):
                    raise Failure(
                        f"the key {escape(value.key[:NAME_BYTES_SHOWN])} in database {database} of the "
                        f"source has the type {value.unsupported}, which resp-kv does not have. Delete such "
                        "keys there, or import without --follow, which copies all others")

    def check_progress(self, count: int) -> None:
        self.advance(count)
        if self.done_bytes - self.pulsed_bytes > PULSE_BYTES:
            self.pulsed_bytes = self.done_bytes
            self.pulse()

    def advance(self, count: int) -> None:
        self.done_bytes += count

    def load(self, target: Databases, ahead_ms: int) -> None:
        """Write all libraries and keys, also those that have expired: the stream may name them."""
        for code in self.libraries:
            try:
                target.nodes.call(target.home, "FUNCTION", "LOAD", "REPLACE", code)
            except ResponseError as error:
                first_line = escape(code[:NAME_BYTES_SHOWN].partition(b"\n")[0])
                raise Failure(f"the target refuses the library {first_line}: {escape(error)}") from None
        for file in self.files:
            for number, value in file.keys(self.advance):
                if (database := self.scope.numbers.get(number)) is None or value.key.startswith(PREFIX):
                    continue
                value = value.shifted(ahead_ms)
                if (words := target.small_form(database, value)) is not None:
                    target.lanes.add(database, [value.key], words)
                if words is None or target.lanes.is_full:
                    target.deadlines.flush()
                    self.pulse()
                if words is None:
                    target.write_large(database, value, self.pulse)
                self.keys += 1
        target.deadlines.flush()
