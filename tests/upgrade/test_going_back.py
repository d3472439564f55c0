"""Until `cluster upgrade`, the release before reopens the folders that today's members have written.

test_upgrade.py lets one node go back while the others serve, and these could repair it unnoticed. Here all go
back at once, and each has to show all data from its own folder before any other runs.
"""

import random

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from tests.e2e import forking
from tests.e2e.released import contents
from tests.e2e.released.make_fixtures import SIZES, Writer, write_collections, write_strings
from tests.e2e.released.patches import change_long_values, write_long_values
from tests.e2e.released.release import ask
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE, InstalledCluster, checkout_of, run_tool

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]
DATABASES = 0, 1                           # a spread and a whole one
OPTIONS = ("--cluster-partitions", "4", "--memtable-bytes", "1mb", "--log-keep-bytes", "1gb",
           "--read-request-timeout", "60000", "--write-request-timeout", "60000")
VALUE_BYTES, VALUES = 10_000, 60           # in each database, so that each stage fills a segment of the log
UNANSWERED = 200


class History:
    """Writes in stages at the level ALL, and knows what every replica must show."""

    def __init__(self, cluster):
        self.cluster, self.keys, self.stages, self.replies = cluster, {}, 0, []

    def write_stage(self):
        write = Writer(self.cluster[self.stages % len(self.cluster)])
        write.keys = self.keys
        ask(write.link, "KV.CONSISTENCY", "WRITE", "ALL")
        for database in DATABASES:
            write.select(database)
            if not self.stages:
                write_strings(write)
                write_long_values(write)
                write("HSET", "large:hash", *range(2 * SIZES["large"]))
            self.write_values(write)
        for database in DATABASES:         # the log ends with small frames
            write.select(database)
            change_long_values(write, f"stage {self.stages}")
            write_collections(write, "large", [self.stages])
            write("INCR", "counter")
            write("DEL", f"key:{10 + self.stages}")
        self.replies = contents.record(write.link, self.keys, [])
        self.stages += 1

    def write_values(self, write):
        """Each stage overwrites half of the values of the one before."""
        chance, first = random.Random(self.stages), self.stages * VALUES // 2
        for number in range(first, first + VALUES):
            write("SET", f"value:{number}", chance.randbytes(VALUE_BYTES).decode("latin-1"))

    def check_replica(self, node):
        link = node.link()
        ask(link, "KV.CONSISTENCY", "READ", "ONE")
        assert [command for command, *_ in contents.differences(link, self.replies)] == []


def end_all(cluster, stopped):
    """Stop one node cleanly, and kill the others while they write."""
    assert cluster[stopped].stop() == 0
    link = cluster[stopped - 1].link()
    link.send([[b"SET", b"unanswered:%d" % number, b"value"] for number in range(UNANSWERED)])
    link.socket.recv(1)
    for node in cluster.running():
        node.kill()


def start_all(cluster, checkout):
    for number in range(len(cluster)):
        cluster.install(number, checkout)
    cluster.mend()


def versions_of(cluster):
    return {client.info("cluster")["cluster_version"] for client in cluster.clients()}


@pytest.mark.parametrize("appendfsync", ["always", "everysec"])
def test_each_folder_goes_back_whole_and_is_upgraded_again(tmp_path, appendfsync):
    with InstalledCluster(tmp_path, *OPTIONS, "--appendfsync", appendfsync) as cluster:
        history = History(cluster)
        history.write_stage()
        end_all(cluster, stopped=0)
        start_all(cluster, ROOT)
        history.check_replica(cluster[0])
        history.write_stage()
        assert versions_of(cluster) == {OLDEST}
        end_all(cluster, stopped=1)

        for number, node in enumerate(cluster.nodes):
            run_tool(BEFORE, "check", node.data)
            cluster.install(number, checkout_of(BEFORE))
            node.start()
            assert node.client().info("server")["resp_kv_version"] == BEFORE
            history.check_replica(node)
            node.kill()
        cluster.mend()
        history.write_stage()
        end_all(cluster, stopped=2)

        start_all(cluster, ROOT)
        for node in cluster.nodes:
            history.check_replica(node)
        eventually(lambda: forking.run("cluster", "upgrade", "--at", cluster[0].address).returncode == 0)
        eventually(lambda: versions_of(cluster) == {NEWEST})
        history.write_stage()
        for node in cluster.nodes:
            history.check_replica(node)
            assert not any(word in node.log for word in ("Traceback", "damaged", "refill")), node.log
