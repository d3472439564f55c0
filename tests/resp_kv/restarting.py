"""Nodes with a map of slots (mapped.py) that are killed and started again, as far as clients can tell.

A node that is killed takes no connections, and forgets what it knew of clients and of the map. It goes on
working as a replica.
"""

from cluster.members.detector import DOWN, UNREACHABLE, UP
from tests.resp_kv.mapped import FIRST_CLUSTER_PORT, Mapped

DETECTION_MS = 4000


class Restarting(Mapped):
    def __init__(self, folder, size=4, partitions=4):
        self.killed, self.connections = set(), {}
        super().__init__(folder, range(size), size, partitions)

    def running(self):
        return [node for node in self.nodes if node.number not in self.killed]

    def send(self, source, target, link, frame):
        is_refused = frame[8] in b"BL" and not self.killed.isdisjoint((source, target))
        return not is_refused and super().send(source, target, link, frame)

    def kill(self, member):
        """The others find its port closed."""
        self.killed.add(member)
        self[member].rig.node.clients.clear()
        self.connections.pop(member, None)
        for node in self.running():
            node.whole.membership.detector.heard_at[member] = node.monotonic_ms
            self.disconnect(member, node.number)
        self.notice(member, UNREACHABLE)

    def fail(self, member):
        """The same, until the others have declared it down."""
        self.kill(member)
        self.pass_ms(DETECTION_MS)
        self.notice(member, DOWN)

    def restart(self, member):
        node = self[member]
        self.killed.remove(member)
        node.member.returns.absences.clear()           # its timers are still set
        node.whole.membership.detector.states[:] = [UP] * len(self.nodes)
        node.rig.node.cluster = None
        node.start_member()
        for other in self.running():
            other.whole.membership.table.rows[member].generation += 1
            if other is not node:
                self.connect(member, other.number)
                self.connect(other.number, member)
        for other in sorted(self.killed):
            self.notice(other, DOWN, seen_by=[node])
        self.notice(member, UP)

    def notice(self, member, state, seen_by=None):
        """Do what the failure detector does."""
        for node in seen_by or self.running():
            if node.number != member:
                node.whole.membership.detector.states[member] = state
                node.member.on_change(member, state)
        self.run()

    def masters(self):
        """Return the master of each partition, on which all running nodes have to agree."""
        [agreed] = {tuple(node.rig.node.cluster.masters) for node in self.running()}
        return list(agreed)

    def open(self, port):
        """The `connect` of tests/backing_off.py."""
        def ask(*words):
            if self.connections.get(number) is not client:
                raise ConnectionError(f"{port} has closed the connection")
            return client.run(*words)

        number = port - FIRST_CLUSTER_PORT
        if number in self.killed:
            raise ConnectionError(f"{port} refuses connections")
        if number not in self.connections:
            self.connections[number] = self.cluster_client(number)
        client = self.connections[number]
        return ask
