"""A model of MULTI and WATCH across partitions, beside plain commands, expiry, purges and flushes.

It plays random histories of each scenario, and fails on any finding. With `--flaw` it breaks one rule, and
fails unless that is noticed. After a change to the model, `--flaw all` prints the seeds for flaws.py.

Read records.py, steps.py, coordinator.py and resolver.py first. The headers of partition.py and plain.py say
what is assumed. Left out are elections, the fence, leases, moves, clocks that differ, relative deadlines,
siblings, the merging of collections, stale replicas at lower levels, jobs that partitions share, the expiry
of aliases, the renewal of watches, backups, full disks, scans, blocked clients and messages.
Most clients send a finite load, so the model finds deadlocks and endless retries, but little starvation.
"""

import argparse
import sys
from collections import Counter

from tests.model.across.flaws import FLAWS
from tests.model.across.histories import History
from tests.model.across.scenarios import SCENARIOS


def parser():
    parser = argparse.ArgumentParser(prog="python -m tests.model.across", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=200,
                        help="histories of each scenario, or at most of each flaw (default: 200)")
    parser.add_argument("--first", type=int, help="the first seed (default: 0, or the flaw's recorded one)")
    parser.add_argument("--scenario", choices=SCENARIOS, action="append", help="play only this scenario")
    parser.add_argument("--flaw", choices=[*FLAWS, "all"], action="append", metavar="NAME",
                        help="search for this flaw of flaws.py in its own scenario, or for all")
    return parser


def search_design(scenarios, seeds):
    """Print the findings and what has happened, and return whether all histories are right."""
    counts = Counter()
    wrong = 0
    for scenario in scenarios:
        for seed in seeds:
            history = History(scenario, seed)
            if finding := history.play():
                wrong += 1
                print(f"{scenario}, seed {seed}: {finding}", flush=True)
            counts += history.world.counts
    for name, count in sorted(counts.items()):
        print(f"{count:9} {name}")
    print(f"{wrong} of {len(scenarios) * len(seeds)} histories are wrong")
    return not wrong


def search_flaw(name, first, count):
    """Print the first seed with a finding, and return whether there is one."""
    flaw = FLAWS[name]
    first = flaw.seed if first is None else first
    for seed in range(first, first + count):
        if finding := History(flaw.scenario, seed, name).play():
            print(f"{name}: {flaw.scenario}, seed {seed}: {finding}", flush=True)
            return True
    print(f"{name}: NOT NOTICED in {count} histories", flush=True)
    return False


def main():
    options = parser().parse_args()
    if options.flaw:
        names = FLAWS if "all" in options.flaw else options.flaw
        results = [search_flaw(name, options.first, options.seeds) for name in names]
        return 0 if all(results) else 1
    first = options.first or 0
    return 0 if search_design(options.scenario or SCENARIOS, range(first, first + options.seeds)) else 1


if __name__ == "__main__":
    sys.exit(main())
