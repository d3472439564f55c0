"""Today's nodes beside a running cluster below OLDEST, which the release before plays on older folders."""

import pytest
import redis

from cluster.placement.cluster_version import OLDEST
from resp_kv.shell.cluster.handshake import TWO_WAYS
from tests.e2e import forking
from tests.e2e.cluster import accepted
from tests.e2e.process_group import Group
from tests.e2e.released.release import RELEASES, files_in
from tests.e2e.released.test_released_data import (
    OPTIONS,
    absent,
    assert_whole,
    unpack,
    use_ports,
    wait_for_unfinished,
)
from tests.e2e.released.users import SHARING, write_acl_files
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE, COMMITS, InstalledCluster, checkout_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]


@pytest.fixture
def older(tmp_path):
    """Return the stopped cluster, and the replies that it must give."""
    expected = unpack(RELEASES[-2], "three-nodes", tmp_path)
    with InstalledCluster(tmp_path, *OPTIONS, *SHARING, start=False) as cluster:
        use_ports(cluster)
        yield cluster, expected


def empty_node(cluster):
    node = cluster.newcomer("empty")
    write_acl_files([node])
    node.program.unlink()
    node.program.symlink_to(ROOT)
    return node


def assert_refuses(node, *options):
    before = files_in(node.data)
    node.log_file.write_text("")
    node.start(*options, wait=False)
    assert node.process.wait(120) == 1 and TWO_WAYS in node.log, node.log
    assert files_in(node.data) == before


def test_a_new_node_refuses_and_the_release_before_goes_on_to_its_version(older):
    cluster, expected = older
    cluster[0].start(wait=False)
    cluster.start(1)
    wait_for_unfinished(cluster[0], expected)
    cluster.install(1, ROOT)
    with pytest.raises(redis.ResponseError, match="keeps running.*Either run"):
        cluster[1].client().execute_command("KV.RESTART")

    cluster.install(2, ROOT)
    assert_refuses(cluster[2])
    assert_refuses(cluster[2], *absent(cluster, 0, 1))
    (cluster[2].data / "cluster-version").write_text(f"{OLDEST}\n")
    assert_refuses(cluster[2])
    (cluster[2].data / "cluster-version").unlink()
    assert_refuses(empty_node(cluster))

    cluster.install(2, checkout_of(BEFORE))
    cluster.start(2)
    missed = (cluster[2].data / "cluster.json").read_bytes()
    eventually(lambda: forking.run("cluster", "upgrade", "--at", cluster[0].address).returncode == 0)
    cluster.kill(2)
    (cluster[2].data / "cluster.json").write_bytes(missed)     # as if it had died right after its promise
    cluster.install(2, ROOT)
    cluster.start(2)
    assert_whole(cluster[2], expected["end"])
    assert len(cluster[0].client().execute_command("KV.NODES")) == 3


def test_a_new_node_refuses_while_raising_the_version_is_interrupted(older):
    cluster, _ = older
    for node in cluster.nodes:
        (node.data / "cluster-version").write_text(f"{OLDEST}\n")
    cluster[0].start()
    cluster.install(1, ROOT)
    assert_refuses(cluster[1])

    (cluster[2].data / "cluster-version").unlink()
    cluster[2].start()
    assert_refuses(empty_node(cluster))


def test_an_empty_node_stops_when_the_older_cluster_starts_after_it(older):
    cluster, _ = older
    with empty_node(cluster) as newcomer:
        cluster[0].start()
        assert newcomer.process.wait(120) == 1 and TWO_WAYS in newcomer.log, newcomer.log
        newcomer.program.unlink()
        newcomer.program.symlink_to(checkout_of(BEFORE))
        newcomer.start()


def test_an_absent_member_is_kept_out_until_it_has_the_new_release(older):
    cluster, expected = older
    for number in range(2):
        cluster.install(number, ROOT)
    cluster[0].start(wait=False)
    cluster.start(1, *absent(cluster, 2))
    wait_for_unfinished(cluster[0], expected)

    cluster[2].start()
    eventually(lambda: "Install the new release there" in cluster[2].log)
    assert cluster[0].client().set("written meanwhile", 1)
    with pytest.raises(redis.ResponseError):
        cluster[2].client().get("written meanwhile")
    assert cluster[0].client().delete("written meanwhile")

    cluster.kill(2)
    cluster.install(2, ROOT)
    cluster.start(2)
    assert_whole(cluster[2], expected["end"])


def test_members_that_wait_with_two_releases_do_not_count_each_other(tmp_path):
    """Both releases have to raise these folders, each to its own oldest version."""
    expected = unpack(COMMITS["0.3.0"], "three-nodes", tmp_path)
    with InstalledCluster(tmp_path, *OPTIONS, start=False) as cluster:
        use_ports(cluster)
        before = files_in(cluster[0].data)
        cluster.install(0, ROOT)
        cluster[1].start(wait=False)
        cluster[0].start(*absent(cluster, 2), wait=False)
        eventually(lambda: f"{cluster[1].address} (the two nodes would raise" in cluster[0].log)
        assert files_in(cluster[0].data) == before

        cluster.kill(1)
        for number in 1, 2:
            cluster.install(number, ROOT)
        cluster.mend()
        wait_for_unfinished(cluster[0], expected)
        assert_whole(cluster[1], expected["end"])


def test_the_processes_of_a_server_are_raised_together(tmp_path):
    with Group(tmp_path, f"cluster-version {OLDEST - 1}", "cluster-partitions 8",
               release=checkout_of(BEFORE)) as group:
        eventually(lambda: accepted(lambda: group.own(1).set("kept", 1)))
        group.install(ROOT)
        group.file.write_text(group.file.read_text().replace(f"cluster-version {OLDEST - 1}", ""))
        group.restart()
        assert [client.info("cluster")["cluster_version"] for client in group.each()] == [OLDEST] * 2
        assert eventually(lambda: accepted(lambda: group.own(2).get("kept"))) == "1"
        eventually(lambda: accepted(lambda: group.own(1).execute_command("KV.TOPOLOGY", "UPGRADE")))
        assert group.sharing() == ["yes"] * 2
