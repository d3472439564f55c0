"""Shares the levels of users together with the users (resp_kv/users/levels.py).

Levels that are set while users are shared are entries of that set. Those that a member has had before become
entries only if all members have the same, or if it founds the cluster, so that a later member gets them too:

    LEVELS values     the sender's levels that have no entry; not sent if there are none
"""

import json
from collections.abc import Mapping
from typing import Any

from cluster.placement.document import Document
from resp_kv.config.choices import UserChoices
from resp_kv.config.words import split_words
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.users.levels import DIRECTIVE, NO_LEVELS, level_keys, level_values, levels_with
from resp_kv.users.versions import EARLIEST_MS, Entry, Update, Values, decoded, values_in


class SharedLevels(PeerProtocol):
    """`shared` is the SharedUsers."""

    def __init__(self, shared: Any) -> None:
        self.shared, self.local, self.node = shared, shared.local, shared.node
        self.is_founder = False
        self.reports: dict[int, Values] = {}
        self.told: set[int] = set()

    def configured(self, text: str) -> None:
        """Tell all nodes of a CONFIG SET, also of levels that it has not changed here."""
        named = level_values(UserChoices().named_in(split_words(text)))
        self.shared.publish(named or dict.fromkeys([NO_LEVELS, *level_keys(self.shared.user_set.live)], ()))

    def apply(self) -> None:
        """Put the shared levels into effect, also for open connections."""
        own = self.node.config.get(DIRECTIVE)
        levels = levels_with(own, self.shared.user_set.live)
        if levels != own:
            self.node.config.adopt(DIRECTIVE, levels)
            for client in self.node.clients.values():
                self.node.others.renew_consistency(client)

    # -- levels without an entry --------------------------------------------------------------

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"LEVELS": self.receive}

    def receive(self, member: int, args: list[bytes]) -> int:
        """Raises ValueError."""
        [text] = args
        self.reports[member] = decoded(text, values_in)
        self.tick()
        return 1

    def on_connected(self, member: int) -> None:
        self.told.discard(member)

    def on_member_lost(self, member: int) -> None:
        self.reports.pop(member, None)

    def on_document(self, document: Document) -> None:
        self.tick()

    def tick(self) -> None:
        user_set = self.shared.user_set
        if not self.shared.shares_levels or not user_set.is_settled:
            return
        self.shared.saved.include_levels()
        own = {key: rules for key, rules in level_values(self.node.config.get(DIRECTIVE)).items()
               if key not in user_set.live}
        if own:
            self.report(own)
            self.share_equal(own)

    def report(self, own: Values) -> None:
        notify = self.local.calls.notify
        for member in self.local.others():
            if member not in self.told and notify(member, [b"LEVELS", json.dumps(own).encode()]):
                self.told.add(member)

    def share_equal(self, own: Values) -> None:
        reports = [self.reports.get(member, {}) for member in self.local.counted_others()]
        entries = {key: Entry(EARLIEST_MS, rules) for key, rules in own.items()
                   if self.is_founder or all(report.get(key) == rules for report in reports)}
        if entries:
            self.shared.merge(self.local.membership.index, Update(True, saved=entries), is_late=False)
