"""Who listens at other nodes of a cluster: PUBLISH and PUBSUB count all listeners, as on a single Redis.

Each node tells the others how many of its clients listen to a name, whenever that changes
(member/relay.py).
"""

from collections import defaultdict

from resp_kv.pattern import matches


class Audience:
    """`members`: {member: {kind: {name: how many}}}, kinds as channels.py has them. `totals`: {kind: {name:
    how many}} of all members together."""

    def __init__(self):
        self.members, self.totals = {}, defaultdict(dict)

    def heard(self, member, counts, is_all):
        """[(kind, name, how many), ...] of a member; `is_all`: it has no others."""
        if is_all:
            self.forget(member)
        known = self.members.setdefault(member, defaultdict(dict))
        for kind, name, count in counts:
            self.add(kind, name, count - known[kind].pop(name, 0))
            if count:
                known[kind][name] = count

    def forget(self, member):
        for kind, names in self.members.pop(member, {}).items():
            for name, count in names.items():
                self.add(kind, name, -count)

    def add(self, kind, name, change):
        if total := self.totals[kind].pop(name, 0) + change:
            self.totals[kind][name] = total

    def count(self, kind, name):
        """How many listen to a channel, or to exactly this pattern."""
        return self.totals[kind].get(name, 0)

    def count_at(self, member, kind, name):
        return self.members[member][kind].get(name, 0) if member in self.members else 0

    def names(self, kind):
        return set(self.totals[kind])

    def count_fitting(self, kind, channel):
        """How often a message is told whose channel patterns of this kind may fit."""
        return sum([count for name, count in self.totals[kind].items() if matches(name, channel)])
