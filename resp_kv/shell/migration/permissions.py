"""Takes the rights of other users from the engine's files, which the first release left readable for all."""

from pathlib import Path
from typing import Any

from engine.files.file_names import CURRENT, number_of
from engine.files.ownership import own_names

OTHERS = 0o077


def make_private(engine: Any) -> None:
    """Leave the files of other programs as they are. Raises OSError."""
    disk = engine.workplace.disk
    for name in own_names(disk, engine.path, disk.list(engine.path), engine.manifest.state):
        path = Path(engine.path, name)
        if (number_of(name) or name == CURRENT) and (mode := path.stat().st_mode) & OTHERS:
            path.chmod(mode & 0o7700)
