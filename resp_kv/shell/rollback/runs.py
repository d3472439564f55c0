"""What a member's folder knows of its own past: the processes that have run on it, and how far each one got.

    kv-runs   {"settled": generation, "runs": [[generation, id, sequence at its start], ...]}

A sequence alone cannot show a rollback, since the next process writes past the old one. Nor can a generation,
which an older folder gives out again. So each process draws an id, and a *position* is a sequence within such
a run. A run ends at the sequence that the next one has found in the store.

Positions of generations below `settled` prove nothing: the node has been suspect or refilled since, which
makes up for whatever it had lost, or they are too old to be listed.
"""

import contextlib
import json
import os
import secrets
from typing import NamedTuple

from resp_kv.shell.durable_file import read_file, replace_file

FILE = "kv-runs"
RUNS_MAX = 64
RUN_ID_MAX = (1 << 63) - 1


class Position(NamedTuple):
    """A place in a member's history. `sequence` is the engine's number of a write."""

    generation: int
    run: int
    sequence: int


class Runs:
    """The runs of a folder, with this process as the last. `sequence` is what the engine has recovered.
    Raises OSError if the file cannot be read."""

    def __init__(self, directory: str, generation: int, sequence: int, is_suspect: bool) -> None:
        self.directory = directory
        self.settled, self.starts = (generation, []) if is_suspect else read_runs(directory)
        if self.starts and sequence < self.starts[-1].sequence:        # the store is older than the file
            self.starts.clear()
        self.starts.append(Position(generation, 1 + secrets.randbelow(RUN_ID_MAX), sequence))
        if len(self.starts) > RUNS_MAX:
            del self.starts[:-RUNS_MAX]
            self.settled = self.starts[0].generation
        self.is_stored = write_runs(directory, self.settled, self.starts)

    @property
    def run(self) -> int:
        """The id of this process. Nobody may learn a position in it unless it `is_stored`."""
        return self.starts[-1].run

    def has_lost(self, position: Position) -> bool:
        """Return whether the store lacks something that an earlier process had at this position."""
        ends = {start.run: following.sequence for start, following in zip(self.starts, self.starts[1:])}
        return position.generation >= self.settled and position.sequence > ends.get(position.run, -1)

    def settle(self, generation: int) -> None:
        """This process goes on under another generation, and refills all its data."""
        self.settled, self.starts = generation, [self.starts[-1]._replace(generation=generation)]
        self.is_stored = write_runs(self.directory, self.settled, self.starts)


def forget_runs(directory: str, generation: int) -> None:
    """Call this for a new store, whose sequences do not continue those from before this generation."""
    write_runs(directory, generation, [])


def read_runs(directory: str) -> tuple[int, list[Position]]:
    """A missing or damaged file vouches for no run, which is right for a folder from a backup."""
    with contextlib.suppress(ValueError, KeyError, TypeError):
        stored = json.loads(read_file(os.path.join(directory, FILE)) or b"")
        return int(stored["settled"]), [Position(*map(int, start)) for start in stored["runs"]]
    return 0, []


def write_runs(directory: str, settled: int, starts: list[Position]) -> bool:
    """Return False if the disk refuses it. A failure costs at most a needless comparison of replicas."""
    try:
        replace_file(os.path.join(directory, FILE), json.dumps({"settled": settled, "runs": starts}).encode())
    except OSError:
        return False
    return True
