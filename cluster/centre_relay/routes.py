"""Which replica of another data centre is the relay, and which replicas it serves.

A sender keeps to one relay, whose connection then has a wide TCP window, and different senders begin with
different relays. A *route* is a relay with one replica behind it. One that has failed is avoided for a while,
and twice as long if it fails again soon. Afterwards its relay still ranks behind the others, so a slow node
is not tried again while another one serves.
"""

from typing import Any, NamedTuple

AVOID_MS_MIN, AVOID_MS_MAX = 2000, 60_000


class Avoided(NamedTuple):
    until_ms: int
    span_ms: int


class Routes:
    def __init__(self, env: Any, roster: Any) -> None:
        self.env, self.roster = env, roster
        self.avoided: dict[tuple[int, int], Avoided] = {}      # by (relay, replica)
        self.failed_ms: dict[int, int] = {}                    # by relay
        self.failures = 0

    def choose(self, members: list[int]) -> tuple[int, list[int]]:
        """Return the relay among several replicas of one data centre, and those that it serves."""
        members = sorted(members)
        first = self.roster.me % len(members)
        ranked = members[first:] + members[:first]
        if ranked[0] not in self.failed_ms:
            return ranked[0], ranked[1:]
        ranked.sort(key=lambda member: self.failed_ms.get(member, 0))
        choices = [(relay, [member for member in ranked if self.serves(relay, member)]) for relay in ranked]
        return max(choices, key=lambda choice: len(choice[1]))

    def serves(self, relay: int, member: int) -> bool:
        avoided = self.avoided.get((relay, member))
        return relay != member and (avoided is None or self.env.monotonic_ms >= avoided.until_ms)

    def note_failure(self, relay: int, member: int) -> None:
        now_ms, span_ms = self.env.monotonic_ms, AVOID_MS_MIN
        before = self.avoided.get((relay, member))
        if before is not None and now_ms < before.until_ms + before.span_ms:
            span_ms = min(2 * before.span_ms, AVOID_MS_MAX)
        self.avoided[relay, member] = Avoided(now_ms + span_ms, span_ms)
        self.failed_ms[relay] = now_ms
        self.failures += 1
