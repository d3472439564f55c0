"""Commands that no lane can take: they concern several databases or the server, or are too large for Lua.

A *step* runs alone, between two checkpoints, so only the step itself can be met again after a fault. Most are
idempotent, and are simply repeated. For the others the first checkpoint says that the target needs a new
snapshot, so it gets one if their outcome is never learnt.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from hashlib import sha1

from redis import RedisError, ResponseError

from resp_kv.cli.transfer.follow.effects import INEXACT, Words, is_always_exact, keys_of
from resp_kv.cli.transfer.follow.errors import Resync
from resp_kv.cli.transfer.follow.scope import Scope
from resp_kv.cli.transfer.follow.source.stream import Entry, Stream
from resp_kv.cli.transfer.follow.target.databases import Databases
from resp_kv.cli.transfer.follow.target.keys import RECORD
from resp_kv.cli.transfer.follow.target.lanes import described, refusal
from resp_kv.cli.transfer.follow.target.lease import Phase
from resp_kv.cli.transfer.follow.target.nodes import may_pass
from resp_kv.cli.transfer.follow.target.scripts import AFTER_VERBATIM, BEFORE_VERBATIM
from resp_kv.cli.transfer.values import Value

REPEATABLE = frozenset([b"set", b"mset", b"msetex", b"setrange", b"hset", b"hmset", b"sadd"])
# A script that names one of these may have a result that cannot be replayed (effects.may_differ).
MAY_DIFFER = re.compile(rb"""['"](json\.|(%b)['"])""" % b"|".join(sorted(INEXACT)), re.IGNORECASE)


class Steps:
    """`pulse` is called during long work, while nothing is queued.

    `scripts` has those that EVALSHA may name, by their digests."""

    def __init__(self, scope: Scope, target: Databases, pulse: Callable[[], None]) -> None:
        self.scope, self.target, self.pulse = scope, target, pulse
        self.nodes, self.lease, self.deadlines = target.nodes, target.lease, target.deadlines
        self.scripts: dict[bytes, bytes] = {}

    def checkpoint(self, stream: Stream, offset: int, database: int) -> None:
        self.lease.state.positions[stream.shard] = [stream.feed.replid, offset, database]
        self.lease.renew()

    def forget_position(self) -> None:
        """From now on, a restart begins with a new snapshot."""
        self.lease.state.phase = Phase.LOADING
        self.lease.renew()

    @contextmanager
    def idempotent(self, stream: Stream, entry: Entry) -> Iterator[None]:
        self.target.apply_queued()
        self.checkpoint(stream, entry.start, entry.database)
        self.deadlines.limit_ms()
        try:
            yield
        except ResponseError as error:
            raise refusal(entry.words, error) from None
        self.checkpoint(stream, entry.end, entry.database)
        self.pulse()

    @contextmanager
    def once(self, stream: Stream, entry: Entry, *, is_atomic: bool = True) -> Iterator[None]:
        """If it `is_atomic`, an error reply means that nothing has changed, so a restart may try again."""
        self.target.apply_queued()
        self.deadlines.limit_ms()
        self.lease.state.positions[stream.shard] = [stream.feed.replid, entry.start, entry.database]
        self.forget_position()
        try:
            yield
        except RedisError as error:
            if not isinstance(error, ResponseError) or may_pass(error):
                self.nodes.recover(error)
                raise Resync(f"the target may or may not have applied {described(entry.words)}") from None
            if is_atomic:
                self.lease.state.phase = Phase.FOLLOWING
                self.lease.renew()
            raise refusal(entry.words, error) from None
        self.lease.state.phase = Phase.FOLLOWING
        self.checkpoint(stream, entry.end, entry.database)
        self.pulse()

    # -- keys ---------------------------------------------------------------------------------

    def without_script(self, stream: Stream, entry: Entry, database: int, parts: list[list[bytes]]) -> None:
        for words in parts:
            self.target.lanes.sizes.apply(words[0].lower(), words, words[1:2])
        if entry.name in REPEATABLE:
            with self.idempotent(stream, entry):
                for words in parts:
                    with self.trying(database, words):
                        self.nodes.call(database, *words, key=words[1], is_patient=True)
            return
        with self.once(stream, entry, is_atomic=len(parts) == 1):
            for words in parts:
                with self.trying(database, words):
                    self.nodes.pipeline(database, is_patient=True).call(words[1], tuple(words))

    @contextmanager
    def trying(self, database: int, words: Words) -> Iterator[None]:
        """Ignore the refusal of a command on a doubtful key, since its result is copied."""
        try:
            yield
        except ResponseError as error:
            if may_pass(error) or not self.target.doubts.has_any(database, keys_of(words)):
                raise

    def write_large(self, stream: Stream, entry: Entry, database: int, value: Value) -> None:
        with self.idempotent(stream, entry):
            self.target.write_large(database, value, self.pulse)

    def copy(self, stream: Stream, entry: Entry, database: int, other: int, name: bytes, *,
             is_move: bool) -> None:
        """When a MOVE is repeated after its DEL, the COPY finds no key and changes nothing."""
        key = entry.words[1]
        with self.idempotent(stream, entry):
            self.nodes.call(database, "COPY", key, name, "DB", other, "REPLACE", key=key, is_patient=True)
            self.deadlines.adopt(other, name)
            if is_move:
                self.target.lanes.add(database, [key], [b"DEL", key])
                self.target.lanes.flush()

    def script(self, stream: Stream, entry: Entry, database: int) -> None:
        """Redis 6 replicates a script as it is if `lua-replicate-commands` is off."""
        word = entry.words[1]
        text = self.learn(word) if entry.name == b"eval" else self.scripts.get(word.lower())
        if text is None:
            raise Resync("the source has called a script that it had sent before this process started")
        key = entry.words[3] if int(entry.words[2]) else RECORD
        with self.once(stream, entry._replace(words=[entry.words[0], key]), is_atomic=False):
            wrapped = BEFORE_VERBATIM.encode() + text + AFTER_VERBATIM.encode()
            pipeline = self.nodes.pipeline(database, is_patient=True)
            touched, calls = pipeline.call(key, ("EVAL", wrapped, *entry.words[2:]))
            for name in touched:
                self.deadlines.note_moved(database, name)
            self.note_script(database, text, entry.words[3:3 + int(entry.words[2])], calls)
            self.target.apply_queued()

    def note_script(self, database: int, text: bytes, declared: Words, calls: list[Words]) -> None:
        """All keys of a script are doubtful if anything that it has read or written may differ."""
        keys, doubts = {*declared, *[key for words in calls for key in keys_of(words)]}, self.target.doubts
        is_inexact = not all(is_always_exact(words[0]) for words in calls)
        if is_inexact or MAY_DIFFER.search(text) or doubts.has_any(database, keys):
            doubts.add(database, keys)

    def learn(self, text: bytes) -> bytes:
        self.scripts[sha1(text, usedforsecurity=False).hexdigest().encode()] = text
        return text

    # -- databases and the server ---------------------------------------------------------------

    def flush(self, stream: Stream, entry: Entry, databases: list[int]) -> None:
        if len(self.lease.state.positions) > 1:
            raise Resync("a node of the source has been flushed")
        with self.idempotent(stream, entry):
            self.target.flush(databases)

    def server_wide(self, stream: Stream, entry: Entry) -> None:
        if entry.name == b"flushall":
            self.flush(stream, entry, self.target.numbers)
        elif entry.name == b"swapdb":
            self.swap(stream, entry)
        elif entry.name == b"function":
            with self.idempotent(stream, entry):
                self.function(entry.words[1].upper(), entry.words[2:])
        elif entry.words[1].upper() == b"LOAD":
            self.learn(entry.words[2])
        elif entry.words[1].upper() == b"FLUSH":
            self.scripts.clear()

    def swap(self, stream: Stream, entry: Entry) -> None:
        first, second = map(int, entry.words[1:])
        followed = [self.scope.has(first), self.scope.has(second)]
        if first == second or not any(followed):
            return
        if not all(followed):
            raise Resync("SWAPDB has brought a database that is not followed")
        with self.once(stream, entry):
            self.target.swap(first, second)

    def function(self, subcommand: bytes, words: list[bytes]) -> None:
        """Libraries belong to the whole target, so all of them are deleted only if all of it is followed."""
        is_flush = subcommand == b"FLUSH" or (subcommand == b"RESTORE" and words[-1].upper() == b"FLUSH")
        if is_flush and self.scope.is_all:
            self.target.delete_libraries()
        if subcommand == b"LOAD":
            self.nodes.call(self.target.home, "FUNCTION", "LOAD", "REPLACE", words[-1])
        elif subcommand == b"RESTORE":
            self.nodes.call(self.target.home, "FUNCTION", "RESTORE", words[0], "REPLACE")
        elif subcommand == b"DELETE":
            self.target.delete_library(words[0])
        elif subcommand != b"FLUSH":
            self.nodes.call(self.target.home, "FUNCTION", subcommand, *words)
