"""The differential test for as long as you like: `make differential SEED=7 MINUTES=120`."""

import argparse
import itertools
import random
import sys
import tempfile
import time
from pathlib import Path

from tests.e2e.differential.comparison import Comparison
from tests.e2e.differential.episodes import SETTINGS, Episode
from tests.e2e.differential.servers import NO_REDIS, REDIS, running


def parser():
    made = argparse.ArgumentParser(prog="python -m tests.e2e.differential", description=__doc__)
    made.add_argument("--seed", type=int, default=random.randrange(10**6), help="default: a new one")
    made.add_argument("--minutes", type=float, default=10)
    made.add_argument("--episode", type=int, help="run only this one")
    made.add_argument("--settings", default="", help="only those whose name has this, such as spread")
    made.add_argument("--failures", type=int, default=1, help="stop after so many")
    return made


def main():
    options = parser().parse_args()
    print(f"seed {options.seed}", flush=True)
    if not REDIS.exists():
        print(f"{NO_REDIS}, so three nodes are compared with one")
    places = [at for at, setting in enumerate(SETTINGS) if options.settings in str(setting)]
    if not places:
        parser().error(f"the settings are {', '.join(map(str, SETTINGS))}")
    numbers = [options.episode] if options.episode is not None else (
        first + at for first in itertools.count(0, len(SETTINGS)) for at in places)
    failures = 0
    with tempfile.TemporaryDirectory(prefix="resp-kv-") as folder, running(Path(folder)) as servers:
        comparison, end = Comparison(servers), time.monotonic() + 60 * options.minutes
        for number in numbers:
            comparison.counts["episodes"] += 1
            if (report := comparison.check(Episode(options.seed, number))) is not None:
                print(report, flush=True)
                failures += 1
            if failures == options.failures or time.monotonic() > end:
                break
    for what, count in comparison.counts.most_common():
        print(f"{count:>10,} {what}")
    print(f"{failures:>10,} failures")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
