"""The two round trips around a command that changes or saves shared users. Both are USERS CONFIRM.

    catch_up    half of the nodes send what this one lacks
    check       the command runs, unless too few have answered
    confirm     a majority has the change

A change replaces a user's entire login or rights. So a node that has missed a revocation would write the
revoked password again, with a later timestamp. Its failure detector does not prevent that, since it notices a
split late. But each half of the nodes includes one of the majority that has confirmed the revocation.

A cluster of one server's `processes` needs neither round trip. Each reads their common record when it starts
and before a change, and the reply waits for those that run (shell/processes/group.py).
"""

from collections.abc import Generator
from functools import partial
from typing import Any

from resp_kv.commands.portions import UNTIL_WOKEN
from resp_kv.errors import CommandError
from resp_kv.member.peer_calls import Call


class UserQuorum:
    """`shared` is the SharedUsers."""

    def __init__(self, shared: Any) -> None:
        self.shared, self.local, self.node = shared, shared.local, shared.node
        self.shortfalls: dict[int, int] = {}       # client id -> nodes that its catch_up reached, if too few

    def catch_up(self, client: Any) -> Generator[int, None, None]:
        """Pause a client's command until half of the nodes have answered, or no more of them will."""
        wanted = len(self.members_to_ask()) // 2
        call = Call(partial(self.node.traffic.woken.append, client), enough=wanted)
        if wanted:
            timeout_ms = max(self.node.config.get("write-request-timeout"), self.local.calls.timeout_ms)
            self.local.calls.send(call, [b"USERS", b"CONFIRM"], sorted(self.shared.heard), timeout_ms)
        while call.awaited:
            yield UNTIL_WOKEN
        self.shortfalls = {other: reached for other, reached in self.shortfalls.items()
                           if other in self.node.clients and other != client.id}
        if len(call.replies) < wanted:
            self.shortfalls[client.id] = 1 + len(call.replies)

    def check(self, client: Any, *, only_deletes: bool = False) -> None:
        """Raise CommandError if this node may have missed a revocation, even that of this client's login.
        Deleting users needs no quorum."""
        reached = self.shortfalls.get(client.id)
        if reached and not (only_deletes and self.shared.user_set.is_settled):
            raise CommandError(f"NOQUORUM this node reaches {reached} of {len(self.members_to_ask()) + 1} "
                               "nodes, which are too few to change users; nothing was changed")

    def confirm(self, client: Any, *, saved: bool) -> Generator[int, None, None]:
        """Pause a client's command until the other nodes have all changes. Raises CommandError unless a
        majority has them, including each node that is taken for alive."""
        for member in list(self.shared.owed):
            self.shared.send_all(member, b"ALL")
        others, missed = self.members_to_ask(), set(self.shared.owed)
        replies = yield from self.local.calls.call(
            client, [b"USERS", b"CONFIRM", *[b"SAVED"] * saved], others,
            timeout_ms=self.node.config.get("write-request-timeout"))
        if problem := self.shared.why_unsaved(with_files=saved):
            raise CommandError(f"ERR this node cannot save the users: {problem}")
        errors = {member: reply[1:-2].decode(errors="replace").removeprefix("ERR ")
                  for member, reply in replies.items() if reply.startswith(b"-")}
        failed = set(others) - (replies.keys() - errors.keys() - missed)
        is_alive = self.local.coordinator.roster.is_alive
        if errors or 2 * len(failed) > len(others) or any(map(is_alive, failed)):
            raise CommandError(f"ERR done on this node, but {len(failed)} of {len(others)} other nodes have "
                               f"not confirmed it ({next(iter(errors.values()), 'no answer')}); they catch "
                               "up when they can")
        if client.id in self.shortfalls:
            raise CommandError("ERR done on this node, but before it had caught up with others; repeat it")

    def members_to_ask(self) -> list[int]:
        others, group = list(self.local.counted_others()), self.node.host.processes
        return [] if group is not None and set(others) <= set(group.members()) else others
