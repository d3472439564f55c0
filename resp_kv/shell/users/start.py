"""Whether a node may start with its users: those of the operator's files, and the saved ones."""

import json
import os
from contextlib import suppress
from functools import partial
from typing import Any

from resp_kv import commands
from resp_kv.config import user_lines
from resp_kv.member.users.saved import FILE as USERS_FILE
from resp_kv.shell.durable_file import read_file
from resp_kv.shell.folder_version import has_topology
from resp_kv.shell.user_file import read_users
from resp_kv.shell.users.changes import read_record
from resp_kv.shell.users.sources import users_of
from resp_kv.users import gaps
from resp_kv.users.users import Users, UsersError
from resp_kv.users.versions import (
    DEFAULT_LOGIN,
    REQUIREPASS,
    UserSet,
    Values,
    baseline_in,
    entries_in,
    overlaid,
    values_of,
)


def check_users(config: Any, processes: int) -> None:
    """Raises UsersError. Several `processes` draw a secret of their own."""
    table = commands.load()
    users = Users(config, table, {}, partial(read_users, config))
    found, is_member = values_of(users), has_topology(config.get("dir"))
    saved, known = saved_and_known(config.get("dir")) if is_member else changed_and_known(config, found)
    keeps_record = bool(known) if is_member else config.get("cluster-autosave-users")
    is_new = keeps_record and found[REQUIREPASS] != known.get(REQUIREPASS) and not config.get("shared-port")
    if (gap := gap_in_files(users, is_password_new=is_new)) and not is_superseded(found, saved, known):
        raise UsersError(gap)
    if processes == 1 and gaps.has_open_bus(config) and (
            gaps.needs_login(users.by_name) or gaps.needs_certificate(config)
            or gaps.needs_login(users_of(saved, table).by_name)):
        raise UsersError(gaps.OPEN_BUS)


def gap_in_files(users: Any, *, is_password_new: bool) -> str:
    """CONFIG REWRITE keeps requirepass and the line for `default` alike within one file, so a difference
    there is an edit. Between files it may come from saving one, unless that requirepass is new here."""
    config = users.config
    line = next((line for line in config.users if user_lines.name_of(line) == "default"), None)
    where = config.path_of("aclfile") if line is None else line.where
    is_edit = is_password_new or (line is not None and config.sources.get("requirepass") == {line.path})
    return gaps.overridden_password(config, users.default, where) or (
        gaps.stale_password(config, users.default, where) if is_edit else "")


def is_superseded(found: Values, saved: Values, known: Values) -> bool:
    """Return whether the saved users give `default` the password of requirepass, and no edit of the
    files undoes that. CONFIG REWRITE leaves this state, since it does not write the aclfile."""
    is_edited = any(found[key] != known.get(key) for key in (REQUIREPASS, DEFAULT_LOGIN))
    return not is_edited and "#" + "".join(found[REQUIREPASS]) in saved.get(DEFAULT_LOGIN, ())


def saved_and_known(directory: str) -> tuple[Values, Values]:
    """Return the saved shared users, and what the files last said (member/users/saved.py). A node without a
    readable record starts from its files, so both are empty then."""
    try:
        fields = json.loads(read_file(os.path.join(directory, USERS_FILE)) or b"")
        saved = UserSet(baseline_in(fields["baseline"]), entries_in(fields["saved"])).saved_values()
        return saved, {key: entry.rules for key, entry in entries_in(fields["sources"]).items()}
    except (OSError, ValueError, TypeError, KeyError, AttributeError, OverflowError):
        return {}, {}


def changed_and_known(config: Any, found: Values) -> tuple[Values, Values]:
    """The same for a single node (changes.py). The start itself reports a record that cannot be read."""
    with suppress(OSError):
        if config.get("cluster-autosave-users"):
            changes, known, _ = read_record(config.get("dir"))
            return overlaid(found, changes), known
    return {}, {}
