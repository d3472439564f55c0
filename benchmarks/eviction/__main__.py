"""A full cache, beside Redis with allkeys-lru.

    hits     the hit ratios of mixed loads, on one node and on three. Redis holds as many keys as we do
    writes   the CPU of a SET of a new key, into an empty cache and into a full one
    reads    the CPU of a GET, with eviction off and on; with --baseline also that of another built tree
    memory   resident memory under maxmemory, with a full bound and with ten times that
"""

import argparse
from pathlib import Path

from benchmarks.eviction import costs, hits
from benchmarks.families.sizes.stores import INSTALLED_REDIS

PARTS = {"hits": hits.report, "writes": costs.report_writes, "reads": costs.report_reads,
         "memory": costs.report_memory}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--nodes", type=int, nargs="+", choices=(1, 3), default=[1, 3], help="for the hits")
    parser.add_argument("--port", type=int, default=7701, help="the first of those nodes")
    parser.add_argument("--redis", default=str(INSTALLED_REDIS), help="its program, of 7.2 or later")
    parser.add_argument("--megabytes", type=int, default=256, help="the bound for the CPU of writes")
    parser.add_argument("--baseline", type=Path, help="another built tree")
    options = parser.parse_args()
    for name in options.only:
        print(f"\n{name}\n")
        PARTS[name](options)


if __name__ == "__main__":
    main()
