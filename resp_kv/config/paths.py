"""Paths that cannot mean what their author wanted, each with a sentence of advice.

Only a shell expands `~` and `$HOME`. In a configuration file or a systemd unit, `~/kv` would become a folder
named `~` in the working directory, and a start from elsewhere would find no data. Such a path is not expanded
here either, since earlier releases have put data into that folder.
"""

import errno
import os
import re
from collections.abc import Mapping

UNEXPANDED = re.compile(r"(~[^/]*|\$\w+|\$\{\w+\})(/|\Z)")
NAME_BYTES_MAX, PATH_BYTES_MAX = 255, 4095         # of Linux
DEPTH_MAX = 500                                    # os.makedirs recurses for each folder
DATA_FILES = ("CURRENT", "node.json")              # a node's folder has them from its first start
NEEDED_FILES = ("aclfile", "logfile", "unixsocket")        # no node starts if one of them cannot be opened
NO_WORKING_DIRECTORY = "the working directory has been deleted: change to another one, or write the full path"


def shell_advice(path: str) -> str:
    """Return advice if a path begins with something that only a shell understands, or ""."""
    found = UNEXPANDED.match(path)
    return f"only a shell expands '{found[1]}', so write the full path" if found else ""


def file_advice(path: str, folder: str = "") -> str:
    """Return `shell_advice` for a file, unless its folder really exists. It is relative to `folder`."""
    parent = os.path.dirname(path)
    return "" if os.path.isdir(os.path.join(folder, parent)) else shell_advice(parent)


def why_impossible(path: str) -> str:
    """Return why no file can have this path, or ""."""
    if "\0" in path:
        return "a path cannot contain a NUL byte"
    encoded = os.fsencode(path)
    names = encoded.split(b"/")
    if len(encoded) > PATH_BYTES_MAX or len(names) > DEPTH_MAX or max(map(len, names)) > NAME_BYTES_MAX:
        return os.strerror(errno.ENAMETOOLONG)
    return ""


def absolute(path: str) -> str:
    """Return the absolute form of a path. It stays relative if there is no working directory."""
    try:
        return os.path.abspath(path)
    except OSError:
        return path


def review(written: Mapping[str, str], folder: str) -> list[tuple[str, str, bool]]:
    """Return (directive, sentence, whether it prevents the start) for each path that needs a shell.

    `written` has the paths by directive as they were written, and `folder` is the value of `dir`."""
    findings = []
    for name, path in written.items():
        advice = shell_advice(path) if name == "dir" else file_advice(path, folder)
        if not advice:
            continue
        if name != "dir":
            findings.append((name, advice, name in NEEDED_FILES))
        elif any(os.path.exists(os.path.join(folder, file)) for file in DATA_FILES):
            findings.append((name, f"the data is in {folder}, which a start from another working directory "
                                   f"does not find: {advice}", False))
        else:
            findings.append((name, advice, True))
    return findings
