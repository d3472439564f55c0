"""LOCAL_QUORUM changes its log when a second data centre gets its first replica, or loses its last."""

import random
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from cluster.placement.assignment import FILLED
from cluster.repair.format import QUESTION
from tests.resp_kv.faulty import ACCOUNTS, STEP_MS, FaultyNodes, transfer

LOCAL = "KV.CONSISTENCY READ LOCAL_QUORUM WRITE LOCAL_QUORUM"
APPEND, APPENDED, VOTE = "abv"
PLACEMENTS = [0, 1], [0, 1, 2], [0, 1, 3], [0, 1, 2, 3], [0, 1, 2, 3, 4], [3, 4]


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[FaultyNodes]:
    with closing(FaultyNodes(tmp_path, 4, (0, 1, 2), "aaab")) as made:
        made.open_accounts(LOCAL)
        yield made


def begin_to_copy(nodes: FaultyNodes) -> None:
    nodes.begin_move([0, 1, 2, 3])
    nodes.wait_until(lambda: not nodes.document.is_at_rest)


def test_an_abandoned_entry_does_not_follow_a_command_of_the_new_log(nodes: FaultyNodes) -> None:
    for _ in range(30):                    # until node 0 reads alone
        nodes.ask(0, LOCAL, *[f"GET {key}" for key in ACCOUNTS] * 5, transfer("a", "b", 0))
        nodes.wait_ms(STEP_MS)
    nodes.lose_frames(lambda frame: frame.source == 0)
    pending = nodes.begin(0, LOCAL, transfer("a", "b", 10))
    nodes.split([1, 2, 3])
    assert "may still take effect" in str(nodes.finish(pending))
    nodes.lose_frames(lambda frame: frame.source == 3 and frame.kind == VOTE)
    begin_to_copy(nodes)
    assert nodes.ask(1, LOCAL, transfer("b", "c", 1)) == b"OK"
    assert nodes.balances() == (100, 99, 101)


def test_commands_do_not_need_the_new_data_centre(nodes: FaultyNodes) -> None:
    nodes.lose_frames(lambda frame: 3 in (frame.source, frame.target))
    begin_to_copy(nodes)
    began_ms = nodes[0].monotonic_ms
    assert nodes.ask(1, LOCAL, transfer("b", "c", 1)) == b"OK"
    assert nodes[0].monotonic_ms - began_ms <= STEP_MS


def test_commands_go_round_a_cut_link_while_the_former_log_is_busy(nodes: FaultyNodes) -> None:
    nodes.lose_frames(lambda frame: frame.kind == QUESTION)        # so the copy never ends
    nodes.split([0, 2, 3], [1, 2, 3])
    begin_to_copy(nodes)
    for count in range(1, 5):
        assert nodes.ask(0, "INCR busy") > 0
        pending = nodes.begin(1, LOCAL, "INCR n")
        while not pending.is_done():
            nodes.begin(0, "INCR busy")
            nodes.wait_ms(STEP_MS)
        assert nodes.finish(pending) == count


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_moves_between_data_centres_end_and_all_replicas_serve(tmp_path: Path, seed: int) -> None:
    rng = random.Random(seed)
    with closing(FaultyNodes(tmp_path, 5, (0, 1, 2), "aaabb")) as nodes:
        for replicas in rng.choices(PLACEMENTS, k=3):
            nodes.lose_frames(lambda frame: rng.random() < 0.2)
            nodes.begin_move(replicas)
            for _ in range(rng.randrange(30)):
                nodes.begin(rng.randrange(3), *[LOCAL] * rng.randrange(2), "INCR n")
                nodes.wait_ms(STEP_MS)
            nodes.heal()
            nodes.restart(rng.randrange(3), wipe=rng.random() < 0.5)
            nodes.wait_ms(3000)
            nodes.move(replicas)
            for level in [], [LOCAL]:
                counts = [nodes.ask(number, *level, "INCR n") for number in replicas]
                assert all(isinstance(count, int) for count in counts), counts


@pytest.mark.parametrize("copies", [3, 5])
@pytest.mark.parametrize("is_logged", [False, True])
@pytest.mark.parametrize("restarts", [False, True])
def test_a_late_entry_of_the_local_log_is_in_order(
        tmp_path: Path, copies: int, is_logged: bool, restarts: bool) -> None:
    """Node 0 stalls with an entry in flight, while the other data centre loses its replica."""
    with closing(FaultyNodes(tmp_path, copies + 1, None, "a" * copies + "b")) as nodes:
        nodes.open_accounts(LOCAL)
        nodes.begin_move(range(copies))
        nodes.wait_until(lambda: nodes.document.assignments[0].stage == FILLED)
        nodes.ask(0, LOCAL, transfer("a", "b", 0))
        nodes.lose_frames(lambda frame: frame.kind == (APPENDED if is_logged else APPEND)
                          and (frame.target if is_logged else frame.source) == 0)
        pending = nodes.begin(0, LOCAL, transfer("a", "b", 10))
        nodes.wait_until(lambda: nodes.document.is_at_rest)
        late = list(nodes.lost)
        for number in range(1, copies):
            if restarts:
                nodes.restart(number)
            nodes[number].coordinator.set_alive(0, False)
        assert nodes.ask(1, LOCAL, transfer("b", "c", 1)) == b"OK"
        nodes.lose_frames()
        nodes.deliver_late(late)
        is_done = nodes.finish(pending) == b"OK"
        assert nodes.balances() == ((90, 109, 101) if is_done or is_logged else (100, 99, 101))
