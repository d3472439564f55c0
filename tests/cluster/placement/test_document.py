import json
from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from cluster.placement.databases import numbers_of, whole_in
from cluster.placement.document import (
    DocumentError,
    Member,
    cluster_id_of,
    found,
    from_json,
    from_wire,
)
from cluster.placement.steps import check_follows
from cluster.topology.changes import joined, left
from tests.cluster.gossip_rig import member_of, place_in_turn
from tests.cluster.topology import member_of as node_of

MEMBERS = [member_of(number) for number in range(5)]


def changed(**fields):
    stored = json.loads(found(MEMBERS, 8, 3, place_in_turn).json)
    return json.dumps({**stored, **fields}).encode()


def with_member(**fields):
    members = json.loads(found(MEMBERS, 8, 3, place_in_turn).json)["members"]
    members[0].update(fields)
    return changed(members=members)


def test_every_founder_computes_the_same_bytes():
    shuffled = MEMBERS[:]
    Random(1).shuffle(shuffled)
    one, other = found(MEMBERS, 8, 3, place_in_turn), found(shuffled, 8, 3, place_in_turn)
    assert one == other
    assert one.json == other.json
    assert one.digest == other.digest


def test_a_weight_may_be_written_as_an_integer():
    whole = [member._replace(weight=1) for member in MEMBERS]
    assert found(whole, 8, 3, place_in_turn).json == found(MEMBERS, 8, 3, place_in_turn).json


def test_members_are_sorted_and_name_the_cluster():
    document = found(MEMBERS[::-1], 8, 3, place_in_turn)
    assert [member.node_id for member in document.members] == sorted(member.node_id for member in MEMBERS)
    assert document.epoch == 1
    assert document.cluster_id == cluster_id_of(MEMBERS) != cluster_id_of(MEMBERS[:4])
    assert len(document.cluster_id) == 40
    assert document.placement[6] == (1, 2, 3)
    assert document.indices[document.members[3].node_id] == 3


def test_a_member_is_found_by_ip_or_host_name():
    member = member_of(0, hostname="one.example")
    assert member.is_at(("one.example", 17000)) and member.is_at(("10.0.0.0", 17000))
    assert not member.is_at(("10.0.0.1", 17000))
    assert not member.is_at(("10.0.0.0", 17001))
    assert not member_of(1).is_at(("", 17000))


@pytest.mark.parametrize("replication", [3, {"dc1": 3}])
def test_round_trip(replication):
    document = found(MEMBERS, 8, replication, place_in_turn, distinct_servers=False)
    again = from_json(document.json)
    assert again == document
    assert again.json == document.json
    assert from_wire(document.json).version == document.version
    assert isinstance(again.members[0], Member)


def test_a_partition_that_moves_is_read_where_all_its_data_is():
    rows, target = [[1, 0, [0, 1, 2]], [1, 1, [0, 1, 2], [3, 1, 2]], [1, 2, [0, 1, 2], [3, 1, 2]]], {"0": [4]}
    document = from_json(changed(partitions=4, assignments=[*rows, rows[0]], target=target))
    assert document.placement == ((0, 1, 2), (0, 1, 2), (3, 1, 2), (0, 1, 2))
    assert document.target == ((4,), (3, 1, 2), (3, 1, 2), (0, 1, 2))
    assert document.unsettled == (0,) and not document.is_at_rest
    assert document.fallbacks(1) == (4,)
    assert from_json(document.json) == document


def test_who_is_gone_leaves_a_number_and_no_more():
    gone = with_member(state="gone", gone_ms=5)
    members = json.loads(gone)["members"]
    rows = [[1, 0, [1, 2, 3]]] * 8
    document = from_json(changed(members=members, assignments=rows, voters=[[1, ""]]))
    assert document.present == (1, 2, 3, 4)
    assert list(document.indices) == [member.node_id for member in document.members[1:]]
    assert document.fallbacks(0) == (4,)


def test_who_stands_in_is_the_same_under_every_placement():
    """They keep what was written while replicas were down, and only they are asked for it."""
    members = [member_of(number) for number in range(8)]
    document = found(members, 64, 3, place_in_turn)
    heavier = found([members[0], *[member._replace(weight=3.5, rack="r2") for member in members[1:]]], 64, 3)
    firsts = Counter()
    for partition in range(64):
        one, other = document.fallbacks(partition), heavier.fallbacks(partition)
        assert sorted(one + document.placement[partition]) == list(range(8))
        assert [member for member in one if member in other] == [member for member in other if member in one]
        firsts[one[0]] += 1
    assert len(firsts) == 8 and max(firsts.values()) < 20                    # the load is shared


def test_who_joins_stands_in_last_until_the_partition_moves():
    """Else readers would ask it for what others were given to keep."""
    few = found([node_of(number) for number in range(7)], 64, 3, place_in_turn)
    more = joined(few, node_of(7), 0, 0)
    firsts = 0
    for partition in range(64):
        assert more.fallbacks(partition) == (*few.fallbacks(partition), 7)
        moved = replace(more, assignments=tuple([where._replace(since=2) for where in more.assignments]))
        then = moved.fallbacks(partition)
        assert [member for member in then if member != 7] == list(few.fallbacks(partition))
        firsts += then[0] == 7
    assert firsts > 5


def test_who_leaves_stands_in_until_it_has_left():
    document = found([node_of(number) for number in range(7)], 64, 3, place_in_turn)
    leaving = left(document, 6)
    assert [leaving.fallbacks(partition) for partition in range(64)] == [
        document.fallbacks(partition) for partition in range(64)]


def test_an_unknown_format_says_what_to_do():
    with pytest.raises(DocumentError, match="format 5, this version of resp-kv reads formats 2 to 4"):
        from_json(changed(format=5))
    with pytest.raises(DocumentError, match="earlier release: start its node once"):
        from_json(changed(format=1))


def test_databases_are_told_of_where_some_are_whole():
    """Documents of clusters without any are read by earlier versions, too, and those of these are as
    before."""
    spread = found(MEMBERS, 8, 3, place_in_turn, cluster_version=1)
    assert json.loads(spread.json)["format"] == 2 and b"databases" not in spread.json
    whole = found(MEMBERS, 8, 3, place_in_turn, databases=numbers_of([1, 2], 8), cluster_version=1)
    assert json.loads(whole.json)["format"] == 3 and from_json(whole.json) == whole
    assert whole_in(from_json(whole.json).databases) == (1, 2)
    with pytest.raises(DocumentError, match="of another cluster"):
        check_follows(replace(whole, epoch=2), spread)


@pytest.mark.parametrize(("text", "complaint"), [
    (b"{", "is not JSON"),
    (b"\xff", "is not JSON"),
    (b"[" * 100_000, "is not JSON"),
    (b"[]", "no format"),
    (b'{"format":2}', "members"),
    (changed(format=3, databases=[0] * 16), "databases"),
    (changed(format=3, databases=7), "databases|iterable"),
    (changed(epoch=0), "epoch"),
    (changed(epoch=True), "epoch"),
    (changed(cluster_id="x" * 40), "cluster_id"),
    (changed(partitions=0), "partitions"),
    (changed(partitions=16385), "partitions"),
    (changed(replication=0), "replication"),
    (changed(replication={}), "replication"),
    (changed(replication={"a": "b"}), "replication"),
    (changed(distinct_servers=1), "distinct_servers"),
    (changed(members=[]), "1 to 1000 members"),
    (changed(members=5), "damaged"),
    (changed(members=[{"nonsense": 1}]), "damaged"),
    (changed(assignments=[[1, 0, [0]]]), "1 placements of 8"),
    (changed(assignments=5), "damaged"),
    (changed(assignments=[[1, 0, [0], [1], [2]]] * 8), "damaged"),
    (changed(assignments=[[1, 0, [9]]] * 8), "placement of partition 0"),
    (changed(assignments=[[1, 0, [1, 1]]] * 8), "placement of partition 0"),
    (changed(assignments=[[1, 1, [0] * 40_000, [1] * 40_000]] * 8), "placement of partition 0"),
    (changed(assignments=[[1, 0, []]] * 8), "placement of partition 0"),
    (changed(assignments=[[2, 0, [1]]] * 8), "placement of partition 0"),
    (changed(assignments=[[1, 3, [1], [2]]] * 8), "placement of partition 0"),
    (changed(assignments=[[1, 0, [1], [2]]] * 8), "placement of partition 0"),
    (changed(target={"3": [7]}), "placement of partition 3"),
    (changed(target={"x": [1]}), "damaged"),
    (changed(voters=[[0, ""], [1, ""]]), "voters"),
    (changed(voters=[[5, ""]]), "voters"),
    (changed(voters=[[0, "here"]]), "disk of a voter"),
    (with_member(node_id=MEMBERS[1].node_id), "a member twice"),
    (with_member(state="asleep"), "how a member stands"),
    (with_member(joined=2), "how a member stands"),
    (with_member(state="gone"), "voters"),
    (with_member(disk="0"), "disk"),
    (with_member(node_id="F" * 40), "40 hexadecimal digits"),
    (with_member(ip=""), "no address"),
    (with_member(ip="10.0.0.1"), "the same address 10.0.0.1:17000"),
    (with_member(port=0), "port"),
    (with_member(bus_port=65536), "bus_port"),
    (with_member(weight=0), "weight"),
    (with_member(weight=float("nan")), "weight"),
    (with_member(rack="r" * 256), "rack"),
    (with_member(dc="a\nb"), "dc"),
    (b" " * ((1 << 22) + 1), "the limit is 4194304"),
])
def test_what_is_no_document(text, complaint):
    with pytest.raises(DocumentError, match=complaint):
        from_json(text)


def test_founders_that_make_no_cluster():
    with pytest.raises(DocumentError, match="a member twice"):
        found([MEMBERS[0], MEMBERS[0]], 8, 3, place_in_turn)
    with pytest.raises(DocumentError, match="same address"):
        found([MEMBERS[0], member_of(9, ip=MEMBERS[0].ip)], 8, 3, place_in_turn)


def test_data_centres_that_are_named_must_have_room():
    with pytest.raises(DocumentError, match="founders cannot make a cluster: nobody is in data centre b, "):
        found(MEMBERS, 8, {MEMBERS[0].dc: 2, "b": 1}, place_in_turn)
    with pytest.raises(DocumentError, match="there is room for 5 copies of each key, not for 6"):
        found(MEMBERS, 8, {MEMBERS[0].dc: 6}, place_in_turn)


def test_the_claim_places_the_members_of_a_document():
    document = found(MEMBERS, 64, 3)
    assert from_json(document.json) == document
    assert document.target == document.placement and document.unsettled == ()
    assert all(len(replicas) == 3 for replicas in document.placement)
    assert len(document.fallbacks(5)) == 2


def test_a_node_that_names_no_server_is_alone_at_its_address():
    assert member_of(3, server="").holder.server == "10.0.0.3"


def test_what_cannot_be_placed_is_an_error_of_the_founders():
    with pytest.raises(DocumentError, match="the founders cannot make a cluster: replication"):
        found(MEMBERS, 64, 0)
