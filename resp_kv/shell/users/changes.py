"""Keeps a single node's changes of users over a restart, without writing the operator's files.

    user-changes.json    {"changes": {key: Entry}, "sources": {key: rules}, "times": as in edit_times.py}

`changes` has the keys (users/versions.py) in which the users differ from the files, and `sources` what the
files said of those keys. A start applies a change only while the files still say that. So an edit takes
effect as in Redis, unless its user was deleted afterwards. A save or ACL LOAD leaves no difference, and no
record. That `default` has lost the password of the files is never recorded: a start demands it again.

`sources` also has a requirepass that the files override since a save or a load, so that start.py can tell it
from an edit that would have no effect.
"""

import json
import logging
import os
from collections.abc import Collection
from contextlib import nullcontext
from typing import Any

from resp_kv.errors import CommandError
from resp_kv.node.other_nodes import OtherNodes
from resp_kv.printable import printable
from resp_kv.shell.durable_file import read_file, remove_file, replace_file
from resp_kv.shell.folder_version import has_topology
from resp_kv.shell.users.edit_times import FileTimes, file_times_in
from resp_kv.shell.users.sources import UserSources
from resp_kv.users.rules import RuleError
from resp_kv.users.versions import (
    DEFAULT_LOGIN,
    LOGIN,
    REQUIREPASS,
    RIGHTS,
    Entries,
    Entry,
    Values,
    as_bytes,
    differing,
    entries_in,
    is_open,
    names_in,
    values_in,
    values_of,
)

log = logging.getLogger("resp_kv.users")

FILE = "user-changes.json"


def restore_users(node: Any, directory: str) -> None:
    """Call this at a start, before any client. The changes also count in a cluster that the node founds.
    Raises OSError and CommandError."""
    if not node.config.get("cluster-autosave-users") or has_topology(directory):
        return
    changes, group = UserChanges(node, directory), node.host.processes
    if not node.others.is_cluster:
        node.others = changes
    if os.path.exists(os.path.join(directory, FILE)):
        with nullcontext() if group is None else group.changing():
            names = changes.restore()
            if node.others.shared_users:
                node.others.shared_users.changed(map(as_bytes, names))


class UserChanges(OtherNodes):
    """The OtherNodes of a single node. Make it before any command has changed the users. A method that notes
    something raises CommandError if it cannot write the record."""

    def __init__(self, node: Any, directory: str) -> None:
        self.node, self.directory = node, directory
        self.sources = UserSources(node)
        self.found = values_of(node.users)         # what a start would find in the files
        self.changes: Entries = {}

    def restore(self) -> list[str]:
        """Apply the recorded changes, and return the names of their users. Raises OSError."""
        changes, known, self.sources.times.recorded = read_record(self.directory)
        self.changes = {key: entry for key, entry in changes.items() if self.holds(key, entry, known)}
        values = self.found | {key: entry.rules for key, entry in self.changes.items()}
        define_users(self.node, values, self.changes, is_late=False)
        if names := names_in(self.changes):
            log.info("%s has changes of the users %s that the files lack", FILE, printable(", ".join(names)))
        self.write()
        return names

    def holds(self, key: str, entry: Entry, known: Values) -> bool:
        is_deletion = key.startswith(LOGIN) and not entry.rules
        return self.found.get(key, ()) == known.get(key) or (
            is_deletion and key in self.found and not self.sources.is_edited_since_record(key)
            and entry.at_ms >= self.sources.edited_ms(key))

    def note_users_changed(self) -> None:
        values, now_ms = values_of(self.node.users), self.node.now_ms
        keys = [key for key in differing(values, self.found) if key in values or not key.startswith(RIGHTS)]
        if is_open(values[DEFAULT_LOGIN]) and not is_open(self.found[DEFAULT_LOGIN]):
            keys = [key for key in keys if key not in (DEFAULT_LOGIN, REQUIREPASS)]
        changes = {key: Entry(now_ms, values.get(key, ())) for key in keys}
        self.changes = changes | {key: entry for key, entry in self.changes.items()
                                  if key in changes and entry.rules == changes[key].rules}
        try:
            self.write()
        except OSError as error:
            raise CommandError(f"ERR done, but a restart would undo it: cannot write {FILE}: "
                               f"{error.strerror}") from None

    def note_users_loaded(self, text: bytes) -> None:
        self.sources.note_load(text)
        self.note_files()

    def note_users_saved(self) -> None:
        self.sources.note_save()
        self.note_files()

    def note_config_rewritten(self) -> None:
        self.sources.note_rewrite()
        self.note_files()

    def note_files(self) -> None:
        self.found = self.sources.user_values(self.sources.acl_text)
        self.note_users_changed()

    def write(self) -> None:
        """Raises OSError."""
        path = os.path.join(self.directory, FILE)
        keys = list(self.changes)
        if any(f"#{digest}" not in self.found[DEFAULT_LOGIN] for digest in self.found[REQUIREPASS]):
            keys.append(REQUIREPASS)
        if keys:
            sources = {key: self.found.get(key, ()) for key in keys}
            record = {"changes": self.changes, "sources": sources, "times": self.sources.record_times()}
            replace_file(path, json.dumps(record).encode() + b"\n")
        elif os.path.exists(path):
            remove_file(path)


def read_record(directory: str) -> tuple[Entries, Values, FileTimes]:
    """Return the changes, what the files said of their keys, and the files' times. Raises OSError, also for a
    damaged record, since a start without it could let a deleted user in."""
    path = os.path.join(directory, FILE)
    if (text := read_file(path)) is None:
        return {}, {}, {}
    try:
        fields = json.loads(text)
        times = file_times_in(fields.get("times", {}))
        return entries_in(fields["changes"]), values_in(fields["sources"]), times
    except (ValueError, TypeError, KeyError, AttributeError, OverflowError) as error:
        raise OSError(f"{path} is damaged ({error}): delete it to start with the files' users") from None


def define_users(node: Any, values: Values, keys: Collection[str], *, is_late: bool) -> None:
    """Give a node's users what `values` has for these keys. One with an unknown rule is switched off."""
    if REQUIREPASS in keys:
        node.config.adopt(REQUIREPASS, "".join(values[REQUIREPASS]))
    for name in names_in(keys):
        if not (login := values.get(LOGIN + name)):
            node.users.delete(as_bytes(name))
            continue
        try:
            rules = map(as_bytes, login + values.get(RIGHTS + name, ()))
            node.users.define(as_bytes(name), rules, is_late=is_late)
        except RuleError as error:
            log.error("the user %s is switched off: %s", printable(name), error)
            node.users.define(as_bytes(name), (), is_late=True)
