"""Peak resident memory under a limit, with ten times as much data. Exits with 1 if a limit is exceeded.

Each case starts nodes with nothing but the limit, runs the mixed load of load.py, and reads the kernel's own
high-water mark of each process (VmHWM), so no peak is missed. Three nodes each hold all data. The load writes
twice the limit, which fills every cache. The rest of the data is there at the start (scale/filling.py),
and the load reads it; `--written 10` sends all of it through commands, which takes ten times as long.

    256, 512, 2048    one node with so many MB of maxmemory
    256x3, 512x3      three nodes, each with so much
    ulimit            one node without maxmemory, under `ulimit -v 524288`
    lowered           one node fills the default budgets, and gets CONFIG SET maxmemory 256mb; the peak is
                      that of more load, from the moment when it is within the limit

The drawn cases run rounds of commands on values of up to 16 MB instead (drawing.py), and compare every reply
with that of a Redis. Their peak may be a quarter above the limit.

    drawn             one node with 256 MB
    drawn-whole       three nodes, in a whole database
    drawn-spread      three nodes, in a spread database

Timeouts are long, so the machine need not be quiet. The largest case takes 13 GB of disk.
"""

import argparse
import contextlib
import random
import re
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from benchmarks.cluster.stores import BUS_OFFSET, is_in_cluster, wait_until
from benchmarks.memory import load, rounds
from benchmarks.memory.drawing import WAYS, Drawing, all_keys
from benchmarks.memory.templates import TEMPLATES
from benchmarks.scale.filling import add_tables
from benchmarks.server.servers import Server, free_port, redis, resp_kv
from cluster.placement.keys import stored_key
from engine import Options
from resp_kv.cli.local.node import why_unavailable
from resp_kv.config.addresses import CLUSTER_CLIENT_OFFSET
from resp_kv.config.budgets import MARGIN
from resp_kv.shell.identity import Identity

MIB = 1 << 20
PAIRS_PER_TABLE = 22_000       # about table-bytes-max
PORTS = range(9100, 9490, 3)
PATIENT = ("--read-request-timeout", "60000", "--write-request-timeout", "60000")
REDIS = Path(__file__).parents[2] / "build/servers/redis-8.8/bin/redis-server"
AT_START, ULIMIT, CONFIG_SET = "`maxmemory`", "`ulimit -v`", "`CONFIG SET maxmemory`"


class Case(NamedTuple):
    nodes: int
    limit_mb: int
    given_by: str = AT_START
    drawn_in: int | None = None    # the database of drawn rounds


CASES = {"256": Case(1, 256), "512": Case(1, 512), "2048": Case(1, 2048), "256x3": Case(3, 256),
         "512x3": Case(3, 512), "ulimit": Case(1, 512, ULIMIT), "lowered": Case(1, 256, CONFIG_SET),
         "drawn": Case(1, 256, drawn_in=0), "drawn-whole": Case(3, 256, drawn_in=1),
         "drawn-spread": Case(3, 256, drawn_in=0)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--only", nargs="+", choices=CASES, default=list(CASES), help="these cases")
    parser.add_argument("--data", type=float, default=10, help="all data, as a multiple of the limit")
    parser.add_argument("--written", type=float, default=2, help="what the load writes of it, likewise")
    parser.add_argument("--limit-mb", type=int, help="instead of each case's own")
    parser.add_argument("--seed", type=int, default=1, help="of the drawn cases")
    parser.add_argument("--rounds", type=int, default=len(TEMPLATES), help="of each drawn case")
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=list(WAYS), help="in which rounds run")
    parser.add_argument("--commands", default="", help="only the templates that match this expression")
    parser.add_argument("--least-bytes", type=int, default=0, help="of the values of a round")
    parser.add_argument("--strings", type=float, default=1, help="the drawn strings, as a multiple of 550 MB")
    parser.add_argument("--redis", default=str(REDIS), help="Redis 8.8: tests/e2e/moving_in/install_servers")
    options, exceeded = parser.parse_args(), []
    print("| nodes | limit by | limit, MB | data, MB | written by the load, MB | peak resident, MB |")
    print("| --- | --- | --- | --- | --- | --- |", flush=True)
    for name in options.only:
        case = CASES[name]._replace(limit_mb=options.limit_mb or CASES[name].limit_mb)
        if case.drawn_in is not None:
            exceeded += [name] * (not passes_drawn(case, options))
            continue
        written_mb = round(options.written * case.limit_mb)
        data_mb = max(written_mb, round(options.data * case.limit_mb))
        peaks = measure(case, (data_mb - written_mb) * MIB, written_mb * MIB)
        print(f"| {case.nodes} | {case.given_by} | {case.limit_mb} | {data_mb} | {written_mb} "
              f"| {', '.join(f'{peak:.0f}' for peak in peaks)} |", flush=True)
        if max(peaks) > case.limit_mb:
            exceeded.append(name)
    if exceeded:
        sys.exit(f"over the limit, or wrong: {', '.join(exceeded)}")


def measure(case: Case, old_bytes: int, written_bytes: int) -> list[float]:
    """Return the peak of each node in MB."""
    port = first_port_for(case)
    with tempfile.TemporaryDirectory(prefix="bench-memory-") as home:
        folders = [Path(home, f"node-{number}") for number in range(case.nodes)]
        with running(case, folders, port) as servers:
            prepare(servers)
        old_strings = fill(folders, old_bytes)
        with running(case, folders, port) as servers:
            if case.given_by == CONFIG_SET:
                lower(servers[0], case.limit_mb, old_strings)
            load.run([server.port for server in servers], written_bytes, old_strings)
            return [peak_mb(server) for server in servers]


def passes_drawn(case: Case, options: argparse.Namespace) -> bool:
    """Print a row for the case, and a line to stderr for each round. Return whether all replies were right
    and all peaks within the margin."""
    assert case.drawn_in is not None
    keys, database = all_keys(options.strings), case.drawn_in
    drawing = Drawing(options.seed, keys, is_spread=case.nodes > 1 and database == 0)
    with contextlib.ExitStack() as stack:
        home = stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-memory-"))
        folders = [Path(home, f"node-{number}") for number in range(case.nodes)]
        servers = stack.enter_context(running(case, folders, first_port_for(case)))
        peer = stack.enter_context(Server("redis", redis("--appendonly", "no", program=options.redis),
                                          free_port()))
        ports = [server.port for server in servers]
        links = [stack.enter_context(contextlib.closing(rounds.Link(port, database, port == peer.port)))
                 for port in (ports[0], peer.port)]
        for link in links:
            link.create(keys)
        peaks, written_bytes, wrong = take_peaks(servers), 0, 0
        print(f"{max(peaks):4.0f} MB  writing the data", file=sys.stderr, flush=True)
        for number in range(options.rounds):
            drawn = drawing.next_round(options.ways, options.commands, options.least_bytes)
            began_s = time.monotonic()
            if drawn.is_cold:
                rounds.forget_pages(folders)
            else:
                rounds.warm(links[0], drawn.read)
            ours = rounds.run_round(drawn, ports[number % len(ports):] + ports, database, False)
            theirs = rounds.run_round(drawn, [peer.port], database, True)
            difference = rounds.first_difference(drawn, ours, theirs)
            for link in links:
                link.create(drawn.changed)
            found = take_peaks(servers)
            peaks, wrong = list(map(max, peaks, found)), wrong + bool(difference)
            written_bytes += sum(key.bytes for key in drawn.changed)
            print(f"{max(found):4.0f} MB  {time.monotonic() - began_s:4.1f} s  round {number}, {drawn.way}, "
                  f"{drawn.size} bytes, {'cold' if drawn.is_cold else 'warm'}: {drawn.template[:60]}"
                  + f"\n    WRONG: {difference}" * bool(difference), file=sys.stderr, flush=True)
    print(f"| {case.nodes} | {case.given_by}, {options.rounds} rounds in database {database}, "
          f"{wrong} wrong | {case.limit_mb} | {sum(key.bytes for key in keys) >> 20} | {written_bytes >> 20} "
          f"| {', '.join(f'{peak:.0f}' for peak in peaks)} |", flush=True)
    return not wrong and max(peaks) <= MARGIN * case.limit_mb


def first_port_for(case: Case) -> int:
    return next(first for first in random.sample(PORTS, len(PORTS)) if not any(
        why_unavailable(first + offset + node) for offset in (0, CLUSTER_CLIENT_OFFSET, BUS_OFFSET)
        for node in range(case.nodes)))


@contextlib.contextmanager
def running(case: Case, folders: list[Path], first_port: int,
            of_first: Sequence[str] = ()) -> Iterator[list[Server]]:
    """`of_first` are further directives for the first node."""
    directives = ["--maxmemory", f"{case.limit_mb}mb"] if case.given_by == AT_START else []
    shell = ["sh", "-c", f'ulimit -v {case.limit_mb << 10} && exec "$@"', "sh"] * (case.given_by == ULIMIT)
    if case.nodes > 1:
        seeds = " ".join(f"127.0.0.1:{first_port + BUS_OFFSET + number}" for number in range(case.nodes))
        directives += ["--bind", "127.0.0.1", "--cluster-enabled", "yes", "--cluster-seeds", seeds, *PATIENT]

    def command(port: int, folder: str) -> list[str]:
        own = of_first if port == first_port else ()
        return [*shell, *resp_kv(*directives, *own, "--node-server", f"n{port - first_port}")(port, folder)]

    with contextlib.ExitStack() as started:
        servers = []
        for number, folder in enumerate(folders):
            folder.mkdir(mode=0o700, exist_ok=True)
            servers.append(Server(folder.name, command, first_port + number, directory=str(folder)))
            server = started.enter_context(servers[-1])
            if server.info("server").get("process_id") != str(server.process.pid):
                raise RuntimeError(f"another program has taken port {server.port} meanwhile")
        wait_until("the nodes know each other", lambda: case.nodes == 1 or all(map(is_in_cluster, servers)))
        yield servers


def prepare(servers: list[Server]) -> None:
    """Fix how keys are stored, and prove the replicas complete, or they would fetch all keys later."""
    def is_repaired() -> bool:
        reply = servers[0].ask("KV.REPAIR")
        return all(b"partitions_%s\r\n:0\r" % state in reply
                   for state in (b"waiting", b"comparing", b"unverified"))

    servers[0].ask("SET first write")
    if len(servers) > 1:
        servers[0].ask("KV.REPAIR ALL")
        wait_until("the replicas are compared", is_repaired)


def fill(folders: list[Path], data_bytes: int) -> int:
    """Put so many bytes of strings into the lowest level of each stopped node, and return their number."""
    count, database = int(data_bytes / mean(load.STRING_SIZES)), Identity(str(folders[0])).databases[0]
    keys = sorted((stored_key(database, load.OLD_KEY % number), number) for number in range(count))
    add_tables(folders, ((key, load.value(number, load.size_of(number))) for key, number in keys),
               PAIRS_PER_TABLE, Options().level_count - 1)
    return count


def lower(server: Server, limit_mb: int, old_strings: int) -> None:
    load.run([server.port], 4 * limit_mb * MIB, old_strings, first_client=load.CLIENTS)
    before_mb, began_s = server.rss_bytes() / MIB, time.monotonic()
    server.ask(f"CONFIG SET maxmemory {limit_mb}mb")
    wait_until("the node is within its new limit", lambda: server.rss_bytes() < limit_mb * MIB)
    print(f"from {before_mb:.0f} MB to the new limit in {time.monotonic() - began_s:.1f} s", file=sys.stderr)
    take_peaks([server])


def take_peaks(servers: list[Server]) -> list[float]:
    """Return the peak of each in MB, and begin the next."""
    peaks = [peak_mb(server) for server in servers]
    for server in servers:
        Path(f"/proc/{server.process.pid}/clear_refs").write_text("5")     # resets VmHWM
    return peaks


def peak_mb(server: Server) -> float:
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+) kB", status)[0]) / 1024
