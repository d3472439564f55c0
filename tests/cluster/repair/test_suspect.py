"""What a suspect start has to wait for when a disk is full."""

from types import SimpleNamespace

import pytest

from cluster.errors import DiskFull
from tests.cluster.repair.replicas import Replicas


def refuse(*_):
    raise DiskFull("MISCONF the disk is full")


@pytest.fixture
def cluster(tmp_path):
    made = Replicas(tmp_path, partitions=1)
    yield made
    made.close()


def fill_disk(node):
    node.store.space = SimpleNamespace(room=refuse, admit_addition=refuse, admit_removal=lambda: None,
                                       has_spare_room=lambda: False, invites_upkeep=lambda: False)
    node.store.is_full = True


def make_suspect(node):
    node.whole.suspect_start.is_pending = True
    node.whole.suspect_start.begin()
    assert node.repairer.replica.is_refilling(0)


def test_it_does_not_wait_for_room_at_another_replica(cluster):
    cluster.store([0, 1], b"missed by the full one", b"1")
    cluster.store([2], b"known only to the full one", b"2")
    fill_disk(cluster.nodes[2])
    make_suspect(cluster.nodes[0])
    cluster.run_until(lambda: not cluster.nodes[0].repairer.replica.is_refilling(0), 60_000)
    assert len(cluster.contents(0)) == 2
    cluster.run_for(30_000)
    assert [node.repairer.parts[0].verified_hlc for node in cluster.nodes] == [0] * 3


def test_it_waits_until_its_own_disk_takes_what_it_lacks(cluster):
    cluster.store([1, 2], b"lost", b"1")
    make_suspect(cluster.nodes[0])
    fill_disk(cluster.nodes[0])
    cluster.run_for(30_000)
    assert cluster.nodes[0].repairer.replica.is_refilling(0)
    cluster.nodes[0].store.is_full = False
    cluster.run_until(lambda: not cluster.nodes[0].repairer.replica.is_refilling(0), 60_000)
    assert len(cluster.contents(0)) == 1
