"""What members that do not share their users yet tell each other, and when they may begin (sharing.py)."""

import json
from collections.abc import Hashable, Mapping
from typing import Any, NamedTuple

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
    differing,
)


class Offer(NamedTuple):
    """`users` is None if the member lacks the directive. `is_new`: it started without a topology document,
    and has served no client as a member."""

    is_new: bool
    users: Baseline | None

    def encoded(self) -> bytes:
        return json.dumps(self).encode()


class Obstacle(NamedTuple):
    """Why sharing cannot begin. The addresses of `members` complete the sentence."""

    sentence: str
    members: list[int]


def offer_in(fields: Any) -> Offer:
    is_new, users = fields
    return Offer(bool(is_new), None if users is None else baseline_in(users))


def obstacle_among(own: Offer, others: Mapping[int, Offer | None]) -> Obstacle | None:
    """`own` has users. `others` has None for a member that has made no offer."""
    assert own.users is not None
    offers = {member: offer for member, offer in others.items() if offer is not None}
    values = {member: offer.users.values for member, offer in offers.items() if offer.users is not None}
    obstacles = [Obstacle("cluster-shared-users is not set on", sorted(offers.keys() - values.keys())),
                 Obstacle("there is no answer from", sorted(others.keys() - offers.keys()))]
    if not all(offer.is_new for offer in (own, *offers.values())):
        unequal = {member: unequal_keys(own.users.values, each) for member, each in values.items()}
        is_directive = all(keys in ([], [REQUIREPASS]) for keys in unequal.values())
        obstacles.append(Obstacle("requirepass differs on" if is_directive else "the users differ on",
                                  [member for member, keys in unequal.items() if keys]))
    return next((obstacle for obstacle in obstacles if obstacle.members), None)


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
