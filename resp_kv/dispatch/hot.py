"""Attaches the compiled handlers of plain forms (partial.pyx) to the command table."""

from typing import Any

from resp_kv.commands.scripts import eval as scripts
from resp_kv.dispatch import hot_scripts
from resp_kv.dispatch.called import Called


def install(rows: dict[bytes, Any]) -> dict[bytes, Any]:
    hot_scripts.install(rows)
    scripts.new_shortcut = Called
    return rows
