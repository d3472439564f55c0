"""The containers of deploy/docker/compose.yaml, as processes with network, name and hosts of their own."""

import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import redis

from tests.e2e.network import Network, why_not
from tests.e2e.sentinel.rig import master_at
from tests.e2e.server import eventually

yaml = pytest.importorskip("yaml")
ROOT = Path(__file__).parents[2]
PASSWORD = "a" * 32
CONTAINER = 'mount --bind "$1" /etc/hosts && hostname "$2" && shift 2 && exec "$@"'


@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_the_nodes_of_compose_become_one_cluster(tmp_path):
    text = re.sub(r"\$\{\w+:\?\}", PASSWORD, (ROOT / "deploy" / "docker" / "compose.yaml").read_text())
    services = yaml.safe_load(text.replace("$$", "$"))["services"]
    (tmp_path / "resp-kv").write_text(f'#!/bin/sh\nexec {sys.executable} -m resp_kv "$@"\n')
    (tmp_path / "resp-kv").chmod(0o755)
    with Network(len(services)) as network, contextlib.ExitStack() as stack:
        (tmp_path / "hosts").write_text("".join(
            [f"{network.address(place)} {name}\n" for place, name in enumerate(services)]))
        for place, (name, service) in enumerate(services.items()):
            words = [word.replace("/data", str(tmp_path / name)) for word in service["command"]]
            process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{network.namespace(place)}", "unshare", "--mount", "--uts",
                 "sh", "-c", CONTAINER, "sh", tmp_path / "hosts", name,
                 "env", f"PATH={tmp_path}:/usr/bin:/bin", *service["entrypoint"], *words],
                cwd=ROOT, env=os.environ | service["environment"])
            stack.callback(process.wait, 60)
            stack.callback(process.terminate)
        first, last = [redis.Redis(network.address(place), password=PASSWORD) for place in (0, 2)]
        eventually(lambda: is_whole(first) and is_whole(last))
        first.set("greeting", "hello")
        assert last.get("greeting") == b"hello" and last.mset({"a": 1}) and first.rename("a", "b")
        sentinel = (network.address(2), 26379)
        master = redis.Redis(*eventually(lambda: master_at(sentinel)), password=PASSWORD)
        assert master.get("greeting") == b"hello"


def is_whole(client):
    try:
        info = client.info("cluster")
    except redis.ConnectionError:
        return False
    return (info["cluster_state"], info["cluster_known_nodes"]) == ("ok", 3)
