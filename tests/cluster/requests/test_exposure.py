"""A write that a replica may have is never taken for one that nobody has. Node 0 is the first replica."""

from contextlib import closing
from unittest.mock import patch

import pytest

from cluster.bus.wire import DEFINITE, DELEGATED, WAS_MISSED, frame_of, split_frame
from cluster.quorum.failure import refusal
from cluster.quorum.levels import ANY
from cluster.requests.write import WriteState
from resp_kv.routing.execute.plain_writes import PlainWriteLog
from tests.cluster.commits.test_invariants import FAILED, OVERTAKEN
from tests.cluster.nodes import Nodes
from tests.resp_kv.faulty import FaultyNodes


@pytest.fixture
def nodes(tmp_path):
    with closing(Nodes(tmp_path, 5, range(3))) as made:
        yield made


@pytest.fixture
def logging(tmp_path):
    with closing(FaultyNodes(tmp_path)) as made:
        assert made.ask(0, "INCR n") == 1
        yield made


def without_log():
    return patch.object(PlainWriteLog, "accepts", lambda *_: False)


def request_of(node, asked):
    return node.coordinator.requests.pending[asked.write_id]


def answer(node, request, status, **fields):
    """Give a node the OUTCOME of a write that it has forwarded."""
    node.coordinator.receive_bytes(request.target, request.target, frame_of(
        "O", request=request.id, hlc=request.hlc, since=1, status=status, **fields))


def test_a_coordinator_tells_of_its_own_copy_before_that_counts(nodes):
    nodes.cut |= {(0, 1), (0, 2)}
    nodes.hold(0, 3)
    nodes.write(3, b"k", b"1")
    assert nodes.values(b"k")[:3] == [b"1", None, None]
    (_, _, _, frame), = nodes.held
    may_be_stored = split_frame(frame)[2]["member"]
    assert may_be_stored


def test_a_write_may_take_effect_until_its_fallbacks_have_refused_it(nodes):
    nodes[3].coordinator.defaults.sloppy = nodes[3].coordinator.defaults.sloppy_spread = True
    nodes.down(0, 1, 2)
    nodes.hold(4, 3)
    request = request_of(nodes[3], nodes.write(3, b"k", b"1", level=ANY))
    assert request.may_take_effect
    nodes.let_go()                         # these nodes have no room for hints
    assert request.text.code == "NOQUORUM" and not request.may_take_effect


def test_a_stored_write_that_yields_at_its_delegate_asks_the_log(logging):
    logging.hold(1, 0)
    request = request_of(logging[1], logging.write(1, b"k", b"1"))
    stamp = request.hlc
    with without_log():
        answer(logging[1], request, OVERTAKEN, flags=WAS_MISSED, member=1, annotation=stamp + 1)
    assert request.state == WriteState.AT_DELEGATE
    answer(logging[1], request, OVERTAKEN, flags=DELEGATED, annotation=stamp + 2)
    assert (request.state, request.hlc) == (WriteState.IN_LOG, stamp)


def test_a_delegate_does_not_deny_what_a_silent_coordinator_may_have(logging):
    """A command that has missed the write reaches its node during the probe."""
    logging.lose_frames(lambda frame: frame.kind == "F" or (frame.kind == "V" and frame.target == 1))
    written = logging.write(1, b"k", b"1")
    request = request_of(logging[1], written)
    logging.wait_until(lambda: request.state == WriteState.PROBING)
    assert logging.ask(0, "INCR k") == 1
    with without_log():
        logging.deliver_late([sent for sent in logging.lost if sent[1] == 1])
    assert request.state == WriteState.AT_DELEGATE
    answer(logging[1], request, FAILED, flags=DELEGATED | DEFINITE, body=refusal("MISCONF no room").encode())
    assert written.text == "MISCONF no room; the write may still take effect"
