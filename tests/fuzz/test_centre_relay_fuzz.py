"""Damaged frames of the centre relay: each is BadFrame or is borne, and later writes are relayed as before.

FUZZ_SECONDS asks for more cases, and FUZZ_SEED repeats a run.
"""

import os
from contextlib import closing, suppress

import pytest

from cluster.bus.wire import BadFrame, frame_of
from cluster.centre_relay.format import PASS_ON, PASSED, PLACEHOLDER, PROBE, RESENT, pack_numbers
from cluster.placement.keys import stored_key
from tests.cluster.nodes import Nodes
from tests.fuzz.mutations import Mutator
from tests.fuzz.rounds import rounds
from tests.fuzz.test_coordinator_fuzz import is_whole

SEED = os.environ.get("FUZZ_SEED", "1")
KEY, VALUE = stored_key(0, b"k"), b"v" * 1000
WRITE = frame_of("W", KEY, b"v", hlc=1)


@pytest.fixture
def nodes(tmp_path):
    with closing(Nodes(tmp_path, 3, dcs="abb")) as made:
        yield made


@pytest.mark.parametrize("step", [PASS_ON, PASSED, RESENT])
def test_a_relayed_frame_is_checked(nodes, step):
    bodies = [frame_of("F", KEY, b"v", hlc=1), frame_of("X", KEY), frame_of("o", body=WRITE), WRITE[:-1],
              WRITE + WRITE, frame_of("W", b"no stored key", hlc=1)]
    receive = nodes[1].coordinator.receive_bytes
    if step != PASS_ON:
        receive(0, 0, frame_of("o", status=PLACEHOLDER, request=1, member=2, annotation=100))
    for body in bodies:
        with pytest.raises(BadFrame):
            receive(0, 0, frame_of("o", body=body, status=step, request=1))


@pytest.mark.slow
def test_damaged_steps_and_reports(nodes):
    frames = [frame_of("o", b"\1\0", WRITE, status=PASS_ON, request=1), frame_of("o", status=PROBE),
              frame_of("o", status=PLACEHOLDER, request=1, member=1, annotation=len(WRITE)),
              *[frame_of("o", body=WRITE, status=step, request=1) for step in (PASSED, RESENT)],
              frame_of("x", pack_numbers([1]), pack_numbers([2, 3]), request=1)]
    mutator = Mutator(SEED, frames)
    for case in rounds(100, 1 / 4):
        for frame in filter(is_whole, [mutator.next() for _ in range(50)]):
            for source, target in (0, 2), (2, 0):
                with suppress(BadFrame):
                    nodes[target].coordinator.receive_bytes(source, source, frame)
        with suppress(BadFrame):
            nodes.pass_ms(500)
        nodes.queue.clear()
        for source, target in (0, 2), (2, 0):
            nodes[target].coordinator.roster.centre_relay.receiver.link_ended(source)
        assert nodes.write(0, b"kept %d" % case, VALUE, level=3).request.succeeded, (SEED, case)
    assert nodes[0].coordinator.stats()["centre_relay_sent"]
