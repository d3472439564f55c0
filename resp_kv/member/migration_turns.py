"""The turns that nodes take to MIGRATE a key.

A MIGRATE that finds its key gone deletes its copy at the target, since a client has deleted or popped the
key. Had another node moved the key, that would delete the only copy. So a node first has the keys granted to
it, and deletes at the target only while a majority still has that grant. Two majorities share a node, which
grants a key to one member at a time: nobody else has had a turn meanwhile. That needs no clock, so a grant
may be forgotten at any time, and a member that has lost data counts like any other.

    MIGRATING TAKE key ...     grant these to the caller: 1, or 0 if another member has one of them
    MIGRATING HAS key ...      1 if they are still granted to the caller
    MIGRATING END key ...      forget that

Release 0.6.0 answers with an error, which counts as consent. Its own MIGRATE takes no turn.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from resp_kv.member.peer_calls import Call
from resp_kv.member.protocol import CallHandler, PeerProtocol

GRANT_MS = 60_000              # after which a grant ends whose END was lost
NO = b":0\r\n"


class Grant(NamedTuple):
    member: int
    until_ms: int


class MigrationTurns(PeerProtocol):
    """`local` is the LocalMember. Within one node, commands for a key take turns before they come here."""

    def __init__(self, local: Any) -> None:
        self.local, self.roster = local, local.coordinator.roster
        self.grants: dict[bytes, Grant] = {}

    # -- the node that migrates ---------------------------------------------------------------

    def take(self, keys: list[bytes], then: Callable[[list[int] | None], None]) -> None:
        """Call `then` with the other members that have granted the keys, or None if a node has refused.
        Either way `end` has to follow."""
        self.ask(b"TAKE", keys, self.local.counted_others(), then)

    def check(self, keys: list[bytes], grantors: list[int], then: Callable[[list[int] | None], None]) -> None:
        """The same for whether the members that have granted the keys still do."""
        self.ask(b"HAS", keys, grantors, then)

    def end(self, keys: list[bytes]) -> None:
        self.answer(self.roster.me, [b"END", *keys])
        for member in self.local.others():
            self.local.calls.notify(member, [b"MIGRATING", b"END", *keys])

    def is_majority(self, others: list[int]) -> bool:
        """Return whether these members make one with this node."""
        return 2 * len(others) >= len(self.local.counted_others())

    def ask(self, verb: bytes, keys: list[bytes], members: Iterable[int],
            then: Callable[[list[int] | None], None]) -> None:
        if not self.answer(self.roster.me, [verb, *keys]):
            then(None)
            return
        call: Call = Call(lambda: then(None if NO in call.replies.values() else sorted(call.replies)))
        self.local.calls.send_for_majority(call, [b"MIGRATING", verb, *keys], members)
        if not call.awaited:
            call.then()

    # -- each node that grants ----------------------------------------------------------------

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"MIGRATING": self.answer}

    def answer(self, member: int, words: list[bytes]) -> int:
        """Raises ValueError."""
        verb, *keys = words
        now_ms = self.local.env.monotonic_ms
        held = {key: self.grants[key] for key in keys if key in self.grants}
        own = [key for key, grant in held.items() if grant.member == member]
        if verb == b"HAS":
            return int(len(own) == len(keys))
        if verb == b"END":
            for key in own:
                del self.grants[key]
            return 1
        if verb != b"TAKE":
            raise ValueError("no call about a migration")
        if any(grant.member != member and grant.until_ms > now_ms for grant in held.values()):
            return 0
        self.grants.update(dict.fromkeys(keys, Grant(member, now_ms + GRANT_MS)))
        return 1

    def on_link_lost(self, member: int) -> None:
        self.grants = {key: grant for key, grant in self.grants.items() if grant.member != member}
