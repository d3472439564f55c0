"""Adds the field "files" (member/users/emptied.py) to a users.json from before 0.6.0.

Those releases did not record which of the operator's files defines what. So the users and the password are
attributed to the files that have such lines now.
"""

import json
import os
from typing import Any

from resp_kv.member.users.saved import FILE
from resp_kv.shell.durable_file import read_file, replace_file
from resp_kv.shell.users.sources import UserSources
from resp_kv.users.origins import ACL_FILE, MAIN_FILE, ByFile, implied_default
from resp_kv.users.versions import (
    LOGIN,
    REQUIREPASS,
    RIGHTS,
    Values,
    entries_in,
    names_in,
    values_in,
)


def migrate_saved_users(directory: str, node: Any) -> None:
    """Call it before any command has changed the users. Raises OSError."""
    path = os.path.join(directory, FILE)
    try:
        fields = json.loads(read_file(path) or b"")
        if "files" in fields:
            return
        known = values_in(fields["sources"]) if "accepted" in fields else {
            key: entry.rules for key, entry in entries_in(fields["sources"]).items()}
    except (ValueError, TypeError, KeyError, AttributeError, OverflowError):
        return                 # there is no file, or the member will report its damage
    replace_file(path, json.dumps(fields | {"files": attributed(known, node)}).encode() + b"\n")


def attributed(known: Values, node: Any) -> ByFile:
    """`known` is what all files together last said."""
    implied, present = implied_default(node.users, known.get(REQUIREPASS, ())), UserSources(node).by_file()
    is_implied = all(known.get(key) == rules for key, rules in implied.items())
    users = {key: rules for key, rules in known.items()
             if rules and key.startswith((LOGIN, RIGHTS)) and not (is_implied and key in implied)}
    usual_file = ACL_FILE if node.config.get("aclfile") else MAIN_FILE
    files = {next((file for file in present if names_in(present[file])), usual_file): users}
    if known.get(REQUIREPASS):
        file = next((file for file in present if REQUIREPASS in present[file]), MAIN_FILE)
        files.setdefault(file, {})[REQUIREPASS] = known[REQUIREPASS]
    return files
