"""Compile open_loop.c, and run the fill and the mixed load with it."""

import json
import os
import subprocess
from array import array
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

SOURCE = Path(__file__).with_name("open_loop.c")
VALUE_BYTES = 1024
PAIR_BYTES = len("key:000000000000") + VALUE_BYTES
KEYS_MIN = 25                  # one for each connection that writes


class Load(NamedTuple):
    keys: int
    seconds: int
    rate: int                  # commands a second


class Result(NamedTuple):
    """What the program prints. open_loop.h explains the fields."""

    commands: int
    seconds: float
    cpu_seconds: float
    late: int
    errors: int
    wrong: int
    first_problem: str

    @property
    def rate(self) -> float:
        return self.commands / self.seconds


class Generator:
    """The compiled program, which lies in `folder`. Its methods raise RuntimeError if it fails."""

    def __init__(self, folder: Path) -> None:
        self.program = compiled(SOURCE, folder)
        self.latency_file = folder / "latencies"

    def fill(self, port: int, keys: int) -> Result:
        """Write all keys. A write that is refused is a failure, since reads would miss its key."""
        result = self.run("fill", port, keys)
        if result.first_problem:
            raise RuntimeError(f"in the fill, {result.first_problem}")
        return result

    def mix(self, port: int, load: Load) -> tuple[Result, Sequence[float]]:
        """Run the mixed load, once after a fill. Also return the latency of each command in milliseconds, in
        the order in which they were due. The reads have the even places."""
        result = self.run("mixed", port, load.keys, load.seconds * load.rate, load.rate, self.latency_file)
        return result, array("d", self.latency_file.read_bytes())

    def run(self, mode: str, port: int, keys: int, *rest: int | Path) -> Result:
        words = map(str, (self.program, mode, port, keys, VALUE_BYTES, *rest))
        done = subprocess.run(list(words), capture_output=True, text=True, errors="replace")
        if done.returncode:
            raise RuntimeError(f"the generator ({mode}, port {port}): {done.stderr.strip()}")
        return Result(**json.loads(done.stdout))


def compiled(source: Path, folder: Path) -> Path:
    program = folder / source.stem
    subprocess.run([os.environ.get("CC", "cc"), "-O2", "-Wall", "-o", program, source, "-lm"], check=True)
    return program
