"""The servers of the differential test. Each gives the connection that a step is to be sent on."""

import contextlib
import os
import select
from zlib import crc32

from tests.e2e.cluster import FEW_PARTITIONS, SMALL, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.differential.episodes import LISTING, commands_run_by, keys_of, name_of
from tests.e2e.differential.events import CLASSES, Listener
from tests.e2e.moving_in.sources import program
from tests.e2e.server import Node, eventually
from tests.e2e.two_servers import Link, redis_server

REDIS = program("redis-8.8")
NO_REDIS = "Redis 8.8 is not installed (run tests/e2e/moving_in/install_servers)"
OK = b"+OK\r\n"


@contextlib.contextmanager
def running(folder):
    """Start Redis, one node and three nodes. The first is the reference: without Redis, the single node."""
    for name in ("redis", "node"):
        (folder / name).mkdir()
    with contextlib.ExitStack() as stack:
        servers = []
        if REDIS.exists():
            options = "--hz", "500", "--sanitize-dump-payload", "yes"
            port = stack.enter_context(redis_server(folder / "redis", *options, program=REDIS))
            servers.append(Server([port]))
        servers.append(OurServer([stack.enter_context(Node(folder / "node", *SMALL))]))
        cluster = Cluster(folder / "cluster", *PATIENT, *FEW_PARTITIONS, "--leader-affinity-rate", "0")
        servers.append(ThreeNodes(stack.enter_context(cluster).nodes))
        for server in servers:
            stack.callback(server.hang_up)
        yield servers


class Server:
    """Redis. `links` are those of the current episode, one for each port. `second` is another client, whose
    commands may block. An episode with events has a `listener`."""

    name, is_ours = "Redis", False

    def __init__(self, ports):
        self.ports, self.links, self.setting = ports, [], None
        self.second = self.second_id = self.listener = None

    def begin(self, episode):
        """Empty the server, and connect anew."""
        self.hang_up()
        self.links, self.setting = [Link(port) for port in self.ports], episode.setting
        self.second = Link(self.ports[episode.number % len(self.ports)])
        assert self.links[0].ask(b"FLUSHALL") == OK
        for link in (*self.links, self.second):
            link.ask_all([[b"HELLO", b"%d" % episode.protocol], [b"SELECT", b"%d" % self.setting.database]])
            assert link.ask(b"CONFIG", b"SET", b"notify-keyspace-events", CLASSES * episode.has_events) == OK
        if episode.has_events:
            self.listener = Listener(self.ports, self.ports[episode.number // 3 % len(self.ports)])

    def hang_up(self):
        for link in filter(None, (*self.links, self.second, self.listener)):
            link.close()
        self.listener = None

    def block(self, words):
        """Send a command as the second client, and wait until it blocks or has its reply."""
        self.second_id = b"%d" % self.second.value(b"CLIENT", b"ID")
        self.second.send([words])
        eventually(lambda: select.select([self.second.socket], [], [], 0)[0] or self.is_blocked())
        if self.is_ours and len(self.ports) > 1:
            # It counts as blocked while it still asks replicas. They answer this after that question.
            self.ask_beside_second(b"KV.WHERE", words[-1])

    def is_blocked(self):
        return b" flags=b" in self.ask_beside_second(b"CLIENT", b"LIST", b"ID", self.second_id)

    def unblock(self):
        self.ask_beside_second(b"CLIENT", b"UNBLOCK", self.second_id)

    def ask_beside_second(self, *words):
        return self.links[self.ports.index(self.second.socket.getpeername()[1])].ask(*words)

    def look_up(self, keys, databases):
        with contextlib.closing(Link(self.ports[0])) as link:
            link.ask_all([words for one in databases for words in ([b"SELECT", one], [b"EXISTS", *keys])])

    def link_for(self, step):
        return self.links[0]

    def go_cold(self):
        pass


class OurServer(Server):
    name, is_ours = "one node", True

    def __init__(self, nodes):
        super().__init__([node.port for node in nodes])
        self.nodes = nodes

    def begin(self, episode):
        super().begin(episode)
        for link in self.links:
            assert link.ask(b"CONFIG", b"SET", b"lease-reads", b"yes" if self.setting.has_leases else b"no",
                            b"collection-cache-bytes", b"0" if self.setting.is_cold else b"16mb") == OK

    def go_cold(self):
        """Move all records into new tables, which are in no cache, not even the kernel's."""
        for link in self.links:
            link.send([[b"SAVE"]])
        for link, node in zip(self.links, self.nodes):
            assert link.reply() == OK
            for path in node.data.glob("*.sst"):
                with contextlib.suppress(FileNotFoundError), open(path, "rb") as table:
                    os.posix_fadvise(table.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def counter(self, name):
        """Return the sum of a field of INFO over all nodes."""
        total = 0
        for node in self.nodes:
            with node.client() as client:
                total += client.info("everything")[name]
        return total


class ThreeNodes(OurServer):
    name = "three nodes"

    def begin(self, episode):
        super().begin(episode)
        self.leaders = {}
        self.missed_names = {link: [] for link in self.links}

    def link_for(self, step):
        """Three links stand for one client, so each first gets the names that the others were given."""
        link = self.chosen_link(step)
        link.ask_all(self.missed_names[link])
        names = [words for words in step if [word.lower() for word in words[:2]] == [b"client", b"setname"]]
        self.missed_names = {other: [] if other is link else missed + names
                             for other, missed in self.missed_names.items()}
        return link

    def chosen_link(self, step):
        """Return the link to the leader of the step's first key, or to one of its followers."""
        if not self.setting.is_whole and any(name_of(words) in LISTING for words in commands_run_by(step)):
            self.catch_up()
        key = next((key for words in step for key in keys_of(words)), b"")
        leader = self.leader_of(b"" if self.setting.is_whole else key)
        if self.setting.at_leader:
            return self.links[leader]
        return self.links[(leader + 1 + crc32(step[0][0]) % 2) % 3]

    def leader_of(self, key):
        if key not in self.leaders:
            where = as_dict(self.links[0].value(b"KV.WHERE", key[:60_000]))
            replicas = {row[b"id"]: row[b"address"] for row in map(as_dict, where[b"replicas"])}
            self.leaders[key] = self.ports.index(int(replicas[where[b"coordinator"]].rpartition(b":")[2]))
        return self.leaders[key]

    def catch_up(self):
        """Wait until all replicas have all writes. In a spread database any of them may list a key."""
        for link in self.links:
            assert link.ask(b"KV.GET", b"no such key", b"LEVEL", b"ALL")[:1] == b"*"


def as_dict(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))
