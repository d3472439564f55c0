"""Raising the cluster version (placement/cluster_version.py), which any member does for an operator.

    ask        every member says which is the newest version that it knows. If they differ, nothing changes
    promise    every member writes the version to its disk. From then on an older release refuses its folder,
               also if the member misses the next step
    decide     the voters put the version into the next document, unless a node has joined meanwhile

An attempt that ends half way leaves promises behind, and the next one goes on from there.

    U  question   the version to promise u16, or 0
    u  answer     the newest version that the member knows u16 | the one that it has promised u16

Both travel like gossip (members/gossip_format.py). Numbers are little-endian.
"""

import struct
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from cluster.members.gossip_format import FORMAT, UPGRADE, UPGRADED, BadGossip
from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.placement.member import DEAD
from cluster.timing import timers
from cluster.topology.changes import upgraded

FILE = "cluster-version"
QUESTION, ANSWER = struct.Struct("<H"), struct.Struct("<HH")


class Answer(NamedTuple):
    newest: int
    promised: int
    shared_port: int               # from the handshake


@dataclass
class Attempt:
    """`version` is 0 until all members have said which they know. `answers` are kept by node id."""

    due_ms: int
    waiters: list[Callable[[str], None]]
    version: int = 0
    is_deciding: bool = False
    answers: dict[str, Answer] = field(default_factory=dict)


class Upgrade:
    """One node's part. `promised` is the version in its FILE, and `on_promise()` hears of a higher one."""

    def __init__(self, env: Any, membership: Any, register: Any, promised: int = OLDEST,
                 on_promise: Callable[[], None] = lambda: None) -> None:
        self.env, self.membership, self.register = env, membership, register
        self.newest, self.promised, self.on_promise = NEWEST, promised, on_promise
        self.is_writing = False
        self.attempt: Attempt | None = None
        membership.receivers |= {UPGRADE: self.receive_question, UPGRADED: self.receive_answer}

    @property
    def oldest(self) -> int:
        """The version that another node must know in order to talk to this one."""
        document = self.membership.document
        return max(self.promised, OLDEST if document is None else document.cluster_version)

    # -- the node that the operator has asked -------------------------------------------------

    def raise_version(self, done: Callable[[str], None]) -> None:
        """Call `done("")` when the cluster has the newest version that its members know, or with the reason
        why it has not."""
        if self.attempt is not None:
            self.attempt.waiters.append(done)
            return
        self.attempt = Attempt(self.env.monotonic_ms + self.env.timers.anywhere(timers.UPGRADE), [done])
        self.repeat(self.attempt)

    def repeat(self, attempt: Attempt) -> None:
        if attempt is not self.attempt or attempt.is_deciding:
            return
        if self.env.monotonic_ms >= attempt.due_ms and (awaited := self.awaited(attempt)):
            what = "has not written the new version to its disk" if attempt.version else "does not answer"
            self.end(attempt, f"{self.name_of(awaited[0])} {what}, and every member is needed: "
                              "look at its log, and try again")
            return
        self.env.call_later(self.env.timers.anywhere(timers.UPGRADE_ASK), partial(self.repeat, attempt))
        self.ask(attempt)

    def ask(self, attempt: Attempt) -> None:
        me = self.membership.index
        question = UPGRADE + bytes((FORMAT,)) + QUESTION.pack(attempt.version)
        for member in self.awaited(attempt):
            if member != me:
                self.membership.send(self.membership.address_of(member), question)
        self.promise(attempt.version)
        own_id = self.membership.me.node_id
        attempt.answers[own_id] = Answer(self.newest, self.promised, self.membership.shared_port_of(own_id))
        self.go_on(attempt)

    def receive_answer(self, from_id: str, payload: bytes, now_ms: int) -> None:
        newest, promised = fields_in(payload, ANSWER)
        if self.attempt is not None:
            self.attempt.answers[from_id] = Answer(newest, promised, self.membership.shared_port_of(from_id))
            self.go_on(self.attempt)

    def go_on(self, attempt: Attempt) -> None:
        if attempt.is_deciding or self.awaited(attempt):
            return
        if attempt.version:
            attempt.is_deciding = True
            promisers = [self.id_of(member) for member in self.members()]
            ports = [(node_id, attempt.answers[node_id].shared_port) for node_id in promisers]
            self.register.change(
                partial(upgraded, version=attempt.version, promisers=promisers, shared_ports=ports),
                partial(self.end, attempt))
            return
        known = {member: attempt.answers[self.id_of(member)].newest for member in self.members()}
        version = max(known.values())
        older = [self.name_of(member) for member, newest in known.items() if newest < version]
        if older:
            self.end(attempt, f"cluster version {version} needs a newer release on {', '.join(older)}: "
                              "install it there, and restart the node. Nothing was changed")
        elif version == self.membership.document.cluster_version:
            self.end(attempt, "")
        else:
            attempt.version = version
            self.ask(attempt)

    def end(self, attempt: Attempt, sentence: str) -> None:
        self.attempt = None
        for done in attempt.waiters:
            done(sentence)

    def members(self) -> list[int]:
        """Return all that may run again: a dead member is refused whatever its release."""
        document = self.membership.document
        return [member for member in document.present if document.standings[member].state != DEAD]

    def awaited(self, attempt: Attempt) -> list[int]:
        answers = {member: attempt.answers.get(self.id_of(member)) for member in self.members()}
        return [member for member, answer in answers.items()
                if answer is None or answer.promised < attempt.version]

    def id_of(self, member: int) -> str:
        return str(self.membership.document.members[member].node_id)

    def name_of(self, member: int) -> str:
        place = self.membership.place_of(member)
        return f"{place.ip}:{place.port}"

    # -- every member -------------------------------------------------------------------------

    def receive_question(self, from_id: str, payload: bytes, now_ms: int) -> bytes | None:
        """A promise takes a moment, so it is the answer to a later question that reports it."""
        [version] = fields_in(payload, QUESTION)
        document = self.membership.document
        if document is None or from_id not in document.indices:
            return None
        self.promise(version)
        return UPGRADED + bytes((FORMAT,)) + ANSWER.pack(self.newest, self.promised)

    def promise(self, version: int) -> None:
        if self.promised < version <= self.newest and not self.is_writing:
            self.is_writing = True
            self.env.keep(FILE, b"%d\n" % version, partial(self.has_promised, version))

    def has_promised(self, version: int) -> None:
        self.promised, self.is_writing = version, False
        self.on_promise()


def fields_in(payload: bytes, layout: struct.Struct) -> tuple[int, ...]:
    """Raises BadGossip."""
    if len(payload) != 2 + layout.size:
        raise BadGossip("a damaged message about the cluster version")
    return layout.unpack_from(payload, 2)
