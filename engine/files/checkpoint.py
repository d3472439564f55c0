"""A checkpoint: a directory of its own that holds what the engine holds now.

Tables are immutable, so they are hard-linked: it costs no space and no time, and lives on when the
original drops them. Open it like any engine's directory.
"""

from engine.errors import EngineError
from engine.files.empty_folder import content_among
from engine.files.file_names import table_name
from engine.files.manifest import Manifest, State


def write_checkpoint(workplace, version, target):
    """Of the tables of a Version. `target` must be empty or not exist, on the same file system."""
    disk = workplace.disk
    disk.make_directory(target)
    if content_among(disk.list(target)):
        raise EngineError(f"{target} is not empty")
    tables = version.tables()
    for table in tables:
        name = table_name(table.number)
        disk.link(f"{workplace.path}/{name}", f"{target}/{name}")
    state = State()
    state.apply(workplace.manifest.state.as_edit())
    state.tables = {
        table.number: (level, table.properties.file_bytes) for level, table in version.placed()
    }
    state.log = state.synced = 0
    state.losses = version.losses
    numbers = iter([state.next])
    manifest = Manifest(disk, target, state, lambda: next(numbers))
    manifest.begin_file()
    manifest.close()
