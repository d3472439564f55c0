"""Nodes for the end-to-end tests, and tools that may be missing.

`node` is shared by the tests of one module and emptied before each; `make_node(*options)` gives a
test one of its own. A test that names an optional tool is skipped with the name of its package.
"""

import os
import shutil
import tempfile

import pytest

from tests.e2e.certificates import make_certificates, tls_options
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import Node
from tests.e2e.two_servers import free_port

PACKAGES = {"redis-cli": "redis-tools", "redis-benchmark": "redis-tools", "node": "nodejs",
            "strace": "strace"}
# These tests start hundreds of processes, a third slower where each compiles its modules anew. Whoever
# wants no bytecode beside the sources gets it elsewhere.
if os.environ.pop("PYTHONDONTWRITEBYTECODE", None):
    os.environ["PYTHONPYCACHEPREFIX"] = f"{tempfile.gettempdir()}/resp-kv-bytecode-{os.getuid()}"
STARTED_ANEW = ("test_process.py", "test_processes.py", "test_larger_than_memory.py")
ABOUT_FOUNDING = ("test_founding.py", "test_seed_names.py")
PATIENT = ("--read-request-timeout", "60000", "--write-request-timeout", "60000")


@pytest.fixture(scope="module", autouse=True)
def forking(request):
    """Nodes are forked (forking.py), unless the process itself or its memory is what is tested."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Node, "may_fork", request.path.name not in STARTED_ANEW)
        patch.setattr(Node, "may_hurry", request.path.name not in ABOUT_FOUNDING)
        yield


@pytest.fixture(scope="module")
def shared_node(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as node:
        yield node


@pytest.fixture
def node(shared_node):
    with shared_node.client() as client:
        client.flushall()
    yield shared_node
    shared_node.hang_up()


@pytest.fixture
def configure(node):
    """`configure(name, value)`: CONFIG SET on the shared node, until the test ends."""
    before = {}

    def change(name, value):
        with node.client() as client:
            before.setdefault(name, client.config_get(name)[name])
            client.config_set(name, value)

    yield change
    node.hang_up()
    for name, value in before.items():
        with node.client() as client:
            client.config_set(name, value)


@pytest.fixture(scope="module")
def cluster_node(tmp_path_factory):
    """A node that answers as a Redis Cluster of one."""
    with Node(tmp_path_factory.mktemp("cluster"), "--cluster-enabled", "yes") as node:
        yield node


@pytest.fixture(scope="module")
def tls_node(tmp_path_factory):
    """A node with a second port, for TLS, `tls_port`; keys and certificates lie in `certificates`."""
    folder = make_certificates(tmp_path_factory.mktemp("certificates"))
    port = free_port()
    with Node(tmp_path_factory.mktemp("tls"), "--tls-port", str(port), *tls_options(folder)) as node:
        node.tls_port, node.certificates = port, folder
        yield node


@pytest.fixture
def make_node(tmp_path):
    made = []

    def make(*options, start=True):
        folder = tmp_path / f"node{len(made)}"
        folder.mkdir()
        made.append(Node(folder, *options))
        if start:
            made[-1].start()
        return made[-1]

    yield make
    for node in made:
        node.__exit__()


def tool(name):
    """The path of an optional program; skips aloud without it."""
    path = shutil.which(name)
    if path is None:
        pytest.skip(f"{name} is not installed (apt-get install {PACKAGES[name]})")
    return path


@pytest.fixture
def redis_cli():
    return tool("redis-cli")


@pytest.fixture(scope="module")
def redis_benchmark():
    return tool("redis-benchmark")


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    """Three nodes, shared by the tests of one module; patient, for machines that are busy."""
    with Cluster(tmp_path_factory.mktemp("cluster"), *PATIENT, *FEW_PARTITIONS) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    """The same, emptied."""
    shared_cluster.flush()
    return shared_cluster


@pytest.fixture
def placement(request):
    """Whether the test's database is "spread" or "whole"; see `in_databases`."""
    return getattr(request, "param", "spread")


def in_databases(*placements, long=None):
    """Run a test in a spread and in a whole database, or only in those named. CI leaves out `long`."""
    return pytest.mark.parametrize("placement", [
        pytest.param(placement, marks=[pytest.mark.long] * (placement == long))
        for placement in placements or ("spread", "whole")], indirect=True)


def long_cases(*cases):
    """Return parameters that CI leaves out. A tuple holds the arguments of one case."""
    return [pytest.param(*case if isinstance(case, tuple) else [case], marks=pytest.mark.long)
            for case in cases]


class Doors(list):
    """`victim`: the node that `midway` kills, if any."""

    victim = None

    def midway(self):
        if self.victim is not None:
            self.victim.kill()


@pytest.fixture(params=["one node", "three nodes", "a node dies midway"])
def doors(request):
    """Two nodes to connect to, of which the first is also the second where there is one. For applications:
    they see no difference. The node that dies is the third one, which runs all commands of database 1."""
    if request.param == "one node":
        yield Doors([request.getfixturevalue("node")] * 2)
        return
    cluster = request.getfixturevalue("cluster")
    for client in cluster.clients():
        client.config_set("cluster-unknown-outcome", "disconnect")         # the default
    if request.param == "three nodes":
        yield Doors(cluster.nodes[:2])
        return
    where = cluster[0].client(db=1, protocol=3).execute_command("KV.WHERE", "any")
    port = int(where[b"replicas"][0][b"address"].rpartition(b":")[2])
    others = Doors([node for node in cluster.nodes if node.port != port])
    [others.victim] = [node for node in cluster.nodes if node.port == port]
    yield others
    cluster.mend()


@pytest.fixture(scope="module")
def browser():
    playwright = pytest.importorskip("playwright.sync_api")
    path = shutil.which("chromium")
    if path is None:
        pytest.skip("chromium is not installed")
    with playwright.sync_playwright() as running:
        browser = running.chromium.launch(executable_path=path, args=["--no-sandbox"])
        yield browser
        browser.close()
