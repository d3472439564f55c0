"""A killed master returns beside clients that reconnect as Lettuce and Redisson do (tests/backing_off.py).

tests/resp_kv/member/test_returns.py has longer absences and second failures, on a virtual clock.
"""

import time
from contextlib import ExitStack, closing

import pytest

from tests.backing_off import Lettuce, Redisson, moved_to, read_map
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually
from tests.e2e.two_servers import Link, free_port

KEYS = [f"key:{number}" for number in range(200)]


class Clients:
    """Both kinds, with one key of each master."""

    def __init__(self, ports, stack):
        self.stack, self.links = stack, {}
        self.clients = [kind(self.connect, ports[0]) for kind in (Lettuce, Redisson)]
        self.keys = {self.clients[0].master_of(key): key for key in KEYS}

    def connect(self, port):
        def ask(*words):
            reply = link.ask(*[word.encode() for word in words])
            return reply[1:].decode().strip() if reply.startswith(b"-") else reply.partition(b"\r\n")[2][:-2]

        if port not in self.links:
            self.links[port] = self.stack.enter_context(closing(Link(port)))
        link = self.links[port]
        return ask

    def unserved(self):
        """A client has a second turn, since this process may have stood still after its first tick."""
        return [type(client).__name__ for client in self.clients
                if not (self.is_served(client) or self.is_served(client))]

    def is_served(self, client):
        client.tick(time.monotonic() * 1000)
        return all(map(client.get, self.keys.values()))


@pytest.mark.parametrize("size, victims", [
    (3, [2]), pytest.param(5, range(5), marks=[pytest.mark.long, pytest.mark.timeout(1800)])])
def test_its_return_causes_no_outage(tmp_path, size, victims):
    def maps():
        return [read_map(clients.connect(port)) for port in ports]

    def is_announced(port):
        assert not clients.unserved(), cluster.logs
        return all(moved_to(clients.connect(other)("GET", clients.keys[port])) == port
                   for other in ports if other != port)

    cluster = Cluster(tmp_path, *FEW_PARTITIONS, "--read-request-timeout", "10000", nodes=size)
    ports = [free_port() for _ in range(size)]
    for node, port in zip(cluster.nodes, ports):
        node.options += ("--cluster-client-port", str(port))
    with cluster, ExitStack() as stack:
        clients = Clients(ports, stack)
        before = maps()
        for victim in victims:
            cluster.kill(victim)
            del clients.links[ports[victim]]
            eventually(lambda: not clients.unserved())
            cluster.start(victim)
            eventually(lambda: maps() == maps()[:1] * size)
            eventually(lambda victim=victim: is_announced(ports[victim]))
            assert maps() == before
