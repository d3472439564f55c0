"""CPU for small values in all three set-ups, beside Redis 8.8 and perhaps another built tree.

    python -m benchmarks.cluster.small [--only families|defaults|fields] [--baseline FOLDER]

`families` are the rows of that name which a spread database can run. `defaults` are the default tests of
redis-benchmark with `-r 100000`, which is what a newcomer runs first. They keep their order and their data,
so pops find what the pushes have left. `fields` change one short field of a hash. The stores and the method
are those of the real sizes.
"""

import argparse
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.families import rows as families
from benchmarks.families.generator import Generator, Result
from benchmarks.families.sizes.measure import prepare, run_rounds
from benchmarks.families.sizes.report import HEADING, Measured, mean_ratio, table_lines
from benchmarks.families.sizes.rows import Keys, SizedRow
from benchmarks.families.sizes.rows import row as sized_row
from benchmarks.families.sizes.stores import (
    BASELINE,
    INSTALLED_REDIS,
    RESP_KV,
    SETUPS,
    Programs,
    Side,
    Stores,
    started,
)

ACROSS_SLOTS = ("scripts job queue", "transactions HSET + ZADD")
FAMILIES = [SizedRow(**vars(row), size_command="", size=0) for row in families.ROWS
            if row.situation is families.Situation.AT_LEADER and row.name not in ACROSS_SLOTS]
# With -t, an LRANGE would bring its pushes along.
DEFAULTS = [SizedRow(words.removeprefix("-t "), words, pipeline=1, size_command="", size=0) for words in (
    *[f"-t {name}" for name in "PING_INLINE PING_MBULK SET GET INCR LPUSH RPUSH".split()],
    *[f"LRANGE mylist 0 {count - 1}" for count in (100, 300, 500, 600)],
    *[f"-t {name}" for name in "LPOP RPOP SADD HSET SPOP ZADD ZPOPMIN MSET XADD".split()])]
REQUESTS_A_SECOND = 20_000             # of --seconds, since redis-benchmark counts requests


def short_fields(size: int) -> Keys:
    return Keys(300, f"HSET h:<key> {families.repeated('field:# <text:10>', size)}", 10, "HLEN h:<key>", size)


FIELDS = [sized_row("HEXPIRE among 20", "HEXPIRE h:<key> 3600 FIELDS 1 field:<20>", short_fields(20)),
          sized_row("HSET among 100", "HSET h:<key> field:<100> <text:10>", short_fields(100))]


class RedisBenchmark(Generator):
    def load(self, row: families.Row, port: int, seconds: float, turn: int, turns: int) -> Result:
        """It ends at the first error reply, which raises CalledProcessError."""
        requests, began = int(seconds * REQUESTS_A_SECOND), time.monotonic()
        subprocess.run([INSTALLED_REDIS.with_name("redis-benchmark"), "-q", "-p", str(port), "-r", "100000",
                        "-n", str(requests), *row.operation.split()], check=True, stdout=subprocess.DEVNULL)
        return Result(requests, time.monotonic() - began, errors=0, first_error="", misses=0)


def main() -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.cluster.small", description=__doc__.split("\n")[0])
    parser.add_argument("--only", choices=("families", "defaults", "fields"))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=0.3, help="of each turn")
    parser.add_argument("--port", type=int, default=7401, help="the first of 11, or of 18 with --baseline")
    parser.add_argument("--baseline", type=Path, metavar="FOLDER", help="another built tree of resp-kv")
    options = parser.parse_args()
    if not INSTALLED_REDIS.exists():
        parser.error("Redis 8.8 is missing: run tests/e2e/moving_in/install_servers")
    if options.rounds < 1 or options.seconds < 0.01:
        parser.error("the least values are --rounds 1 and --seconds 0.01")
    with (tempfile.TemporaryDirectory(prefix="bench-") as folder,
          started(Programs(str(INSTALLED_REDIS), options.baseline), options.port) as stores):
        if options.only in (None, "defaults"):
            measure(DEFAULTS, stores, RedisBenchmark(Path(folder)), options, keeps_data=True)
        for name, rows in (("families", FAMILIES), ("fields", FIELDS)):
            if options.only in (None, name):
                measure(rows, stores, Generator(Path(folder)), options, keeps_data=False)


def measure(rows: list[SizedRow], stores: Stores, generator: Generator, options: argparse.Namespace, *,
            keeps_data: bool) -> None:
    measured: Measured = {}
    print(HEADING, flush=True)
    for row in rows:
        if not (keeps_data and measured):
            prepare(row, stores, generator)
        measured[row] = run_rounds(row, stores, generator, options.rounds, options.seconds)
        print(*table_lines(row, measured[row]), sep="\n", flush=True)
    print("", *means(measured, stores), "", sep="\n", flush=True)


def means(measured: Measured, stores: Stores) -> Iterator[str]:
    for setup in SETUPS:
        side, old = Side(RESP_KV, setup), Side(BASELINE, setup)
        to_baseline = f", {mean_ratio(measured, side, old):.2f} times the baseline" if old in stores else ""
        yield (f"CPU, {setup}, geometric mean of {len(measured)} rows: "
               f"{mean_ratio(measured, side, side.peer):.2f} times Redis{to_baseline}")


if __name__ == "__main__":
    main()
