"""What a server tells systemd. The test has the socket, and like systemd asks who has sent each message."""

import os
import socket
import struct

import pytest

from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.released.test_raising import SMALLEST, stopped_cluster, unpack
from tests.e2e.server import eventually
from tests.e2e.test_processes import new_pair
from tests.e2e.two_servers import TIMEOUT_S, free_port

pytestmark = pytest.mark.slow
CREDENTIALS = struct.Struct("iII")     # process, user, group


class Manager:
    def __init__(self, address):
        self.environment = os.environ | {"NOTIFY_SOCKET": address}
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self.socket.bind(address.replace("@", "\0", 1))
        self.socket.settimeout(TIMEOUT_S)

    def start(self, node):
        node.start(wait=False, env=self.environment)

    def expect_ready(self, node, *ports):
        text, [(_, _, sender)], _, _ = self.socket.recvmsg(100, socket.CMSG_SPACE(CREDENTIALS.size))
        assert (text, CREDENTIALS.unpack(sender)[0]) == (b"READY=1", node.process.pid)
        for port in ports:
            socket.create_connection((node.host, port)).close()

    def expect_nothing(self):
        self.socket.setblocking(False)
        with pytest.raises(BlockingIOError):
            self.socket.recv(100)
        self.socket.settimeout(TIMEOUT_S)


@pytest.fixture
def manager(tmp_path, request):
    made = Manager(f"{getattr(request, 'param', '')}{tmp_path}/notify")
    with made.socket:
        yield made


@pytest.fixture
def make_pair(tmp_path):
    made = []

    def make(*options):
        made.append(new_pair(tmp_path / "pair", *options))
        return made[-1]

    yield make
    for node in made:
        node.stop()
        node.__exit__()


def absent_seeds():
    return ("--cluster-enabled", "yes", "--cluster-secret", "s" * 32, *FEW_PARTITIONS,
            "--cluster-seeds", f"127.0.0.1:{free_port()} 127.0.0.1:{free_port()}")


@pytest.mark.parametrize("manager", ["", "@"], indirect=True, ids=["path", "abstract"])
def test_a_node_is_ready_when_its_ports_listen(manager, make_node):
    sentinel_port = free_port()
    node = make_node("--sentinel-port", str(sentinel_port), start=False)
    manager.start(node)
    manager.expect_ready(node, node.port, sentinel_port)


def test_a_member_does_not_wait_for_the_others(manager, make_node):
    node = make_node(*absent_seeds(), start=False)
    manager.start(node)
    manager.expect_ready(node, node.port)


def test_a_node_whose_port_is_taken_is_never_ready(manager, make_node):
    node = make_node(start=False)
    with socket.create_server((node.host, node.port)):
        manager.start(node)
        assert node.process.wait(TIMEOUT_S) == 1
    manager.expect_nothing()


def test_processes_do_not_wait_for_other_machines(manager, make_pair):
    pair = make_pair(*absent_seeds())
    manager.start(pair)
    manager.expect_ready(pair, pair.port, pair.port + 1, pair.port + 2)


def test_processes_are_ready_when_all_are_and_fail_when_none_can_start(manager, make_pair):
    pair = make_pair()
    manager.start(pair)
    manager.expect_ready(pair, pair.port, pair.port + 1, pair.port + 2)
    pair.wait_until_up()
    assert pair.stop() == 0
    identities = {path: path.read_text() for path in sorted(pair.data.rglob("node.json"))}
    first, second = identities
    for path in identities:
        path.write_text("damaged")
    manager.start(pair)
    assert pair.process.wait(TIMEOUT_S) == 1

    pair.log_file.unlink()
    first.write_text(identities[first])
    manager.start(pair)
    eventually(lambda: "is started again" in pair.log and f"port {pair.port + 1}" in pair.log)
    manager.expect_nothing()
    second.write_text(identities[second])
    manager.expect_ready(pair, pair.port, pair.port + 1, pair.port + 2)


def test_a_member_that_waits_for_the_upgrade_of_the_others_is_ready(manager, tmp_path):
    unpack(SMALLEST, "three-nodes", tmp_path)
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        manager.start(cluster[0])
        manager.expect_ready(cluster[0])
        assert "Waiting for" in cluster[0].log
