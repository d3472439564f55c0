"""How long does the first `make serve` take, and which modules cost the most?

    python -m benchmarks.first_build                # the last commit
    python -m benchmarks.first_build d6d78603 HEAD  # side by side, with an equal share of the cores each

Each revision is cloned, and gets all that `make serve` needs before it starts the server: a virtual
environment, the dependencies and the compiled modules. As for a new user, Cython's cache is empty, and there
is no ccache.
"""

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from benchmarks.server.revisions import REPOSITORY

# It stands for the compiler, and notes the CPU time of each C file.
TIMED_COMPILER = """#!/bin/bash
TIMEFORMAT="%U %S $(printf '%s\\n' "$@" | grep -m 1 '\\.c$')"
{ time cc "$@" 2>&3; } 3>&2 2>> "$0.times"
"""
COSTLIEST = 10


class Build(NamedTuple):
    wall_s: float
    cpu_s: float
    compiler_s: dict[str, float]           # by C file; linking and precompiled headers stand under ""


def main() -> None:
    parser = argparse.ArgumentParser(prog="benchmarks.first_build", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("revisions", nargs="*", default=["HEAD"], metavar="REVISION")
    revisions = parser.parse_args().revisions
    cores = sorted(os.sched_getaffinity(0))
    if len(revisions) > len(cores):
        parser.error(f"each revision needs a core, and there are {len(cores)}")
    shares = [cores[number::len(revisions)] for number in range(len(revisions))]
    with ThreadPoolExecutor(len(revisions)) as pool:
        builds = list(pool.map(first_build, revisions, shares))
    print("| revision | cores | wall, s | CPU, s | C compiler and linker | Cython and pip |")
    print("| --- |" + " ---: |" * 5)
    for revision, share, build in zip(revisions, shares, builds, strict=True):
        compiler_s = sum(build.compiler_s.values())
        print(f"| {revision} | {len(share)} | {build.wall_s:.0f} | {build.cpu_s:.0f} | {compiler_s:.0f} "
              f"| {build.cpu_s - compiler_s:.0f} |")
    print(f"\n| C compiler, s | {' | '.join(revisions)} |")
    print("| --- |" + " ---: |" * len(revisions))
    last = builds[-1].compiler_s
    for file in sorted(filter(None, last), key=last.__getitem__, reverse=True)[:COSTLIEST]:
        print(f"| {file} | {' | '.join(f'{build.compiler_s.get(file, 0):.1f}' for build in builds)} |")


def first_build(revision: str, cores: list[int]) -> Build:
    with TemporaryDirectory() as folder:
        clone, compiler = Path(folder, "clone"), Path(folder, "compiler")
        commit = subprocess.check_output(["git", "rev-parse", revision], cwd=REPOSITORY, text=True).strip()
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", REPOSITORY, clone], check=True)
        subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=clone, check=True)
        compiler.write_text(TIMED_COMPILER)
        compiler.chmod(0o755)
        # A ccache that cannot write is left out, as on a machine that has none.
        variables = {"CC": str(compiler), "CCACHE_DIR": f"{compiler}/none", "CYTHON_CACHE_DIR": f"{folder}/c",
                     "PYTHON": os.path.realpath(sys.executable), "MAKEFLAGS": "", "MAKELEVEL": "0"}
        command = ["taskset", "--cpu-list", ",".join(map(str, cores)), "make", ".venv/.runnable"]
        began_s = time.monotonic()
        make = subprocess.Popen(command, cwd=clone, env=os.environ | variables, stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(make.pid, 0)
        if status:
            raise SystemExit(f"{revision} cannot be built")
        return Build(time.monotonic() - began_s, usage.ru_utime + usage.ru_stime,
                     seconds_by_file(Path(f"{compiler}.times").read_text()))


def seconds_by_file(times: str) -> dict[str, float]:
    seconds: dict[str, float] = {}
    for line in times.splitlines():
        user, system, file = line.split(" ", 2)
        seconds[file] = seconds.get(file, 0) + float(user) + float(system)
    return seconds


if __name__ == "__main__":
    main()
