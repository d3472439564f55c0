"""A file at the place where Redis would save: `dbfilename` in `dir`.

No node writes that file, so it is left from Redis or from an export. A backup script sends BGSAVE, waits
until LASTSAVE moves or INFO says ok, and copies it. While the file exists, none of those steps may succeed.
The file may come and go at any time, so each of them looks for it. Nothing here opens or changes it.
"""

import logging
import os
import stat
from pathlib import Path
from typing import Any

from resp_kv.advice import about_old_dump
from resp_kv.node.host import OldDump

log = logging.getLogger("resp_kv.server")


class OldDumps:
    """`place` is the start.Place of one of several `processes`, or None."""

    def __init__(self, config: Any, place: Any) -> None:
        self.config = config
        self.folders = [Path(config.get("dir"))]
        if place is not None:              # a script's next connection may go to another process
            self.folders += map(place.folder_of, place.others)
        self.logged_path = ""
        config.subscribe("dbfilename", lambda _: self.find())

    def find(self) -> OldDump | None:
        """Return the file if there is one, and log it if it is new."""
        paths = [folder / self.config.get("dbfilename") for folder in self.folders]
        found = next(filter(None, map(file_at, paths)), None)
        if found and found.path != self.logged_path:
            log.warning("%s", about_old_dump(found.path))
        self.logged_path = found.path if found else ""
        return found


def file_at(path: Path) -> OldDump | None:
    try:
        status = os.stat(path)
    except OSError:
        return None
    return OldDump(str(path), int(status.st_mtime)) if stat.S_ISREG(status.st_mode) else None
