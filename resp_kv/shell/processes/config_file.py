"""The server's one configuration file, as its processes see it. These are its fields in the record:

    path        the file, or null
    original    {directive: lines}: the server's values of the directives that its processes have otherwise
    access      the settings of ACCESS, as the file and the command line had them at the last rewrite

A process that restarts gets the settings of the server's start. It must not take the users from those: beside
the ones that were saved since, they would count as an edit, and bring revoked users back.
"""

import logging
from dataclasses import astuple, replace
from typing import Any

from resp_kv.config import loader
from resp_kv.config.config import ACCESS
from resp_kv.config.directives import DIRECTIVES
from resp_kv.config.kinds import Password
from resp_kv.config.loader import ConfigurationError, Setting
from resp_kv.shell.processes.record import Fields

log = logging.getLogger("resp_kv.processes")


def described(config: Any, overridden: set[str]) -> Fields:
    """Return the fields for the server's Config."""
    names = [name for name, row in DIRECTIVES.items() if name in overridden or row.per_process]
    return {"path": config.path, "original": {name: config.lines_of(name) for name in names},
            "access": list(map(encoded, config.access))}


def with_access(given: list[Setting], fields: Fields) -> list[Setting]:
    if "access" not in fields:
        return given
    return [setting for setting in given if setting.name not in ACCESS] + access_in(fields)


def after_rewrite(fields: Fields) -> Fields:
    """Return the fields that change because the file was written."""
    arguments = [setting for setting in access_in(fields) if setting.is_argument]
    try:
        found = [setting for setting in loader.read_file(fields["path"]) if setting.name in ACCESS]
        return {"access": list(map(encoded, found + arguments))}
    except (ConfigurationError, ValueError) as error:
        log.warning("the configuration file was rewritten, but the server could not start with it: %s", error)
        return {}


def server_lines(fields: Fields) -> dict[str, list[str]]:
    """Return what CONFIG REWRITE writes in place of this process's values."""
    return {name: lines for name, lines in fields.get("original", {}).items()
            if name not in fields.get("settings", {})}


def access_in(fields: Fields) -> list[Setting]:
    return [Setting(name, tuple(words), where) for name, words, where in fields["access"]]


def encoded(setting: Setting) -> tuple[Any, ...]:
    if setting.name == "requirepass":
        digest = Password().parse(setting.words, "")
        setting = replace(setting, words=(digest and "#" + digest,))
    return astuple(setting)
