"""Damaged steps of transactions across slots: each is answered, and none halts a node or logs an exception.

FUZZ_SECONDS asks for more cases, and FUZZ_SEED repeats a run.
"""

import os
from contextlib import suppress

import pytest

from cluster.bus.wire import split_frame
from cluster.quorum.levels import QUORUM
from cluster.versions.fields import Malformed
from resp_kv.resp.encoding import elements_of
from resp_kv.routing.across.parts import Step, decoded_part
from resp_kv.routing.across.step_job import STEP_REQUEST
from resp_kv.routing.execute.forwarding import ReplySink
from tests.fuzz.mutations import Mutator
from tests.fuzz.rounds import rounds
from tests.resp_kv.routing.across.between_steps import AFTER, LOOK, ORDER, held_parts, prepare
from tests.resp_kv.routing.across.five_nodes import five_nodes
from tests.sim.costs.cluster import CountedNode

SEED = os.environ.get("FUZZ_SEED", "1")


def recorded_steps(monkeypatch):
    """Return (receiver, key, body) of the steps that node 0 sends in another cluster of the same shape."""
    def send_frame(node, member, frame, *rest):
        _, kind, _, key, body = split_frame(frame)
        if kind == "X" and body.startswith(STEP_REQUEST):
            steps.append((member, key, body))
        return usual(node, member, frame, *rest)

    steps, usual = [], CountedNode.send_frame
    with monkeypatch.context() as patching:
        patching.setattr(CountedNode, "send_frame", send_frame)
        with five_nodes() as cluster:
            for commands in ORDER, LOOK:
                prepare(cluster).pipeline(["WATCH", *"abcd"], *commands)
    assert {body[1] for *_, body in steps} >= {Step.WATCH, Step.HOLD, Step.COMMIT, Step.READ, Step.VALIDATE}
    return steps


@pytest.mark.slow
def test_damaged_steps_and_answers(monkeypatch):
    steps, mutator = recorded_steps(monkeypatch), Mutator(SEED, [])
    for case in rounds(2, 1 / 4):
        with five_nodes() as cluster:
            prepare(cluster)
            replies = [ask(cluster, member, key, damaged(mutator, body))
                       for member, key, body in mutator.random.choices(steps, k=400)]
            answers = [one for reply in replies if reply and reply[:1] == b"*" for one in elements_of(reply)]
            assert answers and None in replies
            for answer in answers:
                with suppress(Malformed):
                    decoded_part(mutator.changed(answer.partition(b"\n")[2]))
            cluster.wait_until(lambda: not held_parts(cluster))
            assert prepare(cluster).pipeline(*ORDER, *LOOK) == AFTER, (SEED, case)


def damaged(mutator, body):
    """Some become another step, and most belong to a new lane, so that they are not taken for repeated."""
    random, body = mutator.random, bytearray(body)
    if random.random() < 0.3:
        body[1] = random.choice(list(Step))
    if body[1] in (Step.HOLD, Step.HOLD_FIRST) and len(body) > 10:
        body[9] ^= random.randrange(8)
    return STEP_REQUEST + (mutator.changed(body[1:]) if random.random() < 0.9 else bytes(body[1:]))


def ask(cluster, member, key, body):
    """Return the reply, or None for an error."""
    replies = []
    sink = ReplySink(lambda reply, error: replies.append(reply))
    node = cluster.machines[0].node
    node.call_later(0, lambda: node.whole.coordinator.execute(member, key, body, QUORUM, 2000, 0, sink))
    cluster.wait_until(lambda: replies)
    return replies[0]
