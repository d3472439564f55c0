"""resp-kv beside Redis and Valkey where `make bench` does not look.

    million   the resident memory of a million pairs of 16 + 100 bytes
    always    SET under appendfsync always with 1, 10 and 100 clients

These need servers in different states, so each scene starts its own. Within a scene it goes as in
compare.py: all servers run at once and are loaded in turns, and CPU counts until a server is idle again.
"""

import argparse
import contextlib
import os
import shutil
from typing import NamedTuple

from benchmarks.server.compare import Sample, cpu_model, latency, median, ratio, revision
from benchmarks.server.load import fill, run
from benchmarks.server.servers import Server, free_port, redis, resp_kv

VALUE_BYTES = 100


class Scene(NamedTuple):
    keys: int
    requests: dict[int, int]           # the SETs of a turn, by the number of clients
    directives: tuple[str, ...] = ()


SCENES = {
    "million": Scene(1_000_000, {}),
    "always": Scene(10_000, {1: 1500, 10: 8000, 100: 40_000}, ("--appendfsync", "always")),
}


def main(arguments=None):
    options = parse(arguments)
    print(f"{cpu_model()}, {os.cpu_count()} cores; at {revision()}; medians of {options.rounds} rounds")
    for name in options.scenes or SCENES:
        with contextlib.ExitStack() as stack:
            servers = [stack.enter_context(Server(server, command, free_port()))
                       for server, command in commands(SCENES[name], options.valkey).items()]
            print(f"\n{name}: {' / '.join(server.name for server in servers)}")
            play(SCENES[name], servers, options.rounds)


def parse(arguments):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("scenes", nargs="*", help="all, if none is named")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--valkey", metavar="PROGRAM", default=shutil.which("valkey-server"),
                        help="a second peer; valkey-server, if that is on the PATH")
    options = parser.parse_args(arguments)
    if set(options.scenes) - set(SCENES):
        parser.error(f"the scenes are {', '.join(SCENES)}")
    return options


def commands(scene, valkey):
    """How each server is started, ours first. The peers never rewrite their files, in their favour."""
    theirs = ("--auto-aof-rewrite-percentage", "0", *scene.directives)
    found = {"resp-kv": resp_kv(*scene.directives), "redis": redis(*theirs)}
    return found | {"valkey": redis(*theirs, program=valkey)} if valkey else found


def play(scene, servers, rounds):
    print_memory("empty", servers)
    for server in servers:
        fill(server, scene.keys, VALUE_BYTES)
        server.settle()
    print_memory("filled", servers)
    for clients in scene.requests:
        samples = {server.name: [] for server in servers}
        for turn in range(rounds):
            for server in servers if turn % 2 == 0 else reversed(servers):
                samples[server.name].append(measure(server, scene, clients))
        print_row(f"SET -c {clients}", *samples.values())


def measure(server, scene, clients):
    before = server.cpu_seconds()
    result = run(server.port, "set", scene.requests[clients], pipeline=1, clients=clients,
                 value_bytes=VALUE_BYTES, keys=scene.keys)
    server.settle()
    return Sample(result, server.cpu_seconds() - before)


def print_memory(state, servers):
    print(f"  {state:18}resident MB {cell((server.rss_bytes() / 1e6 for server in servers), 1)}", flush=True)


def print_row(name, ours, *peers):
    print(f"  {name:18}CPU us {cell(median(each, 'cpu_usec') for each in (ours, *peers)):27} "
          f"ratio {cell(ratio(ours, peer, 'cpu_usec') for peer in peers)}   "
          f"throughput ratio {cell(ratio(ours, peer, 'rate') for peer in peers)}   "
          f"p99.9 ms {cell((latency(each, 99.9) for each in (ours, *peers)), 1)}   "
          f"load {os.getloadavg()[0]:.1f}", flush=True)


def cell(numbers, digits=2):
    return " / ".join(f"{number:.{digits}f}" for number in numbers)


if __name__ == "__main__":
    main()
