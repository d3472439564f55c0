"""Compile workloads.c, and load a store with it."""

import json
import subprocess
from array import array
from collections.abc import Callable, Sequence
from pathlib import Path

from benchmarks.cluster.stores import Cluster, Store
from benchmarks.sustained.generator import Result, compiled
from benchmarks.ycsb.loads import (
    ALL_NODES,
    FIRST_NODE,
    READ_MODIFY_WRITE,
    UPDATE_PERCENT,
    Load,
    Size,
)

SOURCE = Path(__file__).with_name("workloads.c")
Word = str | int | Path


class Generator:
    """The compiled program, which lies in `folder`. It may load several stores at once. Its methods raise
    RuntimeError if it fails."""

    def __init__(self, folder: Path, size: Size) -> None:
        self.folder = folder
        self.size = size
        self.program = compiled(SOURCE, folder)

    def fill(self, store: Store, has_hashes: bool) -> Result:
        return self.run(["-fh" if has_hashes else "-f", store.port])

    def words(self, store: Store, load: Load, operations: int, seed: int) -> list[Word]:
        """Return the arguments of `run`. Kvrocks gets all commands at its primary, since its replicas take no
        writes and may be behind."""
        variant = load.variant
        flags = {"-m": load.workload == READ_MODIFY_WRITE, "-h": variant.has_hashes,
                 "-w": variant.peer_waits and not isinstance(store, Cluster)}
        words: list[Word] = [flag for flag, is_set in flags.items() if is_set]
        words += ["-n", operations, "-s", seed, "-u", UPDATE_PERCENT[load.workload],
                  "-r", self.size.rate if variant.is_paced else 0, "-o", self.latency_file(store)]
        if variant.routing == FIRST_NODE or not isinstance(store, Cluster):
            return [*words, store.port]
        if variant.routing == ALL_NODES:
            return [*words, *store.ports]
        slots_file = self.folder / f"slots-{store.port}"
        slots_file.write_bytes(store.owners())
        return [*words, "-t", slots_file, *store.ports]

    def run(self, words: Sequence[Word], on_line: Callable[[], None] = lambda: None) -> Result:
        """`on_line` is called when the lead-in ends, if there is one, and after the last reply."""
        command = [str(word) for word in (self.program, "-k", self.size.keys, *words)]
        output = ""
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace") as process:
            for line in process.stdout or ():
                on_line()
                output += line
        if process.returncode:
            raise RuntimeError(f"the generator (port {words[-1]}): {output.strip()}")
        return Result(**json.loads(output))

    def latencies_ms(self, store: Store) -> Sequence[float]:
        """Return those of the last load on this store, in the order in which the operations were due."""
        return array("d", self.latency_file(store).read_bytes())

    def latency_file(self, store: Store) -> Path:
        return self.folder / f"latencies-{store.port}"
