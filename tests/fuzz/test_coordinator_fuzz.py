"""A member that is out of its mind, in one process: real frames between three nodes, changed a little.

Whatever comes, it is BadFrame or it is borne: every request ends, once, and what the others wrote is still
right. FUZZ_SECONDS asks for more cases, FUZZ_SEED repeats a run; a failure names seed, case and frame.
"""

import os

import pytest

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.placement.keys import stored_key
from tests.cluster import nodes as rig
from tests.fuzz.mutations import Mutator
from tests.fuzz.rounds import rounds

SEED = os.environ.get("FUZZ_SEED", "1")
MAD = 2


@pytest.fixture
def nodes(tmp_path):
    made = rig.Nodes(tmp_path, 3)
    yield made
    made.close()


class Commands(dict):
    def __missing__(self, body):
        raise BadFrame("a damaged command")


def recorded(nodes):
    """Frames of all kinds that members send, as they were sent."""
    frames, send = {}, nodes.send

    def note(source, target, link, frame):
        frames.setdefault(split_frame(frame)[1], []).append(frame)
        return send(source, target, link, frame)

    nodes.send = note
    for number in range(3):
        key = b"fuzzed %d" % number
        nodes.write(number, key, b"1")
        nodes.write(number, key, tombstone=True)
        nodes.read(number, key)
        nodes.command(number, rig.increment(key), key)
        nodes.read(number, key)
        nodes.command(number, rig.annotate(key, rig.START_MS + 10**9), key)
        nodes[number - 2].commands = Commands({b"increment": rig.increment(key)})
        nodes[number].coordinator.execute(
            (number + 1) % 3, stored_key(0, key), b"increment", 100, 2000, 0, rig.Asked())
        nodes.run()
    nodes[0].coordinator.sweep(9, rig.Asked(), 2000)
    nodes.run()
    nodes.send = send
    return frames


def is_whole(frame):
    try:
        return split_frame(frame)[0] == len(frame)
    except (BadFrame, TypeError):
        return False


def test_a_damaged_question_of_repair_is_a_bad_frame(nodes):
    with pytest.raises(BadFrame, match="cut short"):
        nodes[0].coordinator.receive_bytes(MAD, MAD, frame_of("M", body=b""))


@pytest.mark.slow
def test_frames_of_a_mad_member(nodes):
    frames = recorded(nodes)
    assert set(frames) >= set("WARVFOXYTD")
    mutator = Mutator(SEED, [frame for some in frames.values() for frame in some])
    for number in range(20):
        nodes.write(number % 3, b"kept %d" % number, b"%d" % number)
    case = 0
    for _ in rounds(500, 1 / 4):
        asked = [nodes.write(0, b"fuzzed 0", b"1", run=False), nodes.read(0, b"fuzzed 1", run=False),
                 nodes.write(1, b"fuzzed 2", b"1", run=False)]
        for _ in range(50):
            case += 1
            frame = mutator.next()
            for target in (0, 1) if is_whole(frame) else ():
                try:
                    nodes[target].coordinator.receive_bytes(MAD, MAD, frame)
                except BadFrame:
                    continue
                except Exception:
                    raise AssertionError((SEED, case, frame)) from None
        nodes.run()
        nodes.pass_ms(6000)
        assert [one.times for one in asked] == [1, 1, 1], (SEED, case)
        number = case // 50 % 20
        assert nodes.read(case % 2, b"kept %d" % number).request.value == b"%d" % number, (SEED, case)
