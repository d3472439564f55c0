"""How long one node takes to serve again after `kill -9`, beside another built tree.

    python -m benchmarks.server.restart --baseline FOLDER

Each node starts empty, gets the same number of writes, and is killed at once. The time runs from the next
start to the first reply, so it is mostly that of replaying the log.
"""

import argparse
import statistics
import tempfile
from pathlib import Path

from benchmarks.families.generator import Generator
from benchmarks.families.rows import Row
from benchmarks.server.revisions import served_from
from benchmarks.server.servers import Server, free_port

LOADS = (
    Row("SET of 100 bytes", "SET key:<key> <value>", keys=1_000_000, operations_max=300_000),
    Row("SET of 1 KB", "SET key:<key> <text:1024>", keys=1_000_000, operations_max=100_000),
    Row("APPEND to 50 KB", "APPEND key:<key> <text:20>", setup="SET key:<key> <text:50000>", keys=300,
        operations_max=20_000))
LOAD_S_MAX = 600


def restart_seconds(tree: Path, row: Row, generator: Generator) -> float:
    """Raises RuntimeError if a write is refused, or if a key is missing after the restart."""
    with tempfile.TemporaryDirectory(prefix="bench-restart-") as folder:
        with Server("killed", served_from(tree), free_port(), directory=folder) as server:
            generator.set_up(row, server.port)
            result = generator.load(row, server.port, LOAD_S_MAX, turn=0, turns=1)
            keys = server.ask("DBSIZE")
            server.stop(kill=True)
        with Server("restarted", served_from(tree), free_port(), directory=folder) as server:
            if result.errors or server.ask("DBSIZE") != keys:
                raise RuntimeError(f"{tree}, {row.name}: {result.first_error or 'keys are missing'}")
            server.stop(kill=True)
            return float(server.start_seconds)


def main() -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.server.restart", description=__doc__.split("\n")[0])
    parser.add_argument("--baseline", type=Path, required=True, metavar="FOLDER")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    trees = Path(__file__).parents[2], options.baseline.resolve()
    print("| before the kill | seconds | baseline |\n| --- | ---: | ---: |")
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        generator = Generator(Path(folder))
        for row in LOADS:
            rounds = [[restart_seconds(tree, row, generator) for tree in trees]
                      for _ in range(options.rounds)]
            ours, baseline = map(statistics.median, zip(*rounds, strict=True))
            print(f"| {row.operations_max:,} times {row.name} | {ours:.2f} | {baseline:.2f} |", flush=True)


if __name__ == "__main__":
    main()
