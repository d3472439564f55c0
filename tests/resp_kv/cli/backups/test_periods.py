"""Which changes of the topology document between two backups keep the time between them restorable."""

from dataclasses import replace

import pytest

from cluster.placement.assignment import FILLING, at_rest
from cluster.placement.document import Member, found
from resp_kv.cli.backups.periods import period_between, with_documents
from resp_kv.cli.backups.target import Target
from tests.resp_kv.cli.backups.manifests import store

FIRST = found([Member(f"{number}" * 40, "127.0.0.1", 7000 + number, 17000 + number) for number in range(4)],
              1, 3, distinct_servers=False, cluster_version=2)
[WHERE] = FIRST.assignments
[OUTSIDER] = set(range(4)) - set(WHERE.old)
ELSEWHERE = (*WHERE.old[:2], OUTSIDER)


def with_member(**fields):
    return replace(FIRST, epoch=9, members=(FIRST.members[0]._replace(**fields), *FIRST.members[1:]))


def with_assignment(where):
    return replace(FIRST, epoch=9, assignments=(where,))


def hindrance_of(tmp_path, later, holdings):
    target = Target(f"memory://{tmp_path}")
    for moment_ms, document, held in zip((10, 20), (FIRST.json, later), holdings, strict=True):
        store(target, moment_ms, {"files": {"cluster.json": document, "kv-holdings": held}})
    return period_between(target, target.listed("files"), *with_documents(target)).hindrance


@pytest.mark.parametrize("later", [
    replace(FIRST, epoch=2, cluster_version=3), replace(FIRST, epoch=2, voters=((0, ""),)),
    replace(FIRST, epoch=2, target=(ELSEWHERE,)), with_member(ip="127.0.0.2"),
    with_member(port=1, bus_port=2), with_member(hostname="kv-0"), with_member(cluster_client_port=3),
    with_member(rack="other"), with_member(weight=2.0), with_member(disk="d" * 16)])
def test_equal_assignments_are_enough_as_in_backups_of_earlier_releases(tmp_path, later):
    assert hindrance_of(tmp_path, later.json, (None, None)) == ""


@pytest.mark.parametrize("where", [
    pytest.param(at_rest(WHERE.old[::-1], 9), id="another order"),
    pytest.param(at_rest(WHERE.old, 9), id="a move was given up"),
    pytest.param(WHERE._replace(since=9, stage=FILLING, new=ELSEWHERE), id="a move has begun")])
@pytest.mark.parametrize(("holdings", "is_refused"), [
    ((b"1 a", b"1 a"), False), ((b"1 a", b"8 a"), True), ((None, None), True), ((None, b"1 a"), True)])
def test_the_same_replicas_must_have_held_it_all_along(tmp_path, where, holdings, is_refused):
    assert bool(hindrance_of(tmp_path, with_assignment(where).json, holdings)) == is_refused


@pytest.mark.parametrize("later", [with_assignment(at_rest(ELSEWHERE, 9)).json, b"damaged"],
                         ids=["moved", "damaged"])
def test_other_replicas_are_refused(tmp_path, later):
    assert "partitions changed" in hindrance_of(tmp_path, later, (b"1 a", b"1 a"))
