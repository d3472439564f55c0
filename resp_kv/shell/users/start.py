"""Whether a node may start with its users: those of the operator's files, and the saved shared ones."""

import json
import os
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
    saved, known = saved_and_known(config.get("dir"))
    if (gap := gap_in_files(users)) and not is_superseded(values_of(users), saved, known):
        raise UsersError(gap)
    if not has_topology(config.get("dir")):
        saved = with_changes(values_of(users), config.get("dir"))
    if processes == 1 and gaps.has_open_bus(config) and (
            gaps.needs_login(users.by_name) or gaps.needs_certificate(config)
            or gaps.needs_login(users_of(saved, table).by_name)):
        raise UsersError(gaps.OPEN_BUS)


def with_changes(values: Values, directory: str) -> Values:
    """Add what a single node has changed (changes.py). The start itself reports an unreadable record."""
    try:
        return overlaid(values, read_record(directory)[0])
    except OSError:
        return values


def gap_in_files(users: Any) -> str:
    config = users.config
    for line in config.users:
        if user_lines.name_of(line) == "default":
            return (gaps.overridden_password(config, users.default, line.where)
                    or gaps.stale_password(config, users.default, line))
    return gaps.overridden_password(config, users.default, config.path_of("aclfile"))


def is_superseded(found: Values, saved: Values, known: Values) -> bool:
    """Return whether the saved shared users give `default` the password of requirepass, and no edit of the
    files undoes that. CONFIG REWRITE leaves this state, since it does not write the aclfile."""
    is_edited = any(found[key] != known.get(key) for key in (REQUIREPASS, DEFAULT_LOGIN))
    return not is_edited and "#" + "".join(found[REQUIREPASS]) in saved.get(DEFAULT_LOGIN, ())


def saved_and_known(directory: str) -> tuple[Values, Values]:
    """Return the saved shared users, and what the files last said (member/users/saved.py). A node without a
    readable record starts from its files, so both are empty then."""
    if not has_topology(directory):
        return {}, {}
    try:
        fields = json.loads(read_file(os.path.join(directory, USERS_FILE)) or b"")
        saved = UserSet(baseline_in(fields["baseline"]), entries_in(fields["saved"])).saved_values()
        return saved, {key: entry.rules for key, entry in entries_in(fields["sources"]).items()}
    except (OSError, ValueError, TypeError, KeyError, AttributeError, OverflowError):
        return {}, {}
