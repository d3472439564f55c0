"""Writes the files in dumps/: a snapshot by each real server, and beside it what clients saw there.

    tests/e2e/moving_in/install_servers && python -m tests.e2e.moving_in.make_dumps
"""

import subprocess
import tempfile
from pathlib import Path

import redis

from tests.e2e.moving_in.sources import SERVERS, observed, program, running

DUMPS = Path(__file__).with_name("dumps")


def make(server, variant=""):
    with tempfile.TemporaryDirectory() as name, running(
            server, Path(name), is_cluster=variant == "cluster") as port:
        if variant == "piped":
            snapshot = subprocess.run([program(server, "redis-cli"), "-p", str(port), "--rdb", "-"],
                                      capture_output=True, check=True).stdout
        else:
            redis.Redis(port=port).save()
            snapshot = Path(name, "dump.rdb").read_bytes()
        stem = f"{server}_{variant}" if variant else server
        (DUMPS / f"{stem}.rdb").write_bytes(snapshot)
        (DUMPS / f"{stem}.txt").write_text("".join([f"{line}\n" for line in observed(port)]))


if __name__ == "__main__":
    for server in SERVERS:
        make(server)
    make("redis-7.4", "cluster")
    make("redis-7.4", "piped")
    make("valkey-9.1", "cluster")
