"""The examples in docs/clients.md run as they stand, against `make serve` and `make cluster`."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.local_cluster import END_S, UP, until
from tests.e2e.test_node_clients import FOLDER, node_js  # noqa: F401 (a fixture)
from tests.e2e.two_servers import free_port

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/clients.md").read_text(encoding="utf-8").partition("\n## Other frameworks")[2]
PAGE = PAGE.partition("\n## Failover with Sentinel")[0]        # test_developer_guides.py runs the rest
BLOCKS = [(section.partition("\n")[0], code) for section in PAGE.split("\n### ")
          for code in re.findall(r"```python\n(.*?)```", section, re.DOTALL)]
[BULLMQ] = re.findall(r"```js\n(.*?)```", PAGE, re.DOTALL)
READY = {"serve": "ready to accept clients", "cluster": UP}


@pytest.fixture(scope="module", params=READY)
def port(request, tmp_path_factory):
    """The first port of a target's nodes. It runs the resp-kv under test, and builds nothing."""
    first, folder = free_port(3), tmp_path_factory.mktemp("make")
    settings = [f"PORT={first}", f"DIR={folder}"] if request.param == "serve" else [
        f"CLUSTER_PORT={first}", f"CLUSTER_DIR={folder}", f"ARGS=--set 'sentinel-port {free_port(3)}'"]
    command = ["make", request.param, "RUNNABLE=", f"BIN={Path(sys.executable).parent}", *settings]
    with subprocess.Popen(command, cwd=ROOT, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          start_new_session=True) as make:
        try:
            until(make, READY[request.param])
            yield first
        finally:
            os.killpg(make.pid, signal.SIGINT)
            make.communicate(timeout=END_S)


@pytest.mark.parametrize("name, code", BLOCKS, ids=[name for name, _ in BLOCKS])
def test_it_runs_as_it_stands(name, code, port):
    assert "redis://localhost:6379/1" in code
    done = subprocess.run([sys.executable, "-c", code.replace("localhost:6379", f"localhost:{port}")],
                          capture_output=True, text=True, timeout=END_S)
    assert (done.returncode, done.stderr) == (0, ""), done


def test_the_worker_of_bullmq_gets_its_job(node_js, port):  # noqa: F811
    with subprocess.Popen([node_js, "--input-type=module", "--eval", BULLMQ.replace("6379", str(port))],
                          cwd=FOLDER, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as worker:
        try:
            until(worker, "{ to: 'ann' }")
        finally:
            worker.kill()
