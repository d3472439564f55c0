"""Copying doubtful keys (target/doubts.py) from the source, while the stream goes on.

A key is read at an offset that is not known, but lies between what is applied and what the source reports
afterwards. If the stream up to there does not name the key, the value is that of the present offset too, and
replaces the target's. A key that keeps changing is copied at the switch, when the source is quiet.
"""

import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress

from redis import RedisError, ResponseError

from resp_kv.cli.output import escape
from resp_kv.cli.transfer.dumps import read_dumps
from resp_kv.cli.transfer.follow.applying import with_target_clock
from resp_kv.cli.transfer.follow.source.shards import Source
from resp_kv.cli.transfer.follow.steps import Steps
from resp_kv.cli.transfer.follow.target.doubts import Doubt
from resp_kv.cli.transfer.follow.target.lanes import BATCH_BYTES
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN
from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.content import batched

PERIOD_S = 1.0
KEYS_AT_ONCE, KEYS_EACH_PERIOD, KEYS_SHOWN = 32, 2000, 10


class Repairs:
    """`catch_up` applies all that the source has, or raises RedisError. `obstacle` says why the source could
    not be read at the last try."""

    def __init__(self, source: Source, steps: Steps, catch_up: Callable[[], None]) -> None:
        self.source, self.catch_up, self.pulse = source, catch_up, steps.pulse
        self.target, self.doubts = steps.target, steps.target.doubts
        self.origins = {there: here for here, there in steps.scope.numbers.items()}
        self.ahead_ms = self.target.nodes.clock_offset_ms - source.clock_offset_ms
        self.tried_s = float("-inf")
        self.obstacle = ""

    def tend(self, *, is_replica: bool) -> None:
        """Now and then, copy some keys that have been left alone since the last time. There is no
        pause while many are waiting and some get copied.

        A replica hides a key whose time has passed, though its master may have prolonged that."""
        if not self.doubts or time.monotonic() - self.tried_s < PERIOD_S:
            return
        resting = [(database, doubt, list(doubt.keys - doubt.touched)[:KEYS_EACH_PERIOD])
                   for database, doubt in self.doubts.of.items()]
        for doubt in self.doubts.of.values():
            doubt.touched.clear()
        with suppress(RedisError):
            for database, doubt, keys in resting:
                self.copy(database, doubt, keys, trusts_absence=not is_replica)
        has_backlog = any(len(keys) == KEYS_EACH_PERIOD and not doubt.keys.issuperset(keys)
                          for _, doubt, keys in resting)
        self.tried_s = time.monotonic() - PERIOD_S * has_backlog

    def copy_all(self) -> None:
        """Raises RedisError."""
        for database, doubt in list(self.doubts.of.items()):
            doubt.touched.clear()
            self.copy(database, doubt, list(doubt.keys), trusts_absence=True)

    def complaint(self) -> str:
        names = sorted([(database, key) for database, doubt in self.doubts.of.items() for key in doubt.keys])
        listed = ", ".join([f"{escape(key[:NAME_BYTES_SHOWN])} in database {self.origins[database]}"
                            for database, key in names[:KEYS_SHOWN]])
        return (f"{len(names)} keys may differ from the source's, since their commands cannot be replayed "
                f"exactly: {listed}{' and others' * (len(names) > KEYS_SHOWN)}. They {self.obstacle}. Give "
                "its user +dump +pttl +select and all keys, or delete them there")

    def copy(self, database: int, doubt: Doubt, keys: Sequence[bytes], *, trusts_absence: bool) -> None:
        for some in batched(keys, len, KEYS_AT_ONCE, BATCH_BYTES):
            values = self.read(database, some)
            if self.obstacle and all(value.error for value in values):
                return
            self.catch_up()
            if self.doubts.of.get(database) is not doubt:      # it has been flushed or swapped
                return
            settled = [value for value in values if value.key in doubt.keys and value.key not in doubt.touched
                       and not value.error and (value.exists or trusts_absence)]
            for value in settled:
                self.write(database, value)
            self.target.apply_queued()
            doubt.remove([value.key for value in settled])
            self.doubts.store_removed()
            self.pulse()

    def read(self, database: int, keys: Sequence[bytes]) -> list[Value]:
        server = self.source.server
        try:
            with closing(Pipeline(server, self.origins[database], self.source.address_of(0))) as pipeline:
                values = read_dumps(pipeline, keys)
        except ResponseError as error:     # such as a denied SELECT
            values = [Value(key, None, error=f"cannot be read from {server.name}: {error}") for key in keys]
        self.obstacle = next((escape(value.error) for value in values if value.error), "")
        return values

    def write(self, database: int, value: Value) -> None:
        words: list[bytes] | None = [b"DEL", value.key]
        if value.exists:
            deadline_ms = value.deadline_ms and max(value.deadline_ms + self.ahead_ms, 1)
            value = with_target_clock(value, self.ahead_ms)._replace(deadline_ms=deadline_ms)
            words = self.target.small_form(database, value)
        if words is not None:
            self.target.lanes.add(database, [value.key], words)
        if words is None or self.target.lanes.is_full:
            self.target.apply_queued()
        if words is None:
            self.target.write_large(database, value, self.pulse)
