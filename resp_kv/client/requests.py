"""The client's algorithms, as generators that say what to do and are told how it went.

A generator yields a step: Command (send it, give back the reply, or throw redis-py's exception into the
generator), NextNode, Pause, Call. So the blocking and the asyncio client share one text, and a test
can play both sides of it without a socket.

**What is repeated.** A read, always. A write only if it certainly did not happen: no connection could be
made, CLUSTERDOWN or NOQUORUM with nothing taken, a TIMEOUT that says that nothing was done,
TOOMANYSIBLINGS (after reading again). A write whose fate is unknown (any other TIMEOUT, a connection
lost before the reply, CLUSTERDOWN or NOQUORUM after some replica took it) is
repeated only when the caller says that it is idempotent; even then the repetition does not know of the
first try. With a context, both may be there as siblings, which the next reader's resolver sees. Without
one, the repetition replaces the first try and whatever others wrote in between.

**update** is read, resolve, change, write with the context of what was read. A concurrent update is
not overwritten: both become siblings. After a failure it begins with reading again.

It reads the expiry just before the write. A key without one is written with KEEPTTL. A deadline is written
back instead, since KEEPTTL would keep for ever a key that ends before the write arrives. The expiry is also
read before the function runs, for a key that has ended by the second reading.
"""

import random
import time
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

import redis

from .codec import Codec, Value
from .errors import (
    ClientError,
    Conflict,
    TooManySiblings,
    Unavailable,
    UnknownOutcome,
    moved_to,
    told_by,
)

PAUSE_S = 0.02                   # before the first repetition, doubled for each further one
PAUSE_S_MAX = 1.0
REDIRECTS_MAX = 5                # MOVED replies in a row that are followed; they do not count as retries
NO_TTL, NO_KEY = -1, -2          # as PTTL has them

# The context of a key that was never written. A write with it replaces nothing, so what is stored stays
# as siblings. A write without any context replaces everything.
EMPTY_CONTEXT: bytes = b""

Key = str | bytes
Level = str | int                # a name such as "ONE", or a number of replicas
Function = Callable[[Any], Any]  # of the application
Words = tuple[str | bytes | int, ...]
Result = TypeVar("Result")


@dataclass(frozen=True, slots=True)
class Command:
    """`address` is where MOVED sent us; None: the node that is used now."""

    words: Words
    address: tuple[str, int] | None = None


@dataclass(frozen=True, slots=True)
class NextNode:
    pass


@dataclass(frozen=True, slots=True)
class Pause:
    seconds: float


@dataclass(frozen=True, slots=True)
class Call:
    """Code of the application, which may be a coroutine function for the asyncio client."""

    function: Function
    argument: Any


Step = Command | NextNode | Pause | Call
Steps = Generator[Step, Any, Result]


@dataclass(frozen=True, slots=True)
class Versions(Generic[Value]):
    """What is stored under a key: no value, one, or concurrent ones (siblings), the latest write
    first; None stands for a deleted or expired one. A put with this context replaces exactly these."""

    context: bytes
    values: list[Value | None]

    @property
    def in_conflict(self) -> bool:
        return len(self.values) > 1


@dataclass(frozen=True, slots=True)
class Expiry:
    """When a value ends: at a Unix time of the server, at a time of our monotonic clock, or never.
    `is_left_to_server` says that it has no deadline now, and that the server can keep one that it gets."""

    unix_ms: int | None = None
    monotonic_s: float | None = None
    is_left_to_server: bool = False

    def options(self) -> dict[str, Any]:
        """Return the options for a put that is sent now."""
        if self.is_left_to_server:
            return {"keepttl": True}
        if self.monotonic_s is None:
            return {"pxat": self.unix_ms}
        return {"px": max(1, int((self.monotonic_s - time.monotonic()) * 1000))}


@dataclass(frozen=True, slots=True)
class Habits(Generic[Value]):
    """What one client does where a call does not say otherwise."""

    codec: Codec[Value]
    resolver: Function | None = None
    retries: int = 5


def consistency(read_level: Level | None, write_level: Level | None) -> Words:
    """Return the command that gives a connection these levels, or no words if there are none."""
    read = () if read_level is None else ("READ", read_level)
    write = () if write_level is None else ("WRITE", write_level)
    return ("KV.CONSISTENCY", *read, *write) if read or write else ()


def get_versions(habits: Habits[Value], key: Key, level: Level | None = None,
                 timeout_ms: int | None = None) -> Steps[Versions[Value]]:
    words = ("KV.GET", key, *_level("R", level), *_timeout(timeout_ms))
    context, siblings = yield from _repeated(words, habits.retries, writing=False)
    values = [None if text is None else habits.codec.decode(text) for text in siblings]
    return Versions(context, values)


def get(habits: Habits[Value], key: Key, resolver: Function | None = None, level: Level | None = None,
        timeout_ms: int | None = None) -> Steps[Value | None]:
    versions = yield from get_versions(habits, key, level, timeout_ms)
    return (yield from _resolved(habits, key, versions, resolver))


def put(habits: Habits[Value], key: Key, value: Value, context: bytes | None = None, *,
        level: Level | None = None, timeout_ms: int | None = None, idempotent: bool = False,
        **expiry: Any) -> Steps[bytes]:
    words = ("KV.SET", key, habits.codec.encode(value), *_context(context), *_level("W", level),
             *_expiry(**expiry), *_timeout(timeout_ms))
    written: bytes = yield from _repeated(words, habits.retries, writing=True, idempotent=idempotent)
    return written


def delete(habits: Habits[Value], key: Key, context: bytes | None = None, *, level: Level | None = None,
           idempotent: bool = False) -> Steps[bytes]:
    words = ("KV.DEL", key, *_context(context), *_level("W", level))
    written: bytes = yield from _repeated(words, habits.retries, writing=True, idempotent=idempotent)
    return written


def update(habits: Habits[Value], key: Key, function: Function, resolver: Function | None = None, *,
           retries: int | None = None, idempotent: bool = False, read_level: Level | None = None,
           write_level: Level | None = None, keepttl: bool | None = None,
           **expiry: Any) -> Steps[Value | None]:
    is_given = _expiry(**expiry, keepttl=bool(keepttl)) not in ((), ("KEEPTTL",))
    keeps_expiry = not is_given and (keepttl is None or keepttl)
    once = Habits(habits.codec, habits.resolver, 0)
    retries = habits.retries if retries is None else retries
    for failures in range(1, retries + 2):
        versions = yield from get_versions(habits, key, read_level)
        earlier = None
        if keeps_expiry and any(value is not None for value in versions.values):
            earlier = yield from _stored_expiry(habits, key, read_level)
            if earlier is None:            # the key has ended since it was read
                versions = Versions(versions.context, [None])
        value: Value | None = yield Call(function, (yield from _resolved(habits, key, versions, resolver)))
        # KEEPTTL needs the connection's read level, which may be above `read_level`.
        kept = Expiry(is_left_to_server=keeps_expiry and read_level is None)
        if earlier is not None and value is not None:
            kept = (yield from _stored_expiry(habits, key, read_level)) or earlier
        try:
            if value is not None:
                options = expiry if is_given else kept.options()
                yield from put(once, key, value, versions.context, level=write_level, **options)
            elif versions.values:
                yield from delete(once, key, versions.context, level=write_level)
            return value
        except ClientError as error:
            # Reading again tells the siblings that are too many, and the write replaces them.
            repeatable = isinstance(error, TooManySiblings) or _may_repeat(error, idempotent)
            if failures > retries or not repeatable:
                raise
            yield from _before_repetition(error, failures)
    raise ValueError("retries must not be negative")


def _stored_expiry(habits: Habits[Value], key: Key, level: Level | None) -> Steps[Expiry | None]:
    """The Expiry of the newest sibling that lives, or None if none does.

    PEXPIRETIME sees only the newest sibling, and needs the connection's level, which may be above `level`.
    KV.VERSIONS has neither limit, but waits for all replicas that are up."""
    try:
        unix_ms = yield from _repeated(("PEXPIRETIME", key), habits.retries if level is None else 0,
                                       writing=False)
    except Unavailable:
        if level is None:
            raise
        unix_ms = NO_KEY
    if unix_ms != NO_KEY:
        return Expiry(is_left_to_server=True) if unix_ms == NO_TTL else Expiry(unix_ms)
    for sibling in (yield from _repeated(("KV.VERSIONS", key), habits.retries, writing=False)):
        ttl_ms = (sibling if isinstance(sibling, dict) else dict(zip(sibling[::2], sibling[1::2])))[b"ttl"]
        if ttl_ms != NO_KEY:
            return Expiry(monotonic_s=None if ttl_ms == NO_TTL else time.monotonic() + ttl_ms / 1000)
    return None


def _resolved(habits: Habits[Value], key: Key, versions: Versions[Value],
              resolver: Function | None) -> Steps[Value | None]:
    resolver = resolver or habits.resolver
    if not versions.in_conflict:
        return versions.values[0] if versions.values else None
    if resolver is None:
        raise Conflict(key, versions)
    value: Value | None = yield Call(resolver, versions.values)
    return value


def _repeated(words: Words, retries: int, *, writing: bool, idempotent: bool = False) -> Steps[Any]:
    """The reply to a command, repeated as far as that is safe."""
    failures, address = 0, None
    redirects = 0
    while True:
        try:
            return (yield Command(words, address))
        except redis.RedisError as error:
            address = moved_to(error)
            if address is not None and redirects < REDIRECTS_MAX:
                redirects += 1
                continue
            failures += 1
            redirects = 0
            outcome = told_by(error, writing=writing)
            if outcome is error:
                raise
            if failures > retries or not _may_repeat(outcome, idempotent):
                raise outcome from error
        yield from _before_repetition(outcome, failures)


def _may_repeat(error: Exception, idempotent: bool) -> bool:
    return isinstance(error, Unavailable) or (idempotent and isinstance(error, UnknownOutcome))


def _before_repetition(error: Exception, failures: int) -> Steps[None]:
    if not isinstance(error, TooManySiblings):
        yield NextNode()
    # Clients that failed together should not come back together.
    yield Pause(min(PAUSE_S_MAX, PAUSE_S * 2 ** (failures - 1)) * random.uniform(0.5, 1))


def _level(letter: str, level: Level | None) -> Words:
    if level is None:
        return ()
    return ("LEVEL", level) if isinstance(level, str) else (letter, level)


def _context(context: bytes | None) -> Words:
    return () if context is None else ("CONTEXT", context)


def _timeout(timeout_ms: int | None) -> Words:
    return () if timeout_ms is None else ("TIMEOUT", timeout_ms)


def _expiry(ex: int | None = None, px: int | None = None, exat: int | None = None, pxat: int | None = None,
            keepttl: bool = False) -> Words:
    given = [(name, number) for name, number in
             (("EX", ex), ("PX", px), ("EXAT", exat), ("PXAT", pxat)) if number is not None]
    if len(given) + keepttl > 1:
        raise TypeError("at most one of ex, px, exat, pxat and keepttl")
    return ("KEEPTTL",) if keepttl else sum(given, ())
