"""What CONFIG SET has changed since the server's start. These are its fields in the record:

    settings    {directive: [version, lines]}: its entire value, and the version of the record that set it
    refusals    [[version, reason], ...]: the last changes that a process could not apply

A process that refuses a change writes its own values back, so all processes are equal again, whether or not
the one that made the change still runs.
"""

import logging
from collections.abc import Iterable
from typing import Any

from resp_kv.config.config import ACCESS
from resp_kv.config.directives import DIRECTIVES
from resp_kv.config.loader import Setting, parse
from resp_kv.errors import CommandError
from resp_kv.shell.processes.record import Fields

log = logging.getLogger("resp_kv.processes")

REFUSALS_MAX = 100
NOT_AT_START = (*ACCESS, "acl-pubsub-default")     # the users of the files are read as at the server's start


def at_start(given: list[Setting], fields: Fields) -> list[Setting]:
    """Return the settings that a process starts with: the certificate of the server's start may be gone."""
    changed = {name: lines for name, (_, lines) in fields.get("settings", {}).items()
               if name in DIRECTIVES and name not in NOT_AT_START}
    text = [f"{name} {line}" for name, lines in changed.items() for line in lines]
    return [*[setting for setting in given if setting.name not in changed], *parse(text, "CONFIG SET")]


def after_set(config: Any, fields: Fields, names: Iterable[str], version: int) -> Fields:
    """Return the fields that give all processes this one's values. requirepass goes with the users."""
    entries = {name: [version, config.lines_of(name)] for name in names
               if name != "requirepass" and not (name in DIRECTIVES and DIRECTIVES[name].per_process)}
    return {"settings": fields.get("settings", {}) | entries} if entries else {}


def apply(config: Any, fields: Fields, known_version: int) -> dict[int, str]:
    """Apply what has changed after a version, and return {version: reason} of the changes that failed. They
    are tried together first, because a change of which a part was replaced since may not work alone."""
    changes: dict[int, dict[str, list[str]]] = {}
    for name, (version, lines) in fields.get("settings", {}).items():
        if version > known_version:
            changes.setdefault(version, {})[name] = lines
    if not why_refused(config, {name: lines for each in changes.values() for name, lines in each.items()}):
        return {}
    return {version: why for version in sorted(changes) if (why := why_refused(config, changes[version]))}


def after_refusal(config: Any, fields: Fields, refused: dict[int, str], version: int) -> Fields:
    """Return the fields that undo the refused changes."""
    names = [name for name, (set_in, _) in fields["settings"].items() if set_in in refused]
    for reason in refused.values():
        log.warning("a change is undone in all processes: %s", reason.removeprefix("ERR "))
    refusals = [*fields.get("refusals", ()), *refused.items()][-REFUSALS_MAX:]
    return after_set(config, fields, names, version) | {"refusals": refusals}


def why_refused(config: Any, lines: dict[str, list[str]]) -> str:
    try:
        config.set_lines(lines)
    except CommandError as error:
        return str(error)
    return ""
