"""The shared users of a cluster as a value that nodes merge (docs/reference/shared-users.md).

A set of users is a map from keys to ACL rules. No rules means that the key is absent:

    login NAME          on or off, and the hashes of the passwords; absent: there is no such user
    rights NAME         commands, keys and channels
    deleted NAME        absent always; its timestamp says when the user was last deleted. That ends its
                        connections also at a node where a later login has replaced the deletion
    requirepass         the hash in that directive
    save users          absent always; its timestamp says when the users were last saved
    save requirepass    the same for that directive
    levels NAME         see levels.py

The *baseline* is what the files of one node said when the cluster was founded, or what all nodes had when
they began to share. Each later change is an entry with a timestamp, and of two entries for one key the later
wins. A deletion is an entry too, and is kept for good, so no node that was away can undo it. Merging is
commutative and idempotent: nodes that have seen the same updates have the same users, in whatever order and
however often those arrived.

`live` has all changes. `saved` has those that outlast a restart of all nodes.

A node without history has a *provisional* baseline from its own files. It gives that up, with all changes on
top of it, when it meets a *settled* one. So a new node, or one that has lost its disk, adds no users.
"""

import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, TypeVar

from resp_kv.config.choices import choices_in
from resp_kv.users.rules import shown
from resp_kv.users.user import HASH

T = TypeVar("T")
Rules = tuple[str, ...]
Values = dict[str, Rules]

LOGIN, RIGHTS, REQUIREPASS = "login ", "rights ", "requirepass"
SAVE_USERS, SAVE_REQUIREPASS = "save users", "save requirepass"
DEFAULT_LOGIN = LOGIN + "default"
LEVELS = "levels "
DELETED = "deleted "
EARLIEST_MS = 1                # the timestamp of an entry that every other one replaces


class Entry(NamedTuple):
    at_ms: int
    rules: Rules

    @property
    def rank(self) -> tuple[int, bool, Rules]:
        """The later entry wins, and of two in one millisecond a deletion."""
        return self.at_ms, not self.rules, self.rules


Entries = dict[str, Entry]
NO_ENTRY = Entry(0, ())


class Baseline(NamedTuple):
    """`edited_ms`: when its files were last changed. `settled_ms`: when a majority chose it, or 0."""

    values: Values
    edited_ms: int
    settled_ms: int = 0

    @property
    def rank(self) -> tuple[Any, ...]:
        """The baseline that was settled first wins. Among provisional ones, one that demands a password wins,
        and then the newest."""
        is_closed = not is_open(self.values.get(DEFAULT_LOGIN, ()))
        return self.settled_ms > 0, -self.settled_ms, is_closed, self.edited_ms, sorted(self.values.items())


@dataclass(slots=True)
class Update:
    """Entries that one node tells another. With a baseline, it is all that the sender knows."""

    is_settled: bool
    live: Entries = field(default_factory=dict)
    saved: Entries = field(default_factory=dict)
    baseline: Baseline | None = None

    def __bool__(self) -> bool:
        return bool(self.live or self.saved or self.baseline)

    def encoded(self) -> bytes:
        return json.dumps([self.is_settled, self.live, self.saved, self.baseline]).encode()


class UserSet:
    def __init__(self, baseline: Baseline, saved: Entries) -> None:
        self.baseline, self.saved, self.live = baseline, dict(saved), dict(saved)

    @property
    def is_settled(self) -> bool:
        return self.baseline.settled_ms > 0

    def rules_of(self, key: str) -> Rules:
        return self.live[key].rules if key in self.live else self.baseline.values.get(key, ())

    def values(self) -> Values:
        return overlaid(self.baseline.values, self.live)

    def saved_values(self) -> Values:
        return overlaid(self.baseline.values, self.saved)

    def whole(self) -> Update:
        unsaved = {key: entry for key, entry in self.live.items() if self.saved.get(key) != entry}
        return Update(self.is_settled, unsaved, self.saved, self.baseline)

    def settle(self, now_ms: int) -> None:
        self.baseline = self.baseline._replace(settled_ms=now_ms)

    def change(self, values: Values, now_ms: int) -> Update:
        """Give keys new rules, with timestamps after those known for them, whatever the clock says."""
        entries = {key: Entry(max(now_ms, self.live.get(key, NO_ENTRY).at_ms + 1), rules)
                   for key, rules in (values | deletion_marks(values)).items()}
        return self.merge(Update(self.is_settled, entries))

    def save(self, keys: Iterable[str]) -> Update:
        entries = {key: self.live[key] for key in keys if key in self.live}
        return self.merge(Update(self.is_settled, saved=entries))

    def merge(self, update: Update) -> Update:
        """Take in an update, and return the part of it that was new."""
        news = Update(self.is_settled)
        if update.is_settled != self.is_settled:
            if self.is_settled or update.baseline is None:
                return news
            self.live, self.saved = {}, {}
        if update.baseline is not None and update.baseline.rank > self.baseline.rank:
            self.baseline = news.baseline = update.baseline
        news.saved = merge_into(self.saved, update.saved)
        news.live = merge_into(self.live, update.saved) | merge_into(self.live, update.live)
        return replace(news, is_settled=self.is_settled)


def merge_into(known: Entries, entries: Entries) -> Entries:
    """Return the entries that won."""
    newer = {key: entry for key, entry in entries.items() if key not in known or entry.rank > known[key].rank}
    known.update(newer)
    return newer


def overlaid(values: Values, entries: Entries) -> Values:
    merged = values | {key: entry.rules for key, entry in entries.items()}
    return {key: rules for key, rules in merged.items() if rules}


def is_open(login: Rules) -> bool:
    return {"on", "nopass"} <= set(login)


def differing(one: Values, other: Values) -> list[str]:
    return [key for key in one | other if one.get(key, ()) != other.get(key, ())]


# -- between keys and a node's Users --------------------------------------------------------------

def values_of(users: Any, names: Iterable[bytes] | None = None) -> Values:
    """Return requirepass, and the keys of some users or of all. Only the login of a missing one is absent."""
    digest = users.config.get(REQUIREPASS)
    values: Values = {REQUIREPASS: (digest,) if digest else ()}
    for name in users.by_name if names is None else names:
        user = users.get(name)
        values[LOGIN + shown(name)] = () if user is None else tuple(map(shown, user.login_rules))
        if user is not None:
            values[RIGHTS + shown(name)] = tuple(map(shown, user.rights_rules))
    return values


def names_in(keys: Iterable[str]) -> list[str]:
    return sorted({key.partition(" ")[2] for key in keys if key.startswith((LOGIN, RIGHTS))})


def deletion_marks(values: Values) -> Values:
    """Return the keys that record which users these changes delete."""
    return {DELETED + key.removeprefix(LOGIN): () for key, rules in values.items()
            if key.startswith(LOGIN) and not rules}


def as_bytes(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


# -- from JSON ------------------------------------------------------------------------------------

def decoded_update(text: bytes) -> Update:
    """Raises ValueError."""
    return decoded(text, update_in)


def decoded(text: bytes, read: Callable[[Any], T]) -> T:
    """Return what one of the functions below makes of JSON. Raises ValueError."""
    try:
        return read(json.loads(text))
    except (TypeError, AttributeError, OverflowError, RecursionError) as error:
        raise ValueError(str(error)) from None


def update_in(fields: Any) -> Update:
    is_settled, live, saved, baseline = fields
    return Update(bool(is_settled), entries_in(live), entries_in(saved),
                  None if baseline is None else baseline_in(baseline))


def baseline_in(fields: Any) -> Baseline:
    values, edited_ms, settled_ms = fields
    return Baseline(values_in(values), int(edited_ms), int(settled_ms))


def values_in(fields: Any) -> Values:
    return {key: rules_in(key, rules) for key, rules in fields.items()}


def entries_in(fields: Any) -> Entries:
    return {key: Entry(int(at_ms), rules_in(key, rules)) for key, (at_ms, rules) in fields.items()}


def rules_in(key: str, words: Any) -> Rules:
    for word in key, *words:
        as_bytes(word)                   # raises for all that `shown` cannot have returned
    if key == REQUIREPASS and not all(HASH.fullmatch(as_bytes(word)) for word in words):
        raise ValueError("requirepass is no hash")
    if key.startswith(LEVELS):
        choices_in(words)
    return tuple(words)
