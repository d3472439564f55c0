"""Nodes with one address, and no node-server."""

import shutil

import pytest

from cluster.placement.cluster_version import OLDEST
from tests.e2e.cluster import Cluster
from tests.e2e.server import eventually
from tests.e2e.test_advice import QUICK, at, paste, run, says, topology
from tests.e2e.test_processes import new_pair

KEYS = {f"k{number}": b"%d" % number for number in range(100)}


def has_all_keys(node):
    return node.client().mget(KEYS) == list(KEYS.values())


def is_at_rest(node, copies, members):
    shown = topology(node)
    has_moves = shown["moving"] or shown["waiting"]
    return not has_moves and (shown["copies"], len(shown["members"])) == (copies, members)


@pytest.mark.slow
def test_a_lost_disk_loses_no_key(tmp_path):
    with Cluster(tmp_path, *QUICK, "--node-server", "") as cluster:
        cluster[0].client().mset(KEYS)
        says("healthy", "status", "--at", at(cluster[0]))
        says("copies of each key: 3, all on one machine", "cluster", "status", "--at", at(cluster[0]))
        says("recommended: all nodes are on one machine (127.0.0.1)", "doctor", "--at", at(cluster[0]))
        cluster.kill(0)
        shutil.rmtree(cluster[0].data)
        assert has_all_keys(cluster[1])


@pytest.mark.long
def test_the_upgrade_makes_the_copies_and_a_second_machine_comes_and_goes(tmp_path):
    with Cluster(tmp_path, *QUICK, "--node-server", "", "--cluster-version", str(OLDEST)) as cluster:
        first = cluster[0]
        first.client().mset(KEYS)
        says("counts once before cluster version 6", "status", "--at", at(first))
        paste(says("cluster upgrade", "status", "--at", at(first)))
        eventually(lambda: is_at_rest(first, 3, 3))
        other = cluster.newcomer("other")
        other.options += ("--node-server", "other")
        with other:
            eventually(lambda: is_at_rest(first, 2, 4))
            says("keys have 2 of 3 copies", "status", "--at", at(first))
            assert has_all_keys(other)
            code, said = run("cluster", "leave", at(other), "--at", at(first))
            assert code == 1 and "would be on one machine" in said
            paste(said)
            eventually(lambda: is_at_rest(first, 3, 3))
        cluster.kill(0)
        assert has_all_keys(cluster[1])


@pytest.mark.long
def test_the_processes_of_a_server_keep_one_copy_after_the_upgrade(tmp_path):
    with new_pair(tmp_path, "--cluster-version", str(OLDEST)) as pair:
        paste(says("finish the upgrade", "status", "--at", at(pair)))
        says("cluster version 6", "status", "--at", at(pair))
        assert is_at_rest(pair, 1, 2) and "partitions have to move" not in pair.log
        says("healthy", "status", "--at", at(pair))
        says("these nodes are the processes of one server", "doctor", "--at", at(pair))
