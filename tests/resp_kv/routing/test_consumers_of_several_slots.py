"""XREADGROUP BLOCK runs once for each slot, and each run may end in another way."""

from contextlib import closing

import pytest

from cluster.quorum.failure import Failure
from cluster.quorum.outcome import LEADER_CHANGES
from tests.resp_kv.faulty import FaultyNodes

UNKNOWN = Failure("NOQUORUM the write may still take effect")
READ = "XREADGROUP GROUP g c BLOCK 1000 STREAMS a b > >"
ENTRIES = [[b"1-1", [b"f", b"v"]]]


@pytest.fixture
def nodes(tmp_path):
    with closing(FaultyNodes(tmp_path)) as made:
        for key in "ab":
            made.ask(0, f"XADD {key} 1-1 f v", f"XGROUP CREATE {key} g 0")
        yield made


def fail_once(router, errors):
    """End the next read of each stream in `errors` with its error. If that is open, the read takes effect."""
    run = router.run

    def failing(job, then):
        error = errors.pop(job.args[-2], None) if errors else None
        if error is None:
            run(job, then)
        elif error.definite:
            then(None, error)
        else:
            run(job, lambda *_: then(None, error))

    router.run = failing


@pytest.mark.parametrize("other", [None, LEADER_CHANGES], ids=["entries", "refusal"])
def test_an_unknown_outcome_is_reported_whatever_the_other_slot_answers(nodes, other):
    fail_once(nodes[1].router, {b"a": other, b"b": UNKNOWN})
    assert str(nodes.ask(1, READ)) == UNKNOWN
    assert nodes.ask(0, "XREADGROUP GROUP g c STREAMS b 0") == [[b"b", ENTRIES]]


def test_a_refusal_does_not_hold_back_the_entries_of_the_other_slot(nodes):
    fail_once(nodes[1].router, {b"b": LEADER_CHANGES})
    assert nodes.ask(1, READ) == [[b"a", ENTRIES]]
    assert nodes.ask(1, READ) == [[b"b", ENTRIES]]


def test_entries_that_are_not_left_pending_are_delivered(nodes):
    fail_once(nodes[1].router, {b"b": UNKNOWN})
    assert nodes.ask(1, READ.replace("BLOCK", "NOACK BLOCK")) == [[b"a", ENTRIES]]
