"""What `resp-kv doctor` says about a replication factor that names no data centres."""

from collections import Counter

from resp_kv.cli.running.advice import NO_NODE, Adviser
from resp_kv.cli.running.placement import for_partitions, of_data_centres
from resp_kv.cli.running.status import Sight


def verdict(partitions, nodes, is_local=False):
    return of_data_centres(list(map(Counter, partitions.split())), Counter(nodes), is_local, NO_NODE)


def test_two_data_centres_share_three_copies():
    [finding], recommendations = verdict("aab aab aab abb", "aaaabb")
    assert "without a, 75 % of the partitions have no majority; without b, 25 %" in finding
    assert finding.endswith("resp-kv cluster replication a:3,b:2") and not recommendations


def test_three_data_centres_with_a_copy_each_are_sound():
    assert verdict("abc abc", "aabbcc") == verdict("abc abc", "abc", is_local=True) == ([], [])


def test_a_data_centre_without_a_copy_is_a_finding_only_at_local_levels():
    findings, [recommendation] = verdict("abc abd acd bcd", "abcd")
    assert not findings and "d has no copy of 25 % of the partitions, so LOCAL_QUORUM fails" in recommendation
    assert verdict("abc abd acd bcd", "abcd", is_local=True) == ([recommendation], [])


def partition_advice(dcs, partitions, replication=3, **info):
    topology = {"partitions": partitions, "replication": replication,
                "members": [{"dc": dc, "standing": "in"} for dc in dcs]}
    return " ".join(for_partitions(Sight({}, {"n:1": info}, adviser=Adviser("n:1", "", topology))))


def test_too_few_partitions_get_a_number_that_is_enough():
    advice = partition_advice("a" * 100, 256)
    assert "too few to balance 100 nodes" in advice and "cluster-partitions 2048" in advice
    assert not partition_advice("a" * 100, 2048)


def test_partitions_are_judged_by_the_nodes_that_divide_the_data():
    assert not partition_advice("aaa", 1)
    assert not partition_advice("a" * 100, 256, cluster_standalone="1")
    assert not partition_advice("ab" * 30, 256, {"a": 3, "b": 3})
    assert "40 nodes" in partition_advice("a" * 40 + "bbb", 256, {"a": 3, "b": 3})
