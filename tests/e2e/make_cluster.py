"""A LocalCluster that `make cluster` starts. It runs the resp-kv under test, and builds nothing."""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path

from tests.e2e.local_cluster import ROOT, SETTINGS, LocalCluster
from tests.e2e.two_servers import free_port


class MakeCluster(LocalCluster):
    """The options become ARGS. `make` also passes the port and the number of nodes each time."""

    def __enter__(self):
        try:
            self.run(*self.options, *SETTINGS, "--set", "cluster-partitions 16",
                     "--set", f"sentinel-port {free_port(len(self.numbers))}")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for run in self.runs:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(run.pid, signal.SIGKILL)
        super().__exit__()

    def start(self, *options):
        run = subprocess.Popen(
            ["make", "-s", "cluster", "RUNNABLE=", f"BIN={Path(sys.executable).parent}",
             f"NODES={len(self.numbers)}", f"CLUSTER_PORT={self.port}", f"CLUSTER_DIR={self.folder}",
             f"ARGS={shlex.join(options)}"],
            cwd=ROOT, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            start_new_session=True)
        self.runs.append(run)
        return run

    def restart(self, *options):
        """Stop all nodes, and return what the next `make cluster` prints."""
        assert self.stop()[0] == 0
        return self.run(*options).before


def console_in(printed):
    """Return the port of the console that `make cluster` has named, or None."""
    found = re.search(r"(?m)^the console: http://127\.0\.0\.1:(\d+)$", printed)
    return found and int(found[1])
