"""The hints of a node that is no replica follow their key's deadline, and count at their present size."""

from contextlib import closing

import pytest

from cluster.placement.keys import hint_key, stored_key
from cluster.repair.hints import is_gone
from cluster.versions.version import Version
from tests.cluster.nodes import START_MS
from tests.cluster.repair.hinting import Hinting

KEY, VALUE = stored_key(0, b"k"), b"v" * 600
ABSENT, KEEPER = 2, 4


@pytest.fixture
def nodes(tmp_path):
    with closing(Hinting(tmp_path, 5, hint_bytes_max=1000)) as made:
        made.down(ABSENT)
        assert made[KEEPER].hints.keep(ABSENT, [Version(KEY, START_MS << 16, 4, value=VALUE)])
        yield made


def hint_in(nodes):
    return nodes[KEEPER].store.fetch_version(hint_key(ABSENT, KEY))


def expire_at_replicas(nodes, deadline_ms=START_MS, is_marker=True, actor=4):
    hlc = START_MS << 16
    version = Version(KEY, hlc, actor, deadline_ms, hlc + 5, is_marker, b"" if is_marker else VALUE)
    for node in nodes[:ABSENT]:
        node.replica.apply_all([version])
    return version


def walk(nodes, meanwhile=lambda: None):
    review = nodes[KEEPER].whole.hint_review
    review.begin()
    meanwhile()
    nodes.wait_for_timers()
    assert not review.is_walking


@pytest.mark.parametrize("there, follows", [
    ({}, True), ({"is_marker": False}, True), ({"deadline_ms": START_MS + 1}, False), ({"actor": 2}, False),
    ({"deadline_ms": 0, "is_marker": False}, False)])
def test_a_hint_follows_only_the_expiry_of_its_own_version(nodes, there, follows):
    before, version = hint_in(nodes), expire_at_replicas(nodes, **there)
    walk(nodes)
    assert hint_in(nodes).fields == (version if follows else before).fields


def test_a_shrunk_hint_makes_room_in_the_budget(nodes):
    hints, other = nodes[KEEPER].hints, Version(stored_key(0, b"other"), START_MS << 16, 4, value=VALUE)
    assert not hints.keep(ABSENT, [other])
    expire_at_replicas(nodes)
    walk(nodes)
    walk(nodes)
    assert hints.table()[0][:3] == (ABSENT, 1, len(KEY)) and hints.keep(ABSENT, [other])


def test_a_hint_that_comes_during_a_walk_counts(nodes):
    hints, other = nodes[KEEPER].hints, Version(stored_key(0, b"other"), START_MS << 16, 4, value=b"v")
    walk(nodes, lambda: hints.keep(ABSENT, [other]))
    assert hints.tallies[ABSENT].bytes == len(KEY + VALUE) + other.size


def test_a_late_answer_does_not_bring_a_delivered_hint_back(nodes):
    def deliver():
        questions = nodes.queue.copy()
        nodes.queue.clear()
        nodes.heal()
        assert questions
        nodes.queue += questions

    expire_at_replicas(nodes)
    walk(nodes, deliver)
    assert is_gone(hint_in(nodes))


@pytest.mark.parametrize("bytes_max, begins", [(1000, False), (len(KEY), True)])
def test_a_long_walk_over_markers_is_soon_repeated_only_for_a_short_budget(nodes, bytes_max, begins):
    expire_at_replicas(nodes)
    walk(nodes)
    walk(nodes)
    review = nodes[KEEPER].whole.hint_review
    review.began_ms -= 1000
    review.end()
    review.hints.bytes_max, walks = bytes_max, review.walks
    review.tick(review.due_ms)
    assert review.walks == walks + begins
