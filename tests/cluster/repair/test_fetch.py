"""A Fetch ends by itself, and counts an answer only when it has buried all that the answer lacks."""

from contextlib import closing
from functools import partial

import pytest

from cluster.bus.wire import split_frame
from cluster.placement.keys import stored_key
from cluster.repair import answers, fetch
from cluster.repair.fetch import Fetch
from cluster.repair.format import FETCH, QUESTION, decode_message
from engine.files.losses import Loss
from tests.cluster.repair.replicas import Replicas, make_room

LIVING = [b"living %d" % number for number in range(20)]
STORED = sorted(stored_key(0, key) for key in LIVING)
SECOND = 1 << 1


@pytest.fixture
def cluster(tmp_path):
    """The line has passed `old_hlc` and the LIVING keys. No more rounds of repair take place."""
    with closing(Replicas(tmp_path, partitions=1)) as made:
        for key in LIVING:
            made.old_hlc, _ = made.store(range(3), key, b"value")
        for _ in range(2):
            made.run_for(5000)
            made.repair()
        assert made.nodes[1].repairer.parts[0].line_hlc > made.old_hlc
        made.lose_frame = lambda sender, target, frame: step_of(frame) not in (None, FETCH)
        yield made


def step_of(frame):
    _, kind, _, _, body = split_frame(frame)
    return decode_message(body).step if kind == QUESTION else None


def bring_back(cluster, count):
    """Give node 0 records that the others have purged."""
    node = cluster.nodes[0]
    for number in range(count):
        make_room(node.engine)
        node.store.keep(stored_key(0, b"%d" % number), cluster.old_hlc, b"")
    node.engine.commit()


def restore(cluster, count):
    cluster.wipe(0)
    bring_back(cluster, count)


def lose_all_keys(cluster):
    cluster.nodes[0].engine.use_losses([Loss(b"", b"\x40", 1, 2, 1000, 0, b"")])
    cluster.nodes[0].whole.mender.on_loss()


def fetched(cluster):
    """Return node 0's Fetch of all keys from node 1, when it has ended."""
    repairer = cluster.nodes[0].repairer
    made = Fetch(repairer, repairer.plans[0], SECOND, 0, *repairer.parts[0].bounds, of_keys=True)
    cluster.run_until(lambda: not made.pending, limit_ms=20_000)
    return made


def keys_here(cluster):
    return [record.key for record in cluster.nodes[0].engine.scan(b"", b"\x40")]


def end_walks_early(node, name, value):
    def walk(walk, done):
        setattr(walk, name, value)
        node.call_later(0, partial(done, walk))

    node.walk = walk


EARLY_ENDS = pytest.mark.parametrize("name, value", [("error", OSError("no disk")), ("aborted", True)])


@EARLY_ENDS
@pytest.mark.parametrize("number", [0, 1], ids=["here", "there"])
def test_an_answer_does_not_count_after_an_incomplete_walk(cluster, number, name, value):
    restore(cluster, 10)
    end_walks_early(cluster.nodes[number], name, value)
    assert not fetched(cluster).answered
    del cluster.nodes[number].walk
    assert fetched(cluster).answered == SECOND and keys_here(cluster) == STORED


@EARLY_ENDS
def test_a_range_stays_lost_after_an_incomplete_walk(cluster, name, value):
    node = cluster.nodes[0]
    bring_back(cluster, 10)
    end_walks_early(node, name, value)
    lose_all_keys(cluster)
    cluster.run_until(lambda: node.whole.mender.complaint, limit_ms=1000)
    assert "cannot be compared with this replica" in node.whole.mender.complaint and node.engine.losses
    del node.walk
    cluster.run_until(lambda: not node.engine.losses, limit_ms=5000)
    assert keys_here(cluster) == STORED


def test_it_buries_beyond_the_most_records_of_one_walk(cluster, monkeypatch):
    monkeypatch.setattr(fetch, "Gather", partial(fetch.Gather, digests_max=8))
    restore(cluster, 100)
    assert fetched(cluster).answered == SECOND and keys_here(cluster) == STORED


@pytest.mark.long
def test_it_buries_more_than_a_million_records(cluster):
    restore(cluster, (1 << 20) + 100)
    assert fetched(cluster).answered == SECOND and len(keys_here(cluster)) == len(STORED)


@pytest.mark.parametrize("mends", [False, True])
def test_it_holds_one_parcel_of_its_own_records_at_a_time(cluster, monkeypatch, mends):
    def walk(walk, done):
        type(node).walk(node, walk, done)
        sizes.append(len(walk.parcel))

    monkeypatch.setattr(fetch, "PARCEL_BYTES", 500)
    (bring_back if mends else restore)(cluster, 500)
    node, sizes = cluster.nodes[0], []
    cluster.run_for(100)
    node.walk = walk
    if mends:
        lose_all_keys(cluster)
        cluster.run_until(lambda: not node.engine.losses, limit_ms=5000)
    else:
        fetched(cluster)
    assert keys_here(cluster) == STORED and 500 <= max(sizes) < 600


def test_it_buries_nothing_that_is_younger_than_the_line(cluster):
    restore(cluster, 10)
    cluster.store(0, b"young", b"value")
    assert fetched(cluster).answered and keys_here(cluster) == sorted([*STORED, stored_key(0, b"young")])


def test_it_repeats_a_lost_question(cluster):
    losses = iter([True, True])
    cluster.lose_frame = lambda sender, target, frame: step_of(frame) == FETCH and next(losses, False)
    assert fetched(cluster).answered == SECOND and not list(losses)


def test_it_gives_up_on_a_silent_replica(cluster):
    cluster.lose_frame = lambda *_: True
    ended = fetched(cluster)
    assert ended.has_timed_out and not ended.answered and ended.sources[0].error == "does not answer"


def test_a_malformed_answer_ends_it_at_once(cluster, monkeypatch):
    monkeypatch.setattr(fetch, "PARCEL_BYTES", 100)
    monkeypatch.setattr(answers, "encode_stopped", lambda *_: b"\xff")
    ended = fetched(cluster)
    assert not ended.answered and ended.sources[0].error.startswith("answers what cannot be")


def test_mending_outlasts_a_walk_that_is_slower_than_the_time_out(cluster):
    node = cluster.nodes[0]
    slow_ms = node.coordinator.defaults.read_timeout_ms + 500
    node.walk = lambda *arguments: node.call_later(slow_ms, partial(type(node).walk, node, *arguments))
    bring_back(cluster, 10)
    lose_all_keys(cluster)
    cluster.run_until(lambda: not node.engine.losses, limit_ms=2 * slow_ms)
    assert keys_here(cluster) == STORED


def test_mending_does_without_a_replica_that_stays_busy(cluster):
    def is_mended():
        cluster.nodes[0].coordinator.roster.hear_busy(2, 0)
        return not cluster.nodes[0].engine.losses

    cluster.lose_frame = lambda sender, target, frame: target == 2
    lose_all_keys(cluster)
    cluster.run_until(is_mended, limit_ms=10_000)
    assert keys_here(cluster) == STORED
