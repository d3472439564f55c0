"""A member's folder that comes from a backup or a checkpoint starts as a suspect, even without a witness.

Nobody can tell whether the other members have gone on since, or were restored too. Waiting for all other
replicas is right in both cases (cluster/repair/suspect.py). Unlike after a rollback that a witness reports,
the disk keeps its name, or a cluster that is restored entirely would have no voters.
"""

from pathlib import Path

from cluster.placement.document import DOCUMENT_FILE
from engine.files.file_names import CURRENT
from resp_kv.shell.durable_file import replace_file
from resp_kv.shell.member_folder import has_document
from resp_kv.shell.storage.keeping_disk import segments_in
from resp_kv.shell.storage.own_files import RESTORED, UNSYNCED_FILE


def mark_restored(folder: Path) -> None:
    """Raises OSError."""
    replace_file(str(folder / UNSYNCED_FILE), RESTORED)


def mark_if_checkpoint(directory: str) -> None:
    """Call this before the engine is opened, which begins a log. Raises OSError."""
    if is_checkpoint_of_member(Path(directory)):
        mark_restored(Path(directory))


def is_checkpoint_of_member(folder: Path) -> bool:
    """A checkpoint, of whatever release, is a store without a log."""
    return has_document(folder / DOCUMENT_FILE) and (folder / CURRENT).exists() and not segments_in(folder)
