"""Settings that would leave a way around a password.

    requirepass beside a line `user default`    the line wins, so the password may protect nothing

Each function returns a sentence that names the way out, or "". A start, and each command that could open such
a gap, refuses with it.
"""

from typing import Any


def overridden_password(config: Any, default: Any, where: str) -> str:
    """`default` is that User as the line at `where` defines it."""
    if not (config.get("requirepass") and default.is_open):
        return ""
    return (f"requirepass is set, but the user default has nopass in {where}, which would let everybody in: "
            "write >PASSWORD there in place of nopass, or remove that line or requirepass")


def stale_password(config: Any, default: Any, line: Any) -> str:
    """`line` is the Setting that defines `default`. CONFIG REWRITE keeps the two alike within one file, so a
    difference there is an edit. Between two files it may come from a save of only one."""
    if config.sources.get("requirepass") != {line.path} or agrees(default, config.get("requirepass")):
        return ""
    return (f"requirepass is not a password of the user default in {line.where}, whose own passwords would "
            "stay valid: write >PASSWORD there in their place, or remove that line or requirepass")


def agrees(default: Any, digest: str) -> bool:
    """Return whether a file may have this hash in requirepass beside a line for this User."""
    return not (digest and default.enabled) or digest.encode() in default.passwords
