"""What routine operations cost on much data: time, CPU, bytes read from files, and memory.

    python -m benchmarks.scale [--gigabytes 10] [--only SCENE ...] [--nodes 1|3] [--spread] [--dir FOLDER]

Three standalone nodes with `everysec` hold pairs of 500 bytes in database 0 (filling.py). The scenes
are in scenes.py. With --dir the nodes stay in that folder, and the next run uses them as they are.

CPU and bytes are summed over the nodes and the tool, and the peak is that of the largest node. Bytes count
whether the disk or the page cache has given them. The page cache is not emptied.
"""

import argparse
import contextlib
import tempfile
from pathlib import Path

from benchmarks.scale.filling import PAIR_BYTES, keys_in
from benchmarks.scale.nodes import Nodes
from benchmarks.scale.scenes import CLUSTER_SCENES, SCENES, SLOW_SCENES


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--gigabytes", type=float, default=10)
    parser.add_argument("--only", nargs="+", choices=SCENES, metavar="SCENE", help=", ".join(SCENES),
                        default=[name for name in SCENES if name not in SLOW_SCENES])
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=3)
    parser.add_argument("--spread", action="store_true", help="a cluster that is not standalone")
    parser.add_argument("--dir", type=Path, help="keep the nodes here, or use those that are here")
    options = parser.parse_args()
    with contextlib.ExitStack() as afterwards:
        folder = options.dir or Path(afterwards.enter_context(tempfile.TemporaryDirectory(prefix="scale-")))
        nodes = Nodes(folder.resolve(), options.nodes, keys_in(options.gigabytes), options.spread)
        afterwards.callback(nodes.stop_all)
        nodes.prepare()
        nodes.start(*range(len(nodes)))
        nodes.wait_for_refills()           # an earlier run may have been stopped during one
        print(f"{nodes.keys:,} keys, {nodes.keys * PAIR_BYTES / 1e9:g} GB, {nodes.description}\n")
        print("| operation | time | CPU s | MB read | peak MB |\n| --- |" + " ---: |" * 4, flush=True)
        for name, scene in SCENES.items():
            if name in options.only and (len(nodes) > 1 or name not in CLUSTER_SCENES):
                for title, cost in scene(nodes):
                    time = f"{cost.wall_s:.1f} s" if cost.wall_s >= 1 else f"{1000 * cost.wall_s:.0f} ms"
                    print(f"| {title} | {time} | {cost.cpu_s:.2f} | {cost.read_bytes / 1e6:,.0f} | "
                          f"{cost.peak_bytes / 1e6:,.0f} |", flush=True)
