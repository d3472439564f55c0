"""Steps that reach a gatherer late, twice or damaged. tests/sim/costs/test_moves.py runs the protocol."""

from dataclasses import replace

import pytest

from cluster.members.gossip_format import BadGossip, kind_of
from cluster.placement.assignment import FILLED, FILLING, at_rest
from cluster.placement.document import REPLICAS_MAX, found
from cluster.placement.moving import stepped
from cluster.topology.gathering import (
    STEPS_MAX,
    Offer,
    Step,
    decode_offer,
    encode_offer,
    possible_steps,
)
from tests.cluster.topology import member_of

DOCUMENT = replace(found(map(member_of, range(5)), 1, 3), assignments=(at_rest((0, 1, 2)),),
                   target=((0, 1, 3),))
BEGIN = Step(0, 1, FILLING, (0, 1, 3))


def after(document, *steps):
    return stepped(document, dict(possible_steps(document, decode_offer(encode_offer(Offer(400, steps))))))


def test_a_step_is_taken_once():
    following = after(DOCUMENT, BEGIN)
    assert following.assignments == ((2, FILLING, (0, 1, 2), (0, 1, 3)),)
    assert after(following, BEGIN) is None


@pytest.mark.parametrize("fields", [
    {"partition": 1}, {"since": 2}, {"stage": FILLED}, {"new": (0, 3, 4)}, {"new": (0, 1, 9)},
    {"new": (0, 1, 1)}, {"new": ()}, {"new": (0, 1, 4)}])
def test_a_step_that_does_not_fit_is_left_out(fields):
    assert after(DOCUMENT, BEGIN._replace(**fields)) is None


def test_the_largest_offer_is_a_message():
    offer = Offer(20_000, [Step(16_383, 1 << 31, FILLED, tuple(range(REPLICAS_MAX)))] * STEPS_MAX)
    assert kind_of(encode_offer(offer)) == b"S" and decode_offer(encode_offer(offer)) == offer


@pytest.mark.parametrize("payload", [
    encode_offer(Offer(400, [BEGIN]))[:-1], encode_offer(Offer(400, []))[:-1],
    encode_offer(Offer(1 << 31, [])), encode_offer(Offer(400, [BEGIN._replace(stage=3)]))])
def test_a_damaged_offer_is_refused(payload):
    with pytest.raises(BadGossip):
        decode_offer(payload)
