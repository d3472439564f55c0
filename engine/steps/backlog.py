"""The flushed tables that were merged into level 1, and that it has yet to pass down.

A merge empties level 0 at once, but most of the work for its bytes comes afterwards, and the next merge waits
for that. A throttle that saw level 0 alone would let writers fill it again at full speed, and then stop them.

Only what writers have brought counts. A level 1 that is too large after an ingestion, or under new options,
slows nobody down.
"""

from engine.files.version import Version
from engine.options import Options
from engine.steps.picker import Choice, level_sizes


class Backlog:
    """`tables` counts in tables of level 0, as large as those of its last merge."""

    def __init__(self) -> None:
        self.tables = 0.0
        self.table_bytes = 1.0

    def note_compaction(self, choice: Choice, before: Version, after: Version, options: Options) -> None:
        if (choice.level, choice.target) == (0, 1):
            merged = len(before.levels[0]) - len(after.levels[0])
            self.tables += merged
            self.table_bytes = (before.level_bytes(0) - after.level_bytes(0)) / merged
        upper_sizes = level_sizes(after, options)[:-1]         # the last level passes nothing down
        excess_bytes = after.level_bytes(1) - upper_sizes[0] if upper_sizes else 0
        self.tables = min(self.tables, max(0, excess_bytes) / self.table_bytes)
