"""Raising the cluster version, in a world whose newest release knows one more than this one."""

from dataclasses import replace

import pytest

from cluster.members.gossip_format import BadGossip
from cluster.placement import document as documents
from cluster.placement.cluster_version import NEWEST
from cluster.placement.document import DocumentError, from_json
from cluster.placement.steps import check_follows
from cluster.timing import timers
from cluster.topology import upgrade
from cluster.topology.changes import Refused, removed, upgraded
from tests.cluster.topology.voting import Voting

NEXT = NEWEST + 1


@pytest.fixture(autouse=True)
def next_release(monkeypatch):
    for module in (documents, upgrade):
        monkeypatch.setattr(module, "NEWEST", NEXT)


def raising(world, number):
    ended = []
    world.voting[number].upgrade.raise_version(ended.append)
    return ended


def promises(world):
    return [int(disk.files.get(upgrade.FILE, 0)) for disk in world.disks]


def test_it_is_raised_once_also_for_two_operators():
    world = Voting(5)
    ended = [raising(world, 1), raising(world, 1), raising(world, 3)]
    world.run(3000)
    assert ended == [[""]] * 3 and promises(world) == [NEXT] * 5
    assert [(node.document.epoch, node.document.cluster_version) for node in world.voting] == [(2, NEXT)] * 5
    again = raising(world, 0)
    world.run(1000)
    assert again == [""] and world.newest.epoch == 2


@pytest.mark.parametrize("asked", [0, 2])
def test_an_older_member_is_named_and_nobody_promises(asked):
    world = Voting(3)
    world.voting[2].upgrade.newest = NEWEST
    ended = raising(world, asked)
    world.run(1000)
    assert "needs a newer release on 10.0.0.2:7000" in ended[0]
    assert promises(world) == [0] * 3 and world.newest.cluster_version == NEWEST


def test_a_member_that_is_down_is_needed_until_it_is_removed():
    world = Voting(5)
    world.kill(world.voting[4])
    ended = raising(world, 0)
    world.run(timers.UPGRADE.near_ms + 500)
    assert "10.0.0.4:7000 does not answer" in ended[0] and promises(world) == [0] * 5
    world.want(0, lambda document: removed(document, 4, force=True))
    world.run(1000)
    ended = raising(world, 0)
    world.run(2000)
    assert ended == [""] and world.newest.cluster_version == NEXT


@pytest.mark.parametrize("seed", range(12))
def test_no_document_has_a_version_that_a_disk_lacks(seed):
    world = Voting(3, seed=seed)
    raising(world, 0)
    world.run(seed * seed * 2)
    world.kill(world.voting[seed % 3])
    world.run(1500)
    assert world.newest.cluster_version == NEWEST or promises(world) == [NEXT] * 3
    world.start(seed % 3)
    ended = raising(world, 1)
    world.run(4000)
    assert ended == [""] and world.newest.cluster_version == NEXT and promises(world) == [NEXT] * 3


def test_a_node_that_has_joined_meanwhile_has_to_promise_too():
    first = Voting(3).first
    with pytest.raises(Refused, match="10.0.0.2:7000 has joined meanwhile"):
        upgraded(first, NEXT, [member.node_id for member in first.members[:2]])


def test_a_document_keeps_its_version_and_never_lowers_it(monkeypatch):
    first = Voting(3).first
    raised = upgraded(first, NEXT, list(first.indices))
    assert from_json(raised.json) == raised
    assert b"cluster_version" not in replace(first, cluster_version=1).json
    with pytest.raises(DocumentError, match="cluster version is lower"):
        check_follows(replace(first, epoch=3), raised)
    monkeypatch.setattr(documents, "NEWEST", NEWEST)
    with pytest.raises(DocumentError, match="this release knows the cluster versions"):
        from_json(raised.json)


@pytest.mark.parametrize("payload", [b"U\2", b"U\2\0\0\0", b"u\2\1\0", b"u\2" + bytes(5)])
def test_damaged_messages(payload):
    world = Voting(3)
    with pytest.raises(BadGossip):
        world.voting[0].receive(world.members[1].node_id, payload)
