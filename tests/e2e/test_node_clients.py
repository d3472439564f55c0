"""ioredis and node-redis, alone and as cluster clients (node/clients.mjs), and BullMQ (node/queues.mjs)."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from tests.e2e.certificates import needs_openssl
from tests.e2e.conftest import long_cases, tool

FOLDER = Path(__file__).parent / "node"


@pytest.fixture(scope="module")
def node_js():
    path = tool("node")
    if not (FOLDER / "node_modules").is_dir():
        pytest.skip("the Node.js clients are not installed (npm install --prefix tests/e2e/node)")
    return path


def run(node_js, scenario, port, program="clients.mjs", **environment):
    done = subprocess.run([node_js, program, scenario, str(port)], cwd=FOLDER, env=os.environ | environment,
                          capture_output=True, text=True, timeout=240)
    assert done.returncode == 0, done.stdout + done.stderr
    assert json.loads(done.stdout) == {"scenario": scenario, "ok": True}


@pytest.mark.parametrize("scenario", ["ioredis", "node-redis"])
def test_client(node_js, node, scenario):
    run(node_js, scenario, node.port)


@needs_openssl
@pytest.mark.parametrize("scenario", ["ioredis", "node-redis"])
def test_client_with_tls(node_js, tls_node, scenario):
    with tls_node.client() as client:
        client.flushall()
    run(node_js, scenario, tls_node.tls_port, TLS_FOLDER=str(tls_node.certificates))


@pytest.mark.parametrize("scenario", ["ioredis-cluster", "node-redis-cluster"])
def test_cluster_client(node_js, cluster_node, scenario):
    with cluster_node.client() as client:
        client.flushall()
    run(node_js, scenario, cluster_node.port)


@pytest.mark.parametrize("doors", [*long_cases("one node", "three nodes"), "a node dies midway"],
                         indirect=True)
def test_bullmq(node_js, doors):
    if not (FOLDER / "node_modules" / "bullmq").is_dir():
        pytest.skip("BullMQ is not installed (npm install --prefix tests/e2e/node)")
    victim = "" if doors.victim is None else str(doors.victim.process.pid)
    run(node_js, "bullmq", doors[0].port, "queues.mjs", VICTIM=victim)
