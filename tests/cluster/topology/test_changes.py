"""Changes of a topology, each from one document to the next."""

from dataclasses import replace

import pytest

from cluster.placement.assignment import AT_REST, FILLED, FILLING, Assignment, at_rest
from cluster.placement.document import checked, found, from_json
from cluster.placement.member import DEAD, GONE, IN, LEAVING, MEMBERS_MAX, Standing
from cluster.placement.moving import copied_from
from cluster.placement.steps import check_follows
from cluster.topology.changes import (
    Refused,
    aborted,
    forgotten,
    joined,
    left,
    removed,
    renewed,
    replaced,
    replicated,
    reweighed,
)
from tests.cluster.topology import member_of

PARTITIONS = 256


def founded(count, replication=3, **fields):
    return found([member_of(number, **fields) for number in range(count)], PARTITIONS, replication)


def following(document, change, *args, **options):
    """The next document, which every node must be able to go over to."""
    made = change(document, *args, **options)
    assert made.epoch == document.epoch + 1
    check_follows(made, document)
    assert from_json(made.json) == checked(made)
    return made


def settled(document):
    """Everything is where it shall be."""
    return replace(document, epoch=document.epoch + 3, assignments=tuple([
        where if where.new == target else at_rest(target, document.epoch + 1)
        for where, target in zip(document.assignments, document.target)]))


def moved(document):
    """How many replicas have to be copied."""
    return sum(len(set(target) - set(where.new))
               for where, target in zip(document.assignments, document.target))


def loads(document):
    """How many partitions each member shall hold."""
    return [sum(number in target for target in document.target) for number in range(len(document.members))]


def check_even(document):
    """Every member is within 5 % of its weight, or one partition."""
    weights = [member.weight if standing.state == IN else 0
               for member, standing in zip(document.members, document.standings)]
    held = loads(document)
    for weight, count in zip(weights, held):
        share = sum(held) * weight / sum(weights)
        assert abs(count - share) <= max(1, 0.05 * share), held


# -- who is a member ------------------------------------------------------------------------------

def test_who_joins_gets_its_share_and_nobody_else_anything():
    document = founded(3)
    for count in 4, 5, 6, 7:
        document = following(document, joined, member_of(count), 0, 0)
        check_even(document)
        assert moved(document) <= 1.1 * 3 * PARTITIONS / count
        assert document.placement == settled(document).placement or not document.is_at_rest or moved(document)
        document = settled(document)
    assert [number for number, _ in document.voters] == [0, 1, 2, 3, 4]


def test_two_that_seem_to_be_at_one_address_keep_those_of_the_document():
    """One is down, and the other was given its address since."""
    document, newcomer = founded(4), member_of(4)
    places = {number: member_of(number) for number in range(4)}
    places[0], places[3] = member_of(0, ip="10.0.0.1"), member_of(3, ip="10.0.7.7")
    made = following(document, joined, newcomer, 0, 0, places)
    assert [member.ip for member in made.members] == ["10.0.0.0", "10.0.0.1", "10.0.0.2", "10.0.7.7",
                                                      "10.0.0.4"]


def test_several_may_join_at_once():
    document = following(founded(3), joined, member_of(3), 0, 0)
    document = following(document, joined, member_of(4), 0, 0)
    check_even(document)
    assert moved(document) <= 1.1 * 3 * PARTITIONS * 2 / 5


def test_nothing_is_assigned_that_has_no_data():
    document = founded(3)
    assert following(document, joined, member_of(3), 0, 0).assignments == document.assignments


def test_who_is_a_member_changes_nothing_by_joining():
    assert joined(founded(3), member_of(1), 0, 0) is None


@pytest.mark.parametrize(("fields", "complaint"), [
    ({"node_id": member_of(1).node_id[:8] + "f" * 32}, "begins like that of"),
    ({"ip": "10.0.0.1"}, "is the address of member"),
    ({"weight": 0}, "weight"),
])
def test_who_does_not_fit_is_refused(fields, complaint):
    with pytest.raises(Refused, match=complaint):
        joined(founded(3), member_of(7, **fields), 0, 0)


def test_who_leaves_hands_over_what_it_has_and_is_forgotten_then():
    document = founded(5)
    leaving = following(document, left, 1)
    assert leaving.standings[1].state == LEAVING and loads(leaving)[1] == 0
    check_even(leaving)
    assert moved(leaving) <= 1.1 * loads(document)[1]
    assert forgotten(leaving, 1, 5) is None and left(leaving, 1) is None
    gone = following(settled(leaving), forgotten, 1, 5)
    assert gone.standings[1] == Standing(GONE, 1, 5) and gone.present == (0, 2, 3, 4)
    with pytest.raises(Refused, match="was a member and is none any more"):
        joined(gone, member_of(1), 0, 0)


def test_too_few_are_left_only_if_somebody_says_so():
    with pytest.raises(Refused, match="have room for 2: add a node first"):
        left(founded(3), 0)
    document = following(founded(3), left, 0, force=True)
    assert {len(target) for target in document.target} == {2}
    alone = settled(following(settled(document), left, 1, force=True))
    with pytest.raises(Refused, match="last member"):
        left(alone, 2, force=True)


def test_what_a_dead_one_had_is_copied_by_the_others():
    document = following(founded(5), removed, 2)
    assert document.standings[2].state == DEAD and loads(document)[2] == 0
    assert 2 not in [number for number, _ in document.voters]
    check_even(document)


def test_two_dead_copies_are_a_loss_that_somebody_has_to_accept():
    document = following(founded(6), removed, 0)
    with pytest.raises(Refused, match=r"half or more of the copies of \d+ partitions"):
        removed(document, 1)
    assert following(document, removed, 1, force=True).standings[1].state == DEAD


def test_a_new_one_takes_the_places_of_a_dead_one():
    document = founded(4)
    first = replace(document, members=(*document.members, member_of(4)),
                    standings=(*document.standings, Standing()))        # it has joined and got nothing yet
    swapped = following(first, replaced, 1, 4)
    assert loads(swapped)[1] == 0 and loads(swapped)[4] == loads(document)[1]
    assert moved(swapped) == loads(document)[1]


def test_a_new_one_that_has_got_its_share_takes_the_places_of_a_dead_one():
    document = settled(following(founded(4), joined, member_of(4), 0, 0))
    swapped = following(document, replaced, 1, 4)
    check_even(swapped)
    assert loads(swapped)[1] == 0 and moved(swapped) <= moved(following(document, removed, 1)) * 1.3
    with pytest.raises(Refused, match=r"half or more of the copies of \d+ partitions"):
        replaced(swapped, 0, 4)


# -- numbers --------------------------------------------------------------------------------------

def test_a_number_is_given_out_again_when_no_hint_for_it_is_left():
    members = [member_of(number) for number in range(MEMBERS_MAX)]
    document = found(members[:6], 4, 3)
    standings = [Standing()] * 6 + [Standing(GONE, 1, 1000 + number) for number in range(6, MEMBERS_MAX)]
    full = replace(document, members=tuple(members), standings=tuple(standings))
    newcomer = member_of(2000)
    with pytest.raises(Refused, match="within the hint-window"):
        joined(full, newcomer, 5000, 4500)
    made = joined(full, newcomer, 5000, 3000)
    assert made.members[6] == newcomer and made.standings[6] == Standing(IN, 2)
    check_follows(made, full)


@pytest.mark.parametrize(("gone_dcs", "numbers"), [("b", [4, 5]), ("bb", [3, 5]), ("bc", [3, 5])])
def test_no_join_hides_that_there_was_a_second_data_centre(gone_dcs, numbers):
    dcs = f"aaa{gone_dcs}".ljust(MEMBERS_MAX, "a")
    members = [member_of(number, dc=dc) for number, dc in enumerate(dcs)]
    standings = [Standing()] * 3 + [Standing(GONE, 1, number) for number in range(3, MEMBERS_MAX)]
    document = replace(found(members[:3], 4, 3), members=tuple(members), standings=tuple(standings))
    for number in numbers:
        newcomer = member_of(2000 + number, dc="a")
        document = joined(document, newcomer, 5000, 3000)
        assert document.has_had_several_dcs and document.members[number] == newcomer


def test_a_new_disk_has_its_vote_from_the_next_document_on():
    document = following(founded(3), renewed, 1, "ab" * 8)
    assert document.voters == ((0, ""), (1, "ab" * 8), (2, ""))
    assert renewed(document, 1, "ab" * 8) is None


# -- how much, and how often ----------------------------------------------------------------------

def test_a_heavier_member_gets_more():
    document = following(founded(6), reweighed, 0, 2.0)
    check_even(document)
    assert reweighed(document, 0, 2.0) is None
    with pytest.raises(Refused, match="above 0"):
        reweighed(document, 0, 0)


def test_a_weight_too_small_to_calculate_with_is_refused():
    assert reweighed(founded(4), 0, 1e-9).members[0].weight == 1e-9
    with pytest.raises(Refused, match="at least 0.000000001"):
        reweighed(founded(4), 0, 1e-320)


def test_more_copies_and_fewer():
    document = following(founded(5), replicated, 4)
    assert {len(target) for target in document.target} == {4}
    assert moved(document) <= 1.1 * PARTITIONS
    assert {len(target) for target in following(settled(document), replicated, 2).target} == {2}
    with pytest.raises(Refused, match="room for 5 copies of each key, not for 6"):
        replicated(document, 6)


def test_so_many_copies_in_each_data_centre():
    members = [member_of(number, "ab"[number % 2]) for number in range(7)]
    document = found(members, PARTITIONS, 3)
    made = following(document, replicated, {"a": 3, "b": 2})
    for target in made.target:
        assert sorted(members[number].dc for number in target) == ["a", "a", "a", "b", "b"]
    assert replicated(made, {"b": 2, "a": 3}) is None
    with pytest.raises(Refused, match="in data centre b there is room for 3 copies of each key, not for 4"):
        replicated(document, {"a": 3, "b": 4})
    with pytest.raises(Refused, match="nobody is in data centre c, which is to have copies: there are a, b"):
        replicated(document, {"a": 3, "c": 1})
    with pytest.raises(Refused, match="5 copies of each key are wanted, and the machines that are left have "
                                      "room for 4"):
        left(following(settled(made), left, 1), 3)


def test_what_has_begun_is_given_up_and_what_is_nearly_done_goes_on():
    document = following(founded(5), left, 4)
    old = document.assignments
    moving = document.unsettled[:2]
    rows = list(old)
    for partition, stage in zip(moving, (FILLING, FILLED)):
        rows[partition] = Assignment(3, stage, old[partition].old, document.target[partition])
    document = replace(document, epoch=3, assignments=tuple(rows))
    back = following(document, aborted)
    assert back.standings[4].state == IN and back.unsettled == ()
    assert [back.assignments[partition].stage for partition in moving] == [AT_REST, FILLED]
    assert back.assignments[moving[0]].new == old[moving[0]].new
    assert aborted(back) is None


def test_the_dead_are_made_good_for_all_the_same():
    document = following(founded(5), removed, 4)
    assert aborted(document) is None


def test_abort_does_not_leave_the_data_of_a_founder_with_one_copy():
    assert aborted(copied_from(founded(5), 2)) is None
