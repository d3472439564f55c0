"""What `resp-kv doctor` says about a replication factor that names no data centres."""

from collections import Counter

from resp_kv.cli.running.advice import NO_NODE
from resp_kv.cli.running.placement import of_data_centres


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
