"""Members that come back in another place, and the copies that really exist."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from cluster.commits.seen_window import SeenWindow
from cluster.placement.assignment import at_rest
from cluster.placement.cluster_version import OLDEST
from cluster.placement.document import found
from cluster.placement.member import GONE, Standing
from cluster.settling.settled import EXTRA_MS
from cluster.topology.changes import removed
from cluster.topology.redundancy import redundancy_of
from cluster.topology.relocation import misplacement, relocated
from tests.cluster.topology import member_of
from tests.cluster.topology.test_changes import following, settled
from tests.cluster.topology.voting import Voting


def founded(servers, replication=3, **options):
    members = [member_of(number, server=server) for number, server in enumerate(servers)]
    return found(members, 16, replication, **options)


def moved(document, number, **fields):
    return following(document, relocated, number, {number: document.members[number]._replace(**fields)})


@pytest.mark.parametrize(("servers", "replication", "copies", "shared"), [
    ("abc", 3, 3, ()), ("aaa", 3, 3, ()), ("aab", 3, 2, ("a",)), ("ab", 3, 2, ()), ("aabc", 3, 3, ()),
    ("aaa", 1, 1, ())])
def test_nodes_of_one_machine_hold_one_copy_unless_it_is_the_only_one(servers, replication, copies, shared):
    redundancy = redundancy_of(founded(servers, replication))
    assert redundancy[:4] == (copies, copies, replication, shared)
    assert bool(redundancy.shortage) == (copies < replication)


def test_the_copies_of_a_removed_member_do_not_count():
    assert redundancy_of(removed(founded("abcd"), 0))[:2] == (2, 3)


def test_nodes_that_get_machines_of_their_own_make_the_missing_copies():
    document = moved(moved(founded("aaa", cluster_version=OLDEST), 1, server="b"), 2, server="c")
    assert redundancy_of(document)[:2] == (1, 3) and redundancy_of(settled(document)).copies == 3


def test_copies_are_separated_again_after_a_move_to_a_shared_machine():
    document = moved(founded("abcd"), 3, server="a")
    assert redundancy_of(document)[:2] == (2, 3)


def test_no_replica_is_dropped_for_nothing_where_machines_are_missing():
    before = founded("abc")
    document = moved(before, 2, server="a")
    assert document.target == before.target and redundancy_of(document)[:4] == (2, 2, 3, ("a",))
    assert redundancy_of(moved(moved(founded("abcd"), 1, server="a"), 2, server="a")).planned == 2


@pytest.mark.parametrize("fields", [{"port": 7001}, {"ip": "10.9.9.9"}, {"server": "z"}])
def test_a_new_name_moves_nothing(fields):
    before = founded("abcd")
    document = moved(before, 0, **fields)
    assert document.target == before.target and document.members[0] == before.members[0]._replace(**fields)
    assert relocated(document, 0, {0: document.members[0]}) is None


def test_the_address_of_a_member_that_is_down_is_not_taken_but_the_machine_is():
    member = moved(founded("abcd"), 0, ip="10.0.0.1", server="z").members[0]
    assert (member.ip, member.server) == ("10.0.0.0", "z")


def test_a_machine_changes_its_rack_when_all_its_nodes_say_so():
    document = founded("aabc")
    places = {number: document.members[number]._replace(rack="new") for number in (0, 1)}
    assert relocated(document, 0, {0: places[0]}) is None
    assert "same node-rack" in misplacement(document.members[0], places[0])
    assert [member.rack for member in following(document, relocated, 0, places).members[:2]] == ["new"] * 2


def test_only_a_lone_member_changes_its_data_centre():
    assert moved(founded("a"), 0, dc="b").members[0].dc == "b"
    document = founded("abc")
    assert relocated(document, 0, {0: document.members[0]._replace(dc="b")}) is None


def test_a_lone_member_that_renames_the_second_centre_relies_on_no_long_window():
    document = found([member_of(0, dc="a"), member_of(1, dc="b")], 1, 2)
    env = SimpleNamespace(steady_ms=lambda: 0)
    window = SeenWindow(env)
    window.use_document(document)
    env.steady_ms = lambda: EXTRA_MS
    alone = replace(document, standings=(Standing(), Standing(GONE)), voters=((0, ""),),
                    assignments=(at_rest((0,)),), target=((0,),))
    window.use_document(alone)
    assert window.trusted_extra_ms(0) == window.logged_extra_ms == EXTRA_MS
    window.use_document(moved(alone, 0, dc="b"))
    assert window.trusted_extra_ms(0) == window.logged_extra_ms == 0


def test_members_that_swap_addresses_and_machines_reach_the_topology():
    world = Voting(4)
    first, second = world.members[:2]
    for number in 0, 1:
        world.kill(world.voting[number])
    world.members[:2] = first._replace(ip=second.ip, port=1), second._replace(ip=first.ip, server="other")
    for number in 0, 1:
        world.start(number)
    world.run(6000)
    assert list(world.newest.members) == world.members and world.newest.epoch <= 4
