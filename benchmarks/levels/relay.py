"""Compile and run relay.c, which delays connections without root or traffic control."""

import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

SOURCE = Path(__file__).with_name("relay.c")


class Relay(NamedTuple):
    pid: int

    def cpu_seconds(self) -> float:
        return time.clock_gettime(~self.pid << 3 | 2)      # the clock that clock_getcpuclockid(3) names


@contextlib.contextmanager
def running_relay(targets: Mapping[int, int], round_trip_ms: float) -> Iterator[Relay]:
    """Relay each port of `targets` to its target port, with half of the round trip in each direction."""
    with tempfile.TemporaryDirectory(prefix="bench-relay-") as folder:
        program = Path(folder, "relay")
        subprocess.run([os.environ.get("CC", "cc"), "-O2", "-Wall", "-o", program, SOURCE], check=True)
        delay_us = round(1000 * round_trip_ms / 2)
        command = [str(program), str(delay_us), *[str(port) for pair in targets.items() for port in pair]]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            assert process.stdout is not None
            if process.stdout.readline() != b"ready\n":
                raise RuntimeError(f"the relay cannot listen on the ports {list(targets)}")
            yield Relay(process.pid)
