"""Which changes the tracking clients of other nodes want to hear of: a replica's side of registrations.py.

A replica *withholds* a change only from a member whose registration it has, and which knew of the partition's
present replicas when it sent that. So a move, a broken connection or a restart invalidates a registration,
and the member hears of all changes until it has registered again.

    B   with REGISTER_KIND (relay.py), body: a RESP array of numbers in hexadecimal, and then prefixes:
            its serial number; the epoch of the sender's document; all partitions that it wants, as bits;
            those of them that the receiver has not confirmed, or -1 if that is true of a prefix
    B   with REGISTERED_KIND, the answer: the serial number; the sender's clock; and of the unconfirmed
            partitions, how many milliseconds ago it last withheld a change, and the last deadline whose
            expiry it has withheld
"""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from cluster.bus.wire import BadFrame
from cluster.placement.keys import PREFIX_BYTES
from resp_kv.errors import ProtocolError
from resp_kv.member.interest.partitions import partitions_changed
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.channels import CACHED_KIND, REGISTER_KIND, REGISTERED_KIND
from resp_kv.messages.prefixes import Prefixes
from resp_kv.resp.encoding import decoded_commands, encoded_commands

NUMBERS = 4                        # at the start of either frame


class Wanted(NamedTuple):
    epoch: int
    partitions: int
    prefixes: Prefixes


class Registry(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        self.relay = local.relay
        self.env = local.env
        self.roster = local.coordinator.roster
        self.clock = local.coordinator.clock
        self.wanted: dict[int, Wanted] = {}            # by member
        self.listens_ms: dict[int, int] = {}           # member -> until when it was told of no change
        self.withheld_ms: dict[int, int] = {}          # by partition
        self.deadlines_ms: dict[int, int] = {}

    def messages(self) -> Mapping[int, MessageHandler]:
        return {REGISTER_KIND: self.heard}

    def listeners(self) -> list[int]:
        """Return the members that have tracking clients."""
        return [member for member, kinds in self.relay.listening.items() if kinds & CACHED_KIND]

    def want_all(self, members: list[int], changes: list[Any]) -> bool:
        """Return whether their partitions alone show that each member is to hear of all these changes."""
        partitions = partitions_changed(changes, len(self.roster.plans))
        return not [member for member in members
                    if member in self.wanted and partitions & ~self.wanted[member].partitions]

    def choose(self, members: list[int], stored: bytes) -> list[int]:
        """Return those of the members that are to hear of a change. It counts as withheld from the others."""
        plan = self.roster.plan_for(stored)
        chosen = [member for member in members
                  if (wanted := self.wanted.get(member)) is None or wanted.partitions >> plan.partition & 1
                  or wanted.prefixes.of(stored, PREFIX_BYTES) or self.has_moved(plan, wanted)]
        if len(chosen) < len(members):
            self.withheld_ms[plan.partition] = self.env.steady_ms()
        return chosen

    def has_moved(self, plan: Any, wanted: Wanted) -> bool:
        return bool(plan.since > wanted.epoch or plan.mine < 0)

    def note_withheld_expiry(self, partition: int, deadline_ms: int) -> None:
        self.deadlines_ms[partition] = max(self.deadlines_ms.get(partition, 0), deadline_ms)

    def heard(self, member: int, _key: bytes, body: bytes) -> None:
        (serial, epoch, partitions, unconfirmed), prefixes = decoded(body)
        self.wanted[member] = Wanted(epoch, ~0 if b"" in prefixes else partitions, Prefixes(prefixes))
        now_ms = self.env.steady_ms()
        is_listening = self.relay.listening.get(member, 0) & CACHED_KIND
        withheld_ms = max(latest(self.withheld_ms, unconfirmed),
                          self.listens_ms.get(member, 0) if is_listening else now_ms)
        hlc = self.clock.stamp() if unconfirmed and self.clock.agreed else 0
        answer = encoded([serial, hlc, now_ms - withheld_ms, latest(self.deadlines_ms, unconfirmed)])
        self.relay.send_one(member, REGISTERED_KIND, b"", answer)

    def inform(self, member: int, kinds: int) -> None:
        if kinds & CACHED_KIND & ~self.relay.listening.get(member, 0):
            self.listens_ms[member] = self.env.steady_ms()

    def on_member_lost(self, member: int) -> None:
        self.wanted.pop(member, None)


def latest(times_ms: dict[int, int], partitions: int) -> int:
    return max([at_ms for partition, at_ms in times_ms.items() if partitions >> partition & 1], default=0)


def encoded(numbers: list[int], prefixes: Iterable[bytes] = ()) -> bytes:
    return bytes(encoded_commands([[*[b"%x" % number for number in numbers], *prefixes]]))


def decoded(body: bytes) -> tuple[list[int], list[bytes]]:
    """Raises BadFrame."""
    try:
        [words], used = decoded_commands(body)
        numbers = [int(word, 16) for word in words[:NUMBERS]]
    except (ProtocolError, ValueError) as error:
        raise BadFrame(f"a damaged registration: {error}") from None
    if used != len(body) or len(numbers) < NUMBERS:
        raise BadFrame("a damaged registration")
    return numbers, words[NUMBERS:]
