"""The users of a server's processes. These are their fields in the record:

    users        until the cluster shares its users: all users and requirepass, which each process adopts
    aclfile      until then: the text of that file when a process last read or wrote it
    shared       from then on: all that the processes know of the shared users, which each process merges
    users_ms     when one of these last changed, by the machine's monotonic clock

The members' own protocol (member/users/) is not enough behind one port. It forgets an unsaved change when all
processes die together, and it lets clients in with the saved users when a starting process hears no other.
"""

import time
from typing import Any

from cluster.timing import timers
from resp_kv.shell.processes.record import Fields
from resp_kv.shell.users.changes import define_users
from resp_kv.users.rules import shown
from resp_kv.users.versions import (
    RIGHTS,
    Update,
    UserSet,
    Values,
    as_bytes,
    decoded_update,
    differing,
    names_in,
    values_in,
    values_of,
)

NO_MEMBER = -1


class GroupUsers:
    """`recorded` is the set of shared users that the record has, or None."""

    def __init__(self, node: Any, fields: Fields) -> None:
        self.node = node
        self.recorded = set_in(fields["shared"]) if fields.get("shared") else None

    # -- from the record ----------------------------------------------------------------------

    def edits_among(self, keys: list[str], values: Values) -> list[str]:
        """At the start the files have `values`, in which some keys are new to this process. Return those that
        no other process has written. A file has no rights for a deleted user."""
        if self.recorded is None:
            return keys
        saved = self.recorded.saved_values()
        return [key for key in keys if values.get(key, ()) != saved.get(key, ())
                and (key in values or not key.startswith(RIGHTS))]

    def apply(self, known: Fields, fields: Fields) -> None:
        """`known` is what was applied before, and empty at the start."""
        is_late = monotonic_ms() - fields.get("users_ms", 0) > timers.USERS_LATE.near_ms
        if fields.get("shared") and fields["shared"] != known.get("shared"):
            self.recorded = set_in(fields["shared"])
            self.merge(self.recorded.whole(), is_late=is_late)
        elif fields.get("users") and self.node.others.shared_users is None:
            self.adopt(known, fields, is_late=is_late)
        elif fields.get("users") and known.get("users"):       # from a process that has not begun to share
            values = values_in(fields["users"])
            keys = differing(values_in(known["users"]), values)
            define_users(self.node, values, keys, is_late=is_late)
            self.node.others.shared_users.changed(map(as_bytes, names_in(keys)))
        if self.node.others.shared_users is not None:
            self.node.others.shared_users.levels.apply()              # they win over an earlier CONFIG SET

    def merge(self, update: Update, *, is_late: bool) -> None:
        if self.node.others.shared_users is not None:
            self.node.others.shared_users.merge(NO_MEMBER, update, is_late=is_late)
        elif update.is_settled:
            self.node.others.user_sharing.begin(update)

    def adopt(self, known: Fields, fields: Fields, *, is_late: bool) -> None:
        """A process that starts keeps what the operator has edited in the aclfile, and passes it on."""
        sources, values = self.node.others.user_sharing.saved.sources, values_in(fields["users"])
        own_text, sources.acl_text = sources.acl_text, as_bytes(fields["aclfile"])
        if not known and own_text != sources.acl_text:
            before, sources.acl_text = sources.values(), own_text
            now = sources.values()
            values |= {key: now.get(key, ()) for key in differing(before, now)}
        if known and known.get("access") != fields.get("access"):
            sources.note_rewrite()
        define_users(self.node, values, differing(values_of(self.node.users), values), is_late=is_late)

    # -- to the record ------------------------------------------------------------------------

    def has_news(self) -> bool:
        """Return whether this process knows more of the shared users than the record."""
        shared = self.node.others.shared_users
        return shared is not None and (self.recorded is None or vars(shared.user_set) != vars(self.recorded))

    def news(self, fields: Fields) -> Fields:
        """Return the fields that have to change."""
        if self.has_news():
            text = self.node.others.shared_users.user_set.whole().encoded().decode()
            return {"shared": text, "users": None, "users_ms": monotonic_ms()}
        if self.node.others.shared_users is not None:
            return {}
        values, text = values_of(self.node.users), shown(self.node.others.user_sharing.saved.sources.acl_text)
        if values == values_in(fields.get("users") or {}) and text == fields["aclfile"]:
            return {}
        given_up = {"shared": None} if fields.get("shared") else {}        # a provisional set
        return {**given_up, "users": values, "aclfile": text, "users_ms": monotonic_ms()}

    def note_written(self, changes: Fields) -> None:
        if "shared" in changes:
            self.recorded = set_in(changes["shared"]) if changes["shared"] else None


def set_in(text: str) -> UserSet:
    update = decoded_update(text.encode())
    assert update.baseline is not None
    user_set = UserSet(update.baseline, {})
    user_set.merge(update)
    return user_set


def monotonic_ms() -> int:
    return time.monotonic_ns() // 1_000_000
