"""python -m tests.sim: replay one seed, or run many.

    python -m tests.sim --seed 17              what happened around the violation, if there is one
    python -m tests.sim --seed 17 --trace      everything; --word causal3 for lines with that word
    python -m tests.sim --seed 17 --without 2  without the third fault of the schedule
    python -m tests.sim --scenario away --seed 3   one of the named scenarios (named.py)
    python -m tests.sim --fixed late-increment     one whose faults are written down (fixed.py)
    python -m tests.sim --seeds 10000          many, on all cores; prints the seeds that fail
"""

import argparse
import gc
import os
import sys
import time
import traceback
from collections import Counter
from copy import copy
from dataclasses import replace
from functools import partial
from multiprocessing import get_context

from cluster.placement.cluster_version import NEWEST
from tests.sim.across.world import AcrossWorld
from tests.sim.bound import Hang
from tests.sim.cache.world import CacheWorld
from tests.sim.checkers import Violation
from tests.sim.clocks.world import ClockWorld
from tests.sim.disks.world import BankDiskWorld, WholeDiskWorld
from tests.sim.distance import make_distant
from tests.sim.failover.world import FailoverWorld
from tests.sim.fixed import FIXED
from tests.sim.listeners.caches import TrackingWorld
from tests.sim.listeners.subscribers import ExpiryWorld
from tests.sim.listeners.subscriptions import SubscriptionWorld
from tests.sim.markers.world import MarkerWorld
from tests.sim.masters.world import MasterWorld
from tests.sim.messages.world import MessageWorld
from tests.sim.named import SCENARIOS
from tests.sim.once import summary
from tests.sim.recorded.world import RecordedWorld
from tests.sim.revoked.world import RevokedWorld
from tests.sim.rot import mix_in
from tests.sim.scans.world import ScanWorld
from tests.sim.scenario import draw_options, fast_clock
from tests.sim.transactions.world import BankWorld
from tests.sim.upgrade import OLDER_VERSIONS
from tests.sim.waiting.bystanders import BystanderWorld
from tests.sim.waiting.local_pushes import LocalPushWorld
from tests.sim.waiting.world import WaitingWorld
from tests.sim.watches.world import WatchWorld
from tests.sim.whole import checker
from tests.sim.whole.world import WholeWorld
from tests.sim.world import World

WORLDS = {"waiting": WaitingWorld, "transactions": BankWorld, "failover": FailoverWorld, "scans": ScanWorld,
          "whole": WholeWorld, "whole-full": WholeWorld, "register": FailoverWorld,
          "centres": FailoverWorld, "masters": MasterWorld, "tracking": TrackingWorld, "expiry": ExpiryWorld,
          "subscriptions": SubscriptionWorld, "markers": MarkerWorld, "clocks": ClockWorld,
          "whole-rot": WholeWorld, "bystanders": BystanderWorld, "whole-disk": WholeDiskWorld,
          "bank-disk": BankDiskWorld, "watches": WatchWorld, "messages": MessageWorld,
          "revoked": RevokedWorld, "local-pushes": LocalPushWorld, "across": AcrossWorld,
          "across-three": AcrossWorld, "recorded": RecordedWorld, "cache": CacheWorld}
AROUND_MS = 400
TASKS_A_PROCESS = 64            # of eight seeds; now and then a crashed node is still not freed
# Hash trees are megabytes of zeros that a run hardly touches. Left to itself glibc clears them byte by byte.
MALLOC = {"MALLOC_MMAP_THRESHOLD_": str(1 << 20), "MALLOC_TRIM_THRESHOLD_": str(1 << 28)}


def options_of(seed, arguments):
    if arguments.fast_clock:
        return replace(fast_clock(seed), timing=arguments.timing)
    if arguments.fixed:
        options = FIXED[arguments.fixed]()
    elif arguments.scenario:
        options = SCENARIOS[arguments.scenario](seed)
    else:
        options = draw_options(seed, nodes=arguments.nodes)
    options.canary, options.tables = arguments.canary, options.tables or arguments.tables
    options.first_version = arguments.upgrade_from or options.first_version
    options.timing = arguments.timing
    options.markers = options.markers or arguments.markers
    if arguments.distant:
        make_distant(options)
    if not (arguments.fixed or arguments.no_rot):
        mix_in(options)
    without = arguments.without or ()
    options.schedule = [f for i, f in enumerate(options.schedule) if i not in without]
    return options


def world_of(options, keep_trace=False):
    return WORLDS.get(options.scenario, World)(options, keep_trace)


def command_of(options):
    """The one command that replays a run."""
    if options.fixed:
        return f".venv/bin/python -m tests.sim --fixed {options.fixed}"
    return (f".venv/bin/python -m tests.sim --seed {options.seed}"
            + (f" --scenario {options.scenario}" if options.scenario else "")
            + (" --distant" if options.is_distant else "")
            + (f" --timing {options.timing}" if options.timing else "")
            + (" --tables" if options.tables and options.scenario != "shipped" else "")
            + (" --markers" if options.markers and options.scenario != "markers" else "")
            + (" --no-rot" if not options.rots and mix_in(copy(options)).rots else "")
            + (f" --upgrade-from {options.first_version}" if options.first_version < NEWEST else "")
            + (" --fast-clock" if options.fast_clock >= 0 else "")
            + (f" --canary {options.canary}" if options.canary else ""))


def failure_of(options):
    """None, or the sentence about what is wrong and how to see it again."""
    return outcome_of(options)[0]


def outcome_of(options):
    """Return (None, the World after its run), or (the failure, None)."""
    try:
        return None, world_of(options).run()
    except Violation as violation:
        what = str(violation)
    except (Exception, Hang) as error:
        what = f"{type(error).__name__}: {error}"
    return f"{what}\n  {options}\n  replay: {command_of(options)}", None


def digest_of(options):
    """Of all that happens in a run; equal ones are one history."""
    return world_of(options, keep_trace=True).run().trace.digest()


def options_of_seed(scenario, seed, canary="", is_distant=False):
    options = SCENARIOS[scenario](seed) if scenario else draw_options(seed)
    options.canary = canary
    return mix_in(make_distant(options) if is_distant else options)


def run_seed(scenario, canary, seed, tables=False, first_version=None, is_distant=False, markers=False):
    """Return its failure or None, and the counts of `check_once`."""
    options = options_of_seed(scenario, seed, canary, is_distant)
    options.tables = options.tables or tables
    options.markers = options.markers or markers
    options.first_version = first_version or options.first_version
    failure, world = outcome_of(options)
    return failure, Counter() if failure else world.once_counts


def run_many(first, count, scenario="", processes=2, canary="", tables=False, first_version=None,
             is_distant=False, markers=False):
    """Yield the failures of many seeds, and then print what `check_once` has made of the others."""
    run = partial(run_seed, scenario, canary, tables=tables, first_version=first_version,
                  is_distant=is_distant, markers=markers)
    total = Counter()
    for failure, counts in map_seeds(run, range(first, first + count), processes):
        total += counts
        if failure:
            yield failure
    if total:
        print(summary(total))


def map_seeds(run, seeds, processes):
    """One process alone is this one: whoever tests side by side has threads, and what is forked beside them
    may hang."""
    if processes == 1:
        yield from map(run, seeds)
        return
    os.environ.update(MALLOC)
    with get_context("forkserver").Pool(processes, begin_worker, (), TASKS_A_PROCESS) as pool:
        yield from pool.imap_unordered(partial(run_and_collect, run), seeds, 8)


def begin_worker():
    """Garbage is collected once for each seed, and modules are not searched for it."""
    gc.disable()
    gc.freeze()


def run_and_collect(run, seed):
    result = run(seed)
    gc.collect()
    return result


def replay(options, arguments):
    world = world_of(options, keep_trace=True)
    print(options)
    for number, fault in enumerate(options.schedule):
        print(f"  fault {number}: {fault}")
    for change in *options.rots, *options.changes:
        print(f"  {change}")
    violation = None
    try:
        world.run()
    except Violation as error:
        violation = error
    except Hang as error:
        traceback.print_exc()
        violation = Violation(str(error), world.keys[0], [], world.loop.now_us)
    if arguments.trace:
        print(*world.trace.text(word=arguments.word), sep="\n")
    elif violation is not None:
        word = arguments.word or violation.key.name
        since_us = min([o.start_us for o in violation.operations] or [violation.at_us])
        print(*world.trace.text(since_us - AROUND_MS * 1000, violation.at_us, word), sep="\n")
    print(f"{world.trace.count} events, {world.loop.now_ms} ms, trace {world.trace.digest()}")
    if violation is not None:
        print(f"VIOLATION at {violation.at_us / 1000} ms: {violation.what}, key {violation.key.name}")
        for operation in violation.operations:
            print(f"  {operation.start_us / 1000:.3f}-{(operation.end_us or 0) / 1000:.3f} {operation}")
        return 1
    if world.once_counts:
        print(summary(world.once_counts))
    print("nothing is wrong")
    return 0


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.sim", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seeds", type=int, help="so many, from --seed on")
    parser.add_argument("--processes", type=int, default=os.cpu_count())
    parser.add_argument("--timing", type=int, default=0, help="replay a seed with other delays of frames")
    parser.add_argument("--nodes", type=int)
    parser.add_argument("--without", type=int, nargs="*", help="numbers of faults to leave out")
    parser.add_argument("--canary", default="")
    parser.add_argument("--scenario", choices=SCENARIOS, default="")
    parser.add_argument("--fixed", choices=FIXED, default="")
    parser.add_argument("--fast-clock", action="store_true")
    parser.add_argument("--tables", action="store_true", help="copy partitions as tables, in any scenario")
    parser.add_argument("--markers", action="store_true", help="shrink expired strings, in any scenario")
    parser.add_argument("--upgrade-from", type=int, choices=OLDER_VERSIONS,
                        help="begin at this cluster version, and raise it during the run, in any scenario")
    parser.add_argument("--distant", action="store_true", help="add distant data centres to any scenario")
    parser.add_argument("--no-rot", action="store_true", help="replay a seed without its flipped bits")
    parser.add_argument("--search-states", type=int, default=checker.STATES_MAX,
                        help="replay a seed of `whole` with a longer search, if that has found no order")
    parser.add_argument("--digest", action="store_true", help="print that of the history, and no more")
    parser.add_argument("--trace", action="store_true")
    parser.add_argument("--word")
    arguments = parser.parse_args()
    gc.freeze()                            # modules are no garbage
    gc.set_threshold(20_000, 5, 5)
    if arguments.digest:
        print(digest_of(options_of(arguments.seed, arguments)))
        return 0
    if arguments.seeds is None:
        checker.STATES_MAX = arguments.search_states
        return replay(options_of(arguments.seed, arguments), arguments)
    began, failures = time.monotonic(), 0
    for failure in run_many(arguments.seed, arguments.seeds, arguments.scenario, arguments.processes,
                            arguments.canary, arguments.tables, arguments.upgrade_from, arguments.distant,
                            arguments.markers):
        failures += 1
        print(failure, flush=True)
    took = time.monotonic() - began
    print(f"{arguments.seeds} seeds, {failures} failed, {arguments.seeds / took:.1f} seeds/s")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
