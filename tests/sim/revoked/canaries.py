"""Deliberate bugs in the sharing of users. Each breaks one promise of checker.py."""

from contextlib import nullcontext
from functools import partial
from unittest.mock import patch

from resp_kv.member.users import comparison
from resp_kv.member.users.quorum import UserQuorum
from resp_kv.member.users.saved import SavedUsers
from resp_kv.member.users.shared import SharedUsers
from resp_kv.node.node import Node
from resp_kv.users.users import Users

take, merge = SavedUsers.take, SharedUsers.merge


def do_nothing(*args):
    pass


def wait_for_nobody(*args, **named):
    yield from ()


def take_files_for_edits(self, fields):
    take(self, fields)
    self.known = {key: entry._replace(rules=()) for key, entry in self.known.items()}


def merge_as_if_awaited(self, sender, update, *, is_late, absent=()):
    merge(self, sender, update, is_late=is_late)


def merge_nothing_late(self, sender, update, *, is_late, absent=()):
    if not (is_late and self.has_caught_up and self.user_set.is_settled):
        merge(self, sender, update, is_late=is_late, absent=absent)


CANARIES = {
    "": nullcontext,
    "unconfirmed": partial(patch.object, UserQuorum, "confirm", wait_for_nobody),
    "changes-while-behind": partial(patch.object, UserQuorum, "catch_up", wait_for_nobody),
    "serves-at-once": partial(patch.object, Node, "hold_clients", do_nothing),
    "stays-connected": partial(patch.object, Users, "disconnect", do_nothing),
    "late-login-stays": partial(patch.object, Users, "revoke_logins", do_nothing),
    "relayed-is-not-late": partial(patch.object, SharedUsers, "merge", merge_as_if_awaited),
    "never-catches-up": partial(patch.object, SharedUsers, "merge", merge_nothing_late),
    "old-file-wins": partial(patch.object, SavedUsers, "take", take_files_for_edits),
    "never-saves": partial(patch.object, SharedUsers, "save", lambda self, **saved: None),
    "never-autosaves": partial(patch.object, SharedUsers, "saves_changes", False),
    "unequal-beginning": partial(patch.object, comparison, "unequal_keys", lambda *values: []),
}
