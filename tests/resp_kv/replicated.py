"""Three nodes with clients and no sockets: the server's connections and LocalMember.

    nodes.clients[1].run("SET", "a", "1")      through node 1; node 0 is first replica of every key

The network and the clocks are those of tests/cluster/nodes.py: one queue, `hold`, `cut`, `down`.
"""

from itertools import permutations

import hiredis
import pytest

from cluster.bus.wire import split_frame
from cluster.placement.databases import numbers_of
from resp_kv.dispatch.connection import Connection
from resp_kv.member.member import LocalMember
from resp_kv.node.host import Timer
from tests.cluster import nodes as plain
from tests.resp_kv.member.host import MemoryHost
from tests.resp_kv.rig import ReplyError, Rig, encode

ROUNDS_MAX = 10_000
LEASE_STEPS = 20
WAIT_DISK, WAIT_TURN, WAIT_SHARE = 1, 4, 6          # as dispatch/session.pxd has them


class Client:
    def __init__(self, nodes, node, on_cluster_port=False, on_read_port=False):
        self.nodes, self.node = nodes, node
        node.clients_made += 1
        self.connection = Connection(node.rig.node, node.rig.index, node.rig.node.traffic,
                                     1000 + node.clients_made, on_cluster_port, on_read_port=on_read_port)
        node.rig.node.clients[self.connection.id] = self.connection

    def send(self, *words, go=True):
        return self.raw(encode(*words), go)

    def raw(self, text, go=True):
        """What has come so far, in bytes."""
        self.connection.feed(text)
        return self.output(go)

    def output(self, go=True):
        if go:
            self.nodes.run()
            while self.connection.waiting in (WAIT_DISK, WAIT_TURN):     # a long command of this node's own
                self.node.store.load()
                self.connection.resume()
                self.nodes.run()
        return self.connection.take_output()

    def pipeline(self, *commands):
        """The parsed replies."""
        return parsed(self.raw(b"".join(encode(*words.split()) for words in commands)))

    def run(self, *words):
        [reply] = parsed(self.send(*words))
        return reply

    def run_patiently(self, *words):
        """The same while time passes, as it must for the lease of a lost leader to end."""
        text = self.send(*words)
        for _ in range(LEASE_STEPS):
            if not text:
                self.nodes.pass_ms(50)
                text = self.output()
        [reply] = parsed(text)
        return reply

    def close(self):
        """As the driver does when the socket ends."""
        self.connection.mark_closed()
        self.connection.pipeline.close()


def parsed(text):
    reader = hiredis.Reader(replyError=ReplyError)
    reader.feed(text)
    replies = []
    while (reply := reader.gets()) is not False:
        replies.append(reply)
    return replies


class Node(plain.Node):
    clients_made = 0
    settings = {"memtable_bytes": "1mb", "block_cache_bytes": "1mb"}

    def open(self, folder):
        self.rig = Rig(folder, cluster_shared_users="no", **self.settings)
        self.clock, self.engine, self.store = self.rig.clock, self.rig.engine, self.rig.store
        self.rig.node.host.call_later = self.set_timer

    def start_member(self):
        host = MemoryHost({}, lambda other: (self.number, other) not in self.nodes.cut)
        self.member = LocalMember(self.rig.node, self.whole, host)
        self.router, self.blocked = self.member.router, self.member.blocked
        self.whole.events.on_document = self.member.on_document
        self.member.on_document(self.whole.document)
        self.member.tick()

    def set_timer(self, delay_ms, callback):
        timer = Timer(callback)
        self.call_later(delay_ms, lambda: timer.callback and timer.callback())
        return timer


class Replicated(plain.Nodes):
    node_class = Node

    def __init__(self, folder, count=3, replicas=None, dcs=None):
        super().__init__(folder, count, replicas, dcs)
        for node in self.nodes:
            node.start_member()
        for one, other in permutations(range(count), 2):
            self.connect(one, other)
        self.run()
        self.delivered.clear()
        self.clients = [Client(self, node) for node in self.nodes]

    def use_whole_database(self, partitions=1):
        """Make database 1 whole, and return the nodes."""
        for node in self.nodes:
            node.rig.node.keyspaces[1].database = numbers_of([1], partitions)[1]
        return self

    def new_client(self, number):
        return Client(self, self.nodes[number])

    def connect(self, source, target):
        """Tell both ends of a new connection."""
        self.nodes[source].member.on_outgoing_up(target, object())
        self.nodes[target].member.on_incoming_up(source)

    def disconnect(self, source, target):
        """Tell both ends that a connection has ended. Only `cut` stops its frames."""
        self.nodes[source].member.on_outgoing_down(target)
        self.nodes[target].member.on_incoming_down(source)

    def deliver(self, source, target, frame):
        member = self.nodes[target].member
        if chr(frame[8]) in member.handlers:
            member.receive(source, *split_frame(frame)[1:])
        else:
            super().deliver(source, target, frame)

    def run(self):
        for _ in range(ROUNDS_MAX):
            super().run()
            for node in self.nodes:
                if node.coordinator.replica.touched:
                    node.member.caching.tell()
                if node.coordinator.replica.changed:
                    node.blocked.notify_changed()
            if self.depart() or self.queue or self.tell() or self.call_due():
                continue
            woken = [connection for node in self.nodes for connection in node.rig.node.traffic.woken]
            if not woken:
                return self
            for node in self.nodes:
                node.rig.node.traffic.woken.clear()
            for connection in woken:
                if not connection.closed:
                    connection.resume_line()
        raise AssertionError("it never ends")

    def depart(self):
        """What clients have gathered leaves, as at the end of the driver's rounds; whether it was any."""
        gathered = [node for node in self.nodes if node.rig.node.traffic.departing]
        for node in self.nodes:
            node.coordinator.depart()
        for node in gathered:
            node.router.depart()
        return bool(gathered)

    def tell(self):
        """End the batch as the driver does, and let those go on whose wait is over; whether any were told."""
        for node in self.nodes:
            if node.rig.node.traffic.told:
                node.rig.node.observers.end_batch()
        told = [connection for node in self.nodes for connection in node.rig.node.traffic.told]
        for node in self.nodes:
            node.rig.node.traffic.told.clear()
        for connection in told:
            connection.told, was_roused, connection.roused = False, connection.roused, False
            if was_roused and connection.waiting in (0, WAIT_SHARE):
                connection.resume()
        return bool(told)

    def pass_ms(self, ms):
        for node in self.nodes:
            node.rig.node.now_ms += ms
            node.rig.node.monotonic_ms += ms
        super().pass_ms(ms)
        for node in self.nodes:
            node.member.tick()
        return self.run()

    def lose(self, number):
        """A node is gone, and those that it had connections to know."""
        self.down(number)
        for node in self.nodes:
            if node.number != number:
                self.disconnect(number, node.number)


@pytest.fixture
def nodes(tmp_path):
    made = Replicated(tmp_path)
    yield made
    made.close()
