"""The folders of a cluster below the oldest version are raised only once all members show today's release.

tests/upgrade/test_older_cluster.py has the cases in which an older release still runs."""

import json

from cluster.placement.cluster_version import OLDEST
from cluster.placement.document import from_json
from cluster.placement.member import Standing
from cluster.topology.changes import following_of
from cluster.topology.format import YES, Answer, Ballot, encode_answer
from resp_kv.shell.folder_version import document_version
from tests.e2e import forking
from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.local_cluster import LocalCluster
from tests.e2e.released.release import ReleaseNode, ask, files_in
from tests.e2e.released.test_released_data import (
    TODAY,
    absent,
    assert_takes_writes,
    assert_whole,
    restore,
    stopped_cluster,
    unpack,
)
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port

SMALLEST = "4d75ed3"               # of the fixtures with a backup
WITH_VOTES = "ae7cf418"            # the first whose documents have today's format


def awaits(node, *others):
    """Wait until the node's log says that exactly these are missing."""
    def named():
        return set(node.log.rpartition("--cluster-absent-members")[2].strip('" \n').split())

    eventually(lambda: named() == {f"{other.host}:{other.port}" for other in others})


def document_of(node):
    return from_json((node.data / "cluster.json").read_bytes())


def test_folders_stay_unchanged_until_all_members_wait_at_once(tmp_path):
    expected = unpack(SMALLEST, "three-nodes", tmp_path)
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        first, second, third = cluster.nodes
        before = [files_in(node.data) for node in cluster.nodes]
        first.start(wait=False)
        second.start(wait=False)
        awaits(first, third)
        second.kill()
        awaits(first, second, third)
        third.start(wait=False)
        awaits(third, second)
        first.wait_until_up()
        said = forking.run("status", "--at", f"{first.host}:{first.port}")
        assert said.returncode and "waits until all members run the new release" in said.stderr, said
        assert [files_in(node.data) for node in cluster.nodes] == before

        second.start()
        eventually(lambda: all("ready to accept" in node.log for node in cluster.nodes))
        cluster.mend()
        assert_whole(third, expected["end"])


def test_two_groups_that_name_each_other_become_one_cluster_again(tmp_path):
    unpack(SMALLEST, "three-nodes", tmp_path)
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        cluster[2].start(*absent(cluster, 0, 1))
        cluster.kill(2)
        cluster[0].start(wait=False)
        cluster.start(1, *absent(cluster, 2))
        assert_takes_writes(cluster[0])
        cluster.mend()
        assert ask(cluster[2].link(), "GET", "counter") == "102"
        assert len({document_of(node).version for node in cluster.nodes}) == 1


def test_only_the_node_with_the_newest_document_knows_all_members(tmp_path):
    unpack(WITH_VOTES, "three-nodes", tmp_path)
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        older, port = document_of(cluster[2]), free_port()
        joined = older.members[0]._replace(node_id="f" * 40, port=port, bus_port=port + 10_000, server="new")
        newer = following_of(older, members=(*older.members, joined),
                             standings=(*older.standings, Standing(joined=older.epoch + 1)))
        (cluster[2].data / "cluster.json").write_bytes(newer.json)
        cluster[2].start(wait=False)
        eventually(lambda: "Waiting for" in cluster[2].log)
        for node in cluster.nodes[:2]:
            node.start(wait=False)
        eventually(lambda: cluster[2].log.endswith(f'--cluster-absent-members "127.0.0.1:{port}"\n'))
        eventually(lambda: all("has a newer topology" in node.log for node in cluster.nodes[:2]))
        assert all(document_version(node.data) < OLDEST for node in cluster.nodes)


def test_a_crash_while_raising_loses_no_accepted_change_of_the_topology(tmp_path):
    """Two voters have accepted a document, and the first node has crashed after writing its promise."""
    unpack(WITH_VOTES, "three-nodes", tmp_path)
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        older, ballot = document_of(cluster[0]), Ballot(1, 2, 1)
        accepted = following_of(older, members=(older.members[0]._replace(weight=1.5), *older.members[1:]))
        for node in cluster.nodes[:2]:
            disk = json.loads((node.data / "node.json").read_text())["disk"]
            vote = Answer(older.epoch, ballot, YES, disk, ballot, ballot, accepted)
            (node.data / "votes").write_bytes(encode_answer(vote))
        (cluster[0].data / "cluster-version").write_text(f"{OLDEST}\n")
        cluster[0].start(wait=False)
        awaits(cluster[0], *cluster.nodes[1:])
        cluster.mend()
        eventually(lambda: document_of(cluster[2]).members[0].weight == 1.5)
        assert document_of(cluster[2]).cluster_version == OLDEST


@needs_openssl
def test_members_meet_over_tls_at_new_addresses_and_only_with_the_secret(tmp_path):
    expected = unpack(SMALLEST, "three-nodes", tmp_path)
    documents = {path: path.read_bytes() for path in tmp_path.glob("node*/data/cluster.json")}
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        for path, text in documents.items():
            path.write_bytes(text.replace(b'"127.0.0.1"', b'"127.0.0.2"'))
        tls = ("--tls-cluster", "yes", *tls_options(make_certificates(tmp_path)))
        for node in cluster.nodes:
            node.options += tls
        cluster[2].start("--cluster-secret", "another secret, as long as it must be", wait=False)
        for node in cluster.nodes[:2]:
            node.start(wait=False)
        eventually(lambda: all("Waiting for" in node.log for node in cluster.nodes))
        eventually(lambda: cluster[0].log.rpartition("Waiting for")[2].count("127.0.0.2") == 2)
        assert all(document_version(node.data) < OLDEST for node in cluster.nodes)
        cluster[2].kill()
        cluster[2].start()
        eventually(lambda: all("ready to accept" in node.log for node in cluster.nodes))
        cluster.mend()
        assert_whole(cluster[0], expected["end"])


def test_a_local_cluster_starts_on_an_older_backup(tmp_path):
    expected = unpack(SMALLEST, "three-nodes", tmp_path)
    cluster = LocalCluster(tmp_path / "restored")
    replies = restore(tmp_path, expected, "backup", cluster.folder, "--port", cluster.port)
    with cluster:
        node = ReleaseNode(TODAY, tmp_path)
        node.port = cluster.port
        assert_whole(node, replies)
        node.hang_up()
