"""Who listens at other nodes of a cluster: PUBLISH and PUBSUB count all listeners, as on a single Redis.

Each node tells the others how many of its clients listen to a name, whenever that changes
(member/interest/counts.py).
"""

from collections import defaultdict
from functools import lru_cache

from resp_kv.pattern import matches


class Audience:
    """`members`: {member: {kind: {name: how many}}}, kinds as channels.py has them. `totals`: {kind: {name:
    how many}} of all members together. `holders` has in the same way the members that listen, as bits."""

    def __init__(self):
        self.members, self.totals = {}, defaultdict(dict)
        self.holders = defaultdict(dict)
        self.last_fitting = None         # a PUBLISH asks twice: for its receivers, and for its reply

    def heard(self, member, counts):
        """[(kind, name, how many), ...] of a member."""
        known = self.members.setdefault(member, defaultdict(dict))
        for kind, name, count in counts:
            self.change(member, kind, name, known[kind].pop(name, 0), count)
            if count:
                known[kind][name] = count

    def forget(self, member):
        for kind, names in self.members.pop(member, {}).items():
            for name, count in names.items():
                self.change(member, kind, name, count, 0)

    def change(self, member, kind, name, before, count):
        self.last_fitting = None
        others = self.holders[kind].pop(name, 0) & ~(1 << member)
        if total := self.totals[kind].pop(name, 0) + count - before:
            self.totals[kind][name] = total
            self.holders[kind][name] = others | bool(count) << member

    def topics_of(self, member):
        return {(kind, name) for kind, names in self.members.get(member, {}).items() for name in names}

    def count(self, kind, name):
        """How many listen to a channel, or to exactly this pattern."""
        return self.totals[kind].get(name, 0)

    def count_at(self, member, kind, name):
        return self.members[member][kind].get(name, 0) if member in self.members else 0

    def names(self, kind):
        return set(self.totals[kind])

    def fitting(self, kind, channel):
        """Return how many listen to the patterns that a channel fits, and their members as bits."""
        if self.last_fitting is None or self.last_fitting[0] != (kind, channel):
            count = members = 0
            for name, holders in self.holders[kind].items():
                if matches(name, channel):
                    count += self.totals[kind][name]
                    members |= holders
            self.last_fitting = (kind, channel), (count, members)
        return self.last_fitting[1]


@lru_cache(maxsize=1024)
def members_in(bits: int) -> tuple[int, ...]:
    return tuple([member for member in range(bits.bit_length()) if bits >> member & 1])
