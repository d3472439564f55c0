"""How a cluster with separate users begins to share them, at `resp-kv cluster upgrade` (decision 0072).

    COMPARE baseline    the users of the node that the operator has asked. The reply is an Answer in JSON

That node begins if all members want to, and none differs. The comparison locks nothing, because revoking a
user must not wait for a node that may have died. A member with equal users rather notes, durably, what it
has, and adds its later changes to the shared users once it learns of the beginning (`carry_over`).
"""

import json
from collections.abc import Generator, Hashable, Iterable, Mapping
from typing import Any, NamedTuple

from resp_kv.errors import CommandError
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.member.users.shared import SharedUsers, listed
from resp_kv.users.meaning import meaning_of_user
from resp_kv.users.versions import (
    EARLIEST_MS,
    LOGIN,
    REQUIREPASS,
    Baseline,
    Entry,
    Update,
    UserSet,
    Values,
    as_bytes,
    baseline_in,
    decoded,
    differing,
    names_in,
    values_of,
)


class Answer(NamedTuple):
    """`problem` says why the member could not note its users."""

    is_wanted: bool
    unequal: list[str]
    problem: str


class UserComparison(PeerProtocol):
    """`sharing` is the UserSharing."""

    def __init__(self, sharing: Any) -> None:
        self.sharing, self.local, self.node = sharing, sharing.local, sharing.node
        self.number = 0                            # of the last baseline that was sent from here

    # -- the node that the operator has asked -------------------------------------------------

    def share_equal_users(self, client: Any) -> Generator[int, None, None]:
        """Pause a client's command until the cluster shares its users, unless no member wants that. Raises
        CommandError, and then no user has changed."""
        if shared := self.node.others.shared_users:
            yield from self.save_earlier_changes(client, shared)
            return
        self.number = max(self.node.now_ms, self.number + 1)
        baseline = Baseline(values_of(self.node.users), self.sharing.saved.sources.edited_ms(), self.number)
        answers = {self.local.membership.index: self.answer(baseline)}
        answers |= yield from self.ask_others(client, baseline)
        if self.node.others.shared_users or not any(answer.is_wanted for answer in answers.values()):
            return
        self.check(answers)
        self.sharing.begin(Update(True, baseline=baseline))
        yield from self.local.calls.call(client, [b"PING"])

    def save_earlier_changes(self, client: Any, shared: SharedUsers) -> Generator[int, None, None]:
        """Release 0.6.0 saved changes only on request, so a cluster that shares already may have some that a
        restart of all nodes would undo. Raises CommandError."""
        if not shared.saves_changes:
            return
        yield from shared.quorum.catch_up(client)
        shared.quorum.check(client)
        shared.save_unsaved()
        try:
            yield from shared.quorum.confirm(client, saved=False)
        except CommandError as error:
            raise CommandError("ERR the cluster version is not raised, because the users have to be saved "
                               f"first: {str(error).removeprefix('ERR ')}") from None

    def ask_others(self, client: Any, baseline: Baseline) -> Generator[int, None, dict[int, Answer]]:
        """Raises CommandError. Nobody is asked while a member is down: that one may have begun, and a new
        note would replace the one for its baseline."""
        others = self.local.counted_others()
        self.need_all(member for member in others if not self.local.coordinator.roster.is_alive(member))
        replies = yield from self.local.calls.call(
            client, [b"COMPARE", json.dumps(baseline).encode()], others,
            timeout_ms=self.node.config.get("write-request-timeout"))
        self.need_all(member for member in others if member not in replies)
        if older := [member for member in others if not replies[member].startswith(b"$")]:
            raise refusal(f"the upgrade needs a newer release on {self.addresses(older)}: install it there, "
                          "and restart the node")
        return {member: Answer(*json.loads(replies[member].split(b"\r\n")[1])) for member in others}

    def need_all(self, silent: Iterable[int]) -> None:
        if addresses := self.addresses(silent):
            raise refusal(f"{addresses} does not answer, and every member is needed: look at its log, and "
                          "try again")

    def check(self, answers: Mapping[int, Answer]) -> None:
        """Raise CommandError unless sharing can begin."""
        if unwilling := [member for member, answer in answers.items() if not answer.is_wanted]:
            raise refusal(f"cluster-shared-users is no on {self.addresses(unwilling)}, but not on all nodes: "
                          "give all of them the same value")
        if keys := {key for answer in answers.values() for key in answer.unequal}:
            places = self.addresses(member for member, answer in answers.items() if answer.unequal)
            names = listed([REQUIREPASS] * (REQUIREPASS in keys) + names_in(keys))
            raise refusal("all nodes are to share their users, but these differ between this node and "
                          f"{places}: {names}. Make them equal with ACL SETUSER, ACL DELUSER or CONFIG SET, "
                          "and try again")
        for member, answer in answers.items():
            if answer.problem:
                raise refusal(f"{self.addresses([member])} cannot save its users: {answer.problem}")

    def addresses(self, members: Iterable[int]) -> str:
        return ", ".join(f"{place.ip}:{place.port}" for place in map(self.local.membership.place_of, members))

    # -- every member -------------------------------------------------------------------------

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"COMPARE": self.receive}

    def receive(self, member: int, args: list[bytes]) -> bytes:
        """Raises ValueError."""
        [text] = args
        return json.dumps(self.answer(decoded(text, baseline_in))).encode()

    def answer(self, baseline: Baseline) -> Answer:
        values, saved = values_of(self.node.users), self.sharing.saved
        unequal = unequal_keys(values, baseline.values)
        if self.node.others.shared_users:
            return Answer(True, unequal, "")
        if unequal or not self.sharing.is_wanted:
            return Answer(self.sharing.is_wanted, unequal, "")
        saved.accept(baseline.settled_ms, values)
        return Answer(True, [], saved.problem)


def refusal(sentence: str) -> CommandError:
    return CommandError(f"ERR {sentence}. Nothing was changed")


def unequal_keys(one: Values, other: Values) -> list[str]:
    """Return the keys that differ in more than the order of their rules, as `resp-kv doctor` sees it."""
    return [key for key in differing(one, other) if meaning_of(one, key) != meaning_of(other, key)]


def meaning_of(values: Values, key: str) -> Hashable:
    return meaning_of_user(as_bytes(" ".join(values.get(key, ()))))


def carry_over(user_set: UserSet, before: Values, now: Values, now_ms: int) -> None:
    """Add, as saved, what a member has changed between accepting the baseline and learning that it holds.

    Nobody knows whether that was before or after the changes that other members have shared meanwhile. So
    deleting or switching off a user wins over those, and every other change loses against them."""
    changes = {key: now.get(key, ()) for key in differing(before, now)}
    revoked = {key: rules for key, rules in changes.items() if key.startswith(LOGIN) and "on" not in rules}
    user_set.merge(Update(True, saved={key: Entry(EARLIEST_MS, rules) for key, rules in changes.items()}))
    user_set.change(revoked, now_ms)
    user_set.save(revoked)
