"""Three resp-kv nodes (N=3) beside a Redis primary with two replicas: throughput, latency, CPU.

Both run at the same time and are loaded in turns, `rounds` times, so that whatever else the machine
does hits both alike; what is printed are medians over the rounds, ratios those of neighbours in time.

    CPU         microseconds of all server processes together per operation, until all are idle
                again: copies that a level did not wait for, flush and compaction are part of it
                what they do without load counts too and is printed first: the slower the
                machine, the more of it falls on each operation
    levels      ONE, QUORUM, SERIAL, ALL: the nodes' write-consistency and read-consistency

ROUNDS and N (operations at P=1; deeper pipelines get five times as many) may come from the
environment: `make bench NAME=cluster ROUNDS=7 N=100000`. The clients are described in cases.py.
The loads of applications.py also run on Kvrocks with two replicas, where it is installed.
The rows of benchmarks/families come first, on standalone nodes of their own. Those of
benchmarks/families/sizes follow, on one node, standalone nodes and a spread database.
"""

import argparse
import contextlib
import json
import os
import platform
import re
import shutil
import sys
import time
from dataclasses import replace
from itertools import chain
from pathlib import Path

from benchmarks.cluster import applications
from benchmarks.cluster.cases import CLIENTS, VALUE_BYTES, groups
from benchmarks.cluster.load import Load, fill, has_bullmq
from benchmarks.cluster.report import idle_goal, report
from benchmarks.cluster.stores import NODES, both, kvrocks
from benchmarks.families import measure as families
from benchmarks.families.report import goals
from benchmarks.families.rows import PREFIX as FAMILIES
from benchmarks.families.rows import ROWS
from benchmarks.families.sizes import measure as sizes
from benchmarks.families.sizes import report as sizes_report
from benchmarks.families.sizes import rows as sizes_rows
from benchmarks.families.sizes.stores import INSTALLED_REDIS, Programs
from benchmarks.server.compare import cpu_model, revision
from benchmarks.server.load import key
from benchmarks.server.servers import EVERYSEC

DEEPER = 5                    # times as many operations when pipelined
IDLE_AFTER_S = 5              # founding and filling end this long before the idle cluster is measured
NO_REDIS = ("The real sizes are left out: they need Redis 8.8. "
            "Install it with tests/e2e/moving_in/install_servers, or name it with --redis.")


class Sample:
    """One case in one round."""

    def __init__(self, result, cpu_seconds):
        self.rate = result.operations / result.seconds
        self.cpu_usec_by_process = [seconds * 1e6 / result.operations for seconds in cpu_seconds]
        self.cpu_usec = sum(self.cpu_usec_by_process)
        self.latency_ms = result.latency_ms
        self.generator_share = result.generator_cpu_seconds / result.seconds
        self.errors = result.errors


def main(arguments=None):
    options = parse(arguments)
    rows = [row for row in ROWS if re.search(options.only or "", FAMILIES + row.title, re.I)]
    sized = [row for row in sizes_rows.ROWS
             if re.search(options.only or "", sizes_rows.PREFIX + row.title, re.I)]
    chosen = choose(options)
    if not rows and not sized and not chosen and options.only != "idle":
        titles = [*(FAMILIES + row.title for row in ROWS),
                  *(sizes_rows.PREFIX + row.title for row in sizes_rows.ROWS),
                  *groups(), *applications.groups()]
        sys.exit("\n".join([f"no title matches {options.only!r}; there are:", "idle", *titles]))
    if rows:
        compare_families(rows, options)
    if sized and options.redis:
        compare_sizes(sized, options)
    elif sized:
        print(NO_REDIS, file=sys.stderr)
        if not rows and not chosen:
            sys.exit(1)
    if chosen or not (rows or sized):
        compare_groups(chosen, options)


def introduce_rows(options):
    about = {"time": time.strftime("%Y-%m-%d %H:%M:%S"), "machine": machine(), "commit": revision(),
             "load": f"{options.rounds} rounds of {options.seconds} s for each store and row",
             "busy": f"load average {os.getloadavg()[0]:.1f} before the start"}
    print("\n".join(f"{name:10} {text}" for name, text in about.items()), flush=True)
    return about


def compare_families(rows, options):
    about = introduce_rows(options)
    measured = families.measure(rows, options.port, options.directives, options.rounds, options.seconds)
    print("\n".join(["", *goals(measured), ""]), flush=True)
    if options.json:
        append_line(options.json, about, {FAMILIES + row.title: found for row, found in measured.items()})


def compare_sizes(rows, options):
    about = introduce_rows(options)
    programs = Programs(options.redis, options.baseline, options.directives)
    measured, versions = sizes.measure(rows, programs, options.port, options.rounds, options.seconds)
    print("\n".join(["", *sizes_report.goals(measured), ""]), flush=True)
    if options.json:
        append_line(options.json, about | versions, {
            sizes_rows.PREFIX + row.title: {side.name: turns for side, turns in found.items()}
            for row, found in measured.items()})


def compare_groups(chosen, options):
    plain = [title for title in chosen if not title.startswith(applications.PREFIX)]
    load = Load(options.keys)
    with both(options.port, options.directives) as (ours, theirs), contextlib.ExitStack() as running:
        stores = {ours.name: ours, theirs.name: theirs}
        about = describe(options, ours, theirs)
        if any(case.store == "kvrocks" for cases in chosen.values() for case in cases):
            peer = running.enter_context(kvrocks(options.kvrocks, options.port + 2 * NODES))
            stores[peer.name] = peer
            about["kvrocks"] = (f"{peer.servers[0].info('server')['kvrocks_version']}, a primary and "
                                f"{NODES - 1} replicas, defaults")
        print("\n".join(f"{name:10} {text}" for name, text in about.items()), flush=True)
        if plain:
            prepare(options, ours, theirs)
        ours.settle()
        time.sleep(IDLE_AFTER_S)
        idle = {store.name: store.idle_share() for store in (ours, theirs)}
        about["idle"] = ", ".join(f"{name} {share:.1%} of a core" for name, share in idle.items())
        print(f"{'idle':10} {about['idle']}", flush=True)
        samples = {title: {case: [] for case in cases} for title, cases in chosen.items()}
        # Commands for a leader make their node the favoured one, which cluster clients would have to undo.
        leaderless = {title: found for title, found in samples.items()
                      if all(case.kind in ("set", "get") for case in found)}
        for part in (leaderless, {title: samples[title] for title in samples if title not in leaderless}):
            run_rounds(part, stores, load, options)
    if plain:
        report({title: samples[title] for title in plain})
    if len(plain) < len(samples):
        applications.report({title: found for title, found in samples.items() if title not in plain})
    print(idle_goal(idle[ours.name]))
    if options.json:
        append_line(options.json, about, {title: {case.name: found for case, found in by_case.items()}
                                          for title, by_case in samples.items()})


def run_rounds(samples, stores, load, options):
    """Fill the lists of `samples`, which is {title: {Case: []}}."""
    for turn in range(options.rounds):
        for title, found in samples.items():
            for case in found if turn % 2 == 0 else reversed(found):
                found[case].append(measure(case, stores[case.store], load, options.requests))
            print(f"round {turn + 1} of {options.rounds}: {title}", file=sys.stderr, flush=True)
        for store in stores.values():
            store.check()


def choose(options):
    """{title: [Case]} of what the options ask for and this machine can run."""
    known = groups() | applications.groups()
    chosen = {title: cases for title, cases in known.items() if re.search(options.only or "", title, re.I)}
    if not has_bullmq() and chosen.pop(applications.PREFIX + applications.BULLMQ, None):
        print("BullMQ is left out: it needs `npm install --prefix tests/e2e/node`", file=sys.stderr)
    for title, cases in chosen.items():
        if title.startswith(applications.PREFIX):
            chosen[title] = [replace(case, level=case.level and (options.level or case.level))
                             for case in cases if case.store != "kvrocks" or options.kvrocks]
        else:
            chosen[title] = [case for case in cases if case.level in (None, options.level or case.level)]
    return chosen


def parse(arguments):
    parser = argparse.ArgumentParser(prog="benchmarks.cluster", description=__doc__.split("\n")[0])
    parser.add_argument("--rounds", type=int, default=int(os.environ.get("ROUNDS", 5)))
    parser.add_argument("--requests", type=int, default=int(os.environ.get("N", 50_000)),
                        help="at P=1; five times as many at P=16")
    parser.add_argument("--seconds", type=float, default=0.3,
                        help="of each turn in a row of the families or the sizes")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--port", type=int, default=7401,
                        help="the first of nine, for the sizes of 11, or of 18 with --baseline; "
                             "the bus of the nodes is 10000 above")
    parser.add_argument("--only", help="rows whose title matches this, such as 'families', 'families.*HSET', "
                                       "'sizes', '^[SG]ET P=16', 'applications' or 'db 1, P=16'; "
                                       "'idle' for no load")
    parser.add_argument("--kvrocks", metavar="PROGRAM", default=shutil.which("kvrocks"),
                        help="the second peer; by default the one on the PATH, '' for none")
    parser.add_argument("--redis", metavar="PROGRAM", default=shutil.which(INSTALLED_REDIS),
                        help="the peer of the sizes; by default Redis 8.8 in build/servers")
    parser.add_argument("--baseline", metavar="FOLDER", type=Path,
                        help="another built tree of resp-kv, which takes part in the sizes")
    parser.add_argument("--level", help="this consistency level alone, such as QUORUM")
    parser.add_argument("--json", metavar="FILE",
                        help="append what was measured: a line each for the families, the sizes and the rest")
    parser.add_argument("directives", nargs="*", help="for resp-kv, after --: -- --directive value")
    options = parser.parse_args(arguments)
    if options.rounds < 1 or options.seconds <= 0:
        parser.error("--rounds and --seconds must be above 0")
    if options.redis and not shutil.which(options.redis):
        parser.error(f"--redis is no program: {options.redis}")
    if options.baseline and not any(options.baseline.glob("engine/*.so")):
        parser.error(f"--baseline is no built tree of resp-kv; run `make build` in {options.baseline}")
    try:
        re.compile(options.only or "")
    except re.error as error:
        parser.error(f"--only is no regular expression: {error}")
    return options


def prepare(options, ours, theirs):
    """All keys that will be read are there, on all copies."""
    share = options.keys // len(ours.servers)
    tagged = (b"key:%b:%012d" % (tag, number) for tag in ours.tags() for number in range(share))
    plain = [key(number) for number in range(options.keys)]
    for store, names in ((ours, chain(plain, tagged)), (theirs, plain)):
        seconds = fill(store, names)
        store.settle()
        print(f"{store.name} filled in {seconds:.0f} s", file=sys.stderr, flush=True)


def measure(case, store, load, requests):
    if case.level:
        store.set_levels(case.level)
    if load.prepare(case, store):
        store.settle()
    before = store.cpu_seconds()
    result = load.run(case, store, requests * (DEEPER if case.pipeline > 1 else 1))
    store.settle()
    return Sample(result, [after - start for after, start in zip(store.cpu_seconds(), before)])


def describe(options, ours, theirs):
    return {
        "time": time.strftime("%Y-%m-%d %H:%M:%S"),
        "machine": machine(),
        "resp-kv": f"{ours.servers[0].info('server').get('resp_kv_version', '?')}, "
                   f"{len(ours.servers)} nodes, replication-factor {len(ours.servers)} "
                   f"{' '.join([*EVERYSEC, *options.directives])}",
        "redis": f"{theirs.servers[0].info('server')['redis_version']}, a primary and "
                 f"{len(theirs.servers) - 1} replicas, appendonly yes, appendfsync everysec, "
                 "save \"\", no rewrite",
        "commit": revision(),
        "load": f"{CLIENTS} clients, {VALUE_BYTES} bytes, {options.keys} random keys, "
                f"{options.requests} operations at P=1, {DEEPER} times as many when pipelined, "
                f"{options.rounds} rounds",
        "busy": f"load average {os.getloadavg()[0]:.1f} before the start",
    }


def machine():
    return (f"{cpu_model()}, {os.cpu_count()} cores, Linux {platform.release()}, "
            f"Python {platform.python_version()}")


def append_line(path, about, samples):
    line = dict(about, groups={
        title: {name: [vars(sample) for sample in found] for name, found in by_name.items()}
        for title, by_name in samples.items()})
    with open(path, "a", encoding="utf-8") as file:
        file.write(json.dumps(line) + "\n")
