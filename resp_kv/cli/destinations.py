"""Checks of a folder or file that a command is about to create. See config/paths.py."""

import contextlib
import os
import re
from pathlib import Path

from engine.files.empty_folder import content_among
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.url_passwords import without_passwords
from resp_kv.config import paths


def check_folder(folder: str | Path) -> None:
    """Raise Failure for an impossible path, and for one that needs a shell and holds nothing yet."""
    path = str(folder)
    _check(path, "" if _has_content(path) else paths.shell_advice(path))


def check_file(path: str) -> None:
    """Raise Failure for an impossible path, and for one that needs a shell."""
    _check(path, paths.file_advice(path))


def _check(path: str, advice: str) -> None:
    if re.match(r"[\w+.-]+:/", path) and (name := without_passwords(path, [path])) != path:
        raise Failure(f"cannot use {escape(name)}: it is a URL, and a path is expected here")
    lacks_start = not os.path.isabs(paths.absolute(path))
    if reason := paths.why_impossible(path) or advice or paths.NO_WORKING_DIRECTORY * lacks_start:
        raise Failure(f"cannot use {escape(path)}: {reason}")


def _has_content(folder: str) -> bool:
    with contextlib.suppress(OSError):
        return bool(content_among(os.listdir(folder)))
    return False
