"""Who listens at other nodes of a cluster: PUBLISH and PUBSUB count all listeners, as on a single Redis.

Each node tells the others how many of its clients listen to a name, whenever that changes
(member/interest/counts.py).
"""

from collections import defaultdict
from functools import lru_cache

from resp_kv.messages.prefixes import Patterns
from resp_kv.shrinking import shrink


class Audience:
    """`members`: {member: {kind: {name: how many}}}, kinds as channels.py has them. `totals`: {kind: {name:
    how many}} of all members together. `holders` has in the same way the members that listen, as bits.
    The names of `pattern_kind` are patterns."""

    def __init__(self, pattern_kind=None):
        self.pattern_kind = pattern_kind
        self.patterns = Patterns()
        self.members, self.totals = {}, defaultdict(dict)
        self.holders = defaultdict(dict)
        self.last_fitting = None         # a PUBLISH asks twice: for its receivers, and for its reply

    def heard(self, member, counts):
        """Take [(kind, name, how many, since when), ...] of a member. Return {(kind, name): since when} of
        the names that are new there."""
        if member not in self.members:
            self.members[member] = defaultdict(dict)
        known, bit, new = self.members[member], 1 << member, {}
        self.last_fitting = None
        for kind, name, count, began_ms in counts:
            totals, holders, before = self.totals[kind], self.holders[kind], known[kind].pop(name, 0)
            if total := totals.get(name, 0) + count - before:
                if kind == self.pattern_kind:
                    self.patterns.add(name)
                totals[name] = total
                holders[name] = holders.get(name, 0) | bit if count else holders[name] & ~bit
            elif before:
                del totals[name], holders[name]
                shrink(totals)
                shrink(holders)
                if kind == self.pattern_kind:
                    self.patterns.remove(name)
            if count:
                known[kind][name] = count
                if not before:
                    new[kind, name] = began_ms
            else:
                shrink(known[kind])
        return new

    def forget(self, member):
        self.remove(member, self.topics_of(member))
        del self.members[member]

    def remove(self, member, topics):
        self.heard(member, [(kind, name, 0, 0) for kind, name in topics])

    def topics_of(self, member):
        return [(kind, name) for kind, names in self.members.get(member, {}).items() for name in names]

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
            for name in self.patterns.of(channel):
                count += self.totals[kind][name]
                members |= self.holders[kind][name]
            self.last_fitting = (kind, channel), (count, members)
        return self.last_fitting[1]


@lru_cache(maxsize=1024)
def members_in(bits: int) -> tuple[int, ...]:
    return tuple([member for member in range(bits.bit_length()) if bits >> member & 1])
