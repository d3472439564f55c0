"""What counts as the content of a folder.

The root of a new ext4 volume has a folder lost+found. It belongs to the file system, and only root may read
it. It is no content: a folder that has nothing else is empty, and nothing reads, copies or removes it.
"""

from collections.abc import Iterable

LOST_AND_FOUND = "lost+found"


def content_among(names: Iterable[str]) -> list[str]:
    """Return those of a folder's names that count."""
    return [name for name in names if name != LOST_AND_FOUND]
