"""What a claim promises, one membership at a time. tests/property/test_placement.py draws many."""

import pytest

from cluster.placement.claim import claim
from cluster.placement.placement import Member
from cluster.placement.shares import replica_shares
from cluster.placement.spread import Spread

GOLDEN = "cbe eca bec ade aed cea ead ace eac eac bde deb dbe bed edb ceb"
GOLDEN_JOINED = "cbe eaf ebc ade aed cea eaf fca efc fac bfd deb dbe bed edf ceb"


def members(text):
    """"a b@h1 c:2 d/r1 x/dc2/r1" -> members called a, b (on host h1), c (of weight 2), ..."""
    found = []
    for word in text.split():
        word, _, weight = word.partition(":")
        word, _, place = word.partition("/")
        name, _, server = word.partition("@")
        dc, _, rack = place.rpartition("/")
        found.append(Member(name, server or f"host-{name}", dc, rack, float(weight or 1)))
    return found


def lists(placement):
    """The replicas by name, one word for each partition."""
    return " ".join("".join(placement.members[i].name for i in r) for r in placement.replicas)


def loads(placement):
    return {m.name: load for m, load in zip(placement.members, placement.loads())}


def firsts(placement):
    return {m.name: count for m, count in zip(placement.members, placement.firsts())}


def moved(old, new):
    """How many replicas stand where they did not stand before."""
    before, after = ([{p.members[i].name for i in r} for r in p.replicas] for p in (old, new))
    return sum(len(now - then) for then, now in zip(before, after))


def shares(text, replication, **flags):
    found = sorted(members(text))
    spread = Spread(found, replication, **flags)
    weights = [member.weight for member in found]
    return [round(x, 3) for x in replica_shares(spread, weights)[:len(found)]]


def test_golden():
    """A change of these lists moves the data of every cluster that is founded anew."""
    placement = claim(members("a b c d e:2"), 16, 3)
    assert lists(placement) == GOLDEN
    assert loads(placement) == {"a": 8, "b": 8, "c": 8, "d": 8, "e": 16}
    assert firsts(placement) == {"a": 3, "b": 3, "c": 3, "d": 2, "e": 5}
    assert lists(claim(members("a b c d e:2 f"), 16, 3, placement)) == GOLDEN_JOINED


def test_three_equal_nodes_share_first_places():
    placement = claim(members("a b c"), 256, 3)
    assert loads(placement) == {"a": 256, "b": 256, "c": 256}
    assert sorted(placement.firsts()) == [85, 85, 86]


def test_weights():
    placement = claim(members("a b c:2 d:4"), 256, 1)
    assert loads(placement) == {"a": 32, "b": 32, "c": 64, "d": 128}
    assert firsts(placement) == loads(placement)


def test_a_server_heavier_than_all_others_holds_one_replica_of_each_partition():
    assert shares("a b c d:100", 2) == [0.333, 0.333, 0.333, 1.0]
    placement = claim(members("a b c d:100"), 256, 2)
    assert loads(placement)["d"] == 256
    assert firsts(placement)["d"] in (248, 249)  # by weight: first places have no such bound


def test_processes_of_one_host_share_one_place():
    placement = claim(members("a@h b@h c d"), 64, 3)
    assert loads(placement) == {"a": 32, "b": 32, "c": 64, "d": 64}
    assert all(not (0 in replicas and 1 in replicas) for replicas in placement.replicas)


def test_first_places_are_where_most_copies_are():
    """A majority is nearest there. And each data centre has first ones of its own, which share the keys."""
    some = members("a/x/r1 b/x/r2 c/x/r3 d/x/r4 e/y/r1 f/y/r2 g/y/r3")
    placement = claim(some, 256, {"x": 3, "y": 2})
    assert firsts(placement) == {"a": 64, "b": 64, "c": 64, "d": 64, "e": 0, "f": 0, "g": 0}
    first_of_y = [next(i for i in replicas if some[i].dc == "y") for replicas in placement.replicas]
    assert all(70 <= first_of_y.count(i) <= 100 for i in (4, 5, 6)), first_of_y
    even = claim(some, 256, {"x": 2, "y": 2}, placement)
    assert all(36 <= count <= 38 for count in even.firsts())
    assert firsts(claim(some, 256, {"x": 3, "y": 2}, even)) == firsts(placement)


def test_a_number_is_spread_over_data_centres_evenly():
    some = members("a/x/r b/x/r c/x/r d/y/r e/y/r")
    placement = claim(some, 64, 3)
    for replicas in placement.replicas:
        assert sum(some[i].dc == "x" for i in replicas) in (1, 2)
    assert max(placement.loads()) <= 39
    for replicas in claim(some, 64, 4).replicas:
        assert sum(some[i].dc == "x" for i in replicas) == 2


def test_nothing_moves_when_nothing_changes():
    some = members("a b:2 c d/r2 e/r2 f/dc2/r:3")
    placement = claim(some, 256, 3)
    assert claim(some, 256, 3, placement) == placement


def test_a_newcomer_gets_its_share_and_nobody_else_anything():
    old = claim(members("a b c d"), 256, 3)
    new = claim(members("a b c d e"), 256, 3, old)
    assert loads(new)["e"] in (153, 154)
    assert moved(old, new) == loads(new)["e"]
    assert sorted(new.loads())[0] >= 152 and sorted(new.loads())[-1] <= 155


def test_the_replicas_of_a_leaver_go_and_others_stay():
    old = claim(members("a b c d e"), 256, 3)
    new = claim(members("a b d e"), 256, 3, old)
    assert moved(old, new) == loads(old)["c"]
    assert new.loads() == [192] * 4


def test_more_and_fewer_replicas():
    some = members("a b c d")
    two = claim(some, 256, 2)
    three = claim(some, 256, 3, two)
    assert moved(two, three) == 256
    assert moved(three, claim(some, 256, 2, three)) == 0


@pytest.mark.parametrize(("text", "arguments", "error"), [
    ("", (256, 3), "needs a member"),
    ("a a", (256, 3), "two members are called a"),
    ("a:0", (256, 3), "weight of a is 0.0"),
    ("a:inf", (256, 3), "weight of a is inf"),
    ("a:nan", (256, 3), "weight of a is nan"),
    ("a", (100, 3), "power of two"),
    ("a", (256, 0), "replication must be at least 1"),
    ("a", (256, {}), "replication must be at least 1"),
    ("a", (256, {"x": 2, "y": -1}), "replication must be at least 1"),
    ("a@h/r1 b@h/r2", (256, 3), "server h is said to be in two racks: /r1 and /r2"),
])
def test_what_makes_no_sense_is_refused(text, arguments, error):
    with pytest.raises(ValueError, match=error):
        claim(members(text), *arguments)


def test_the_number_of_partitions_is_for_good():
    with pytest.raises(ValueError, match="stays 256, it cannot become 128"):
        claim(members("a"), 128, 3, claim(members("a"), 256, 3))
