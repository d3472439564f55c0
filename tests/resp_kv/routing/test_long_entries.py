"""Entries that travel and are stored in parts, with lowered limits. Node 0 leads database 1."""

from types import SimpleNamespace

import pytest

from cluster.atomic import write_limit
from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.bus.work import NO_WORK
from cluster.commits import log, voter
from cluster.placement.databases import numbers_of
from resp_kv.shell.sockets import link
from tests.resp_kv.faulty import STEP_MS, Node, nodes

__all__ = ["nodes"]

COUNT = 500
ADD = ("SADD", "set", *[f"member{number}" for number in range(COUNT)])
PARTS_OF_SLOTS = b"\x40\x06", b"\x40\x07"
MB = 1 << 20
REPLY = frame_of("Y", body=b"+OK\r\n")


@pytest.fixture(autouse=True)
def limits(monkeypatch):
    monkeypatch.setattr(Node, "settings", {"max_pair_bytes": "16mb"})
    monkeypatch.setattr(link, "UNSPLIT_BYTES_MAX", 5000)
    monkeypatch.setattr(link, "PART_BYTES", 3000)
    monkeypatch.setattr(log, "PART_BYTES", 3000)
    monkeypatch.setattr(voter, "LONG_TAIL_BYTES", 5000)


def new_link(member=0):
    made = link.Link(SimpleNamespace(), False)
    made.ready, made.member = True, member
    return made


def ask(nodes, number, *commands):
    return nodes.ask(number, "SELECT 1", *commands)


def stored_parts(node):
    return [value for key, value in node.store.scan(*PARTS_OF_SLOTS) if len(key) > 6 and value]


def restart(nodes, number):
    nodes.restart(number)
    nodes[number].rig.node.keyspaces[1].database = numbers_of([1], 1)[1]


def test_long_frames_cross_the_links_in_parts(nodes):
    kinds = []

    def arrive(source, target, frame):
        text = new_link().carry(frame)
        kinds.append(split_frame(text)[1] + split_frame(frame)[1])
        nodes[target].answer_frame = lambda to, answer: nodes.send(
            target, getattr(to, "member", to), "answer", answer)
        nodes[target].stands = lambda _: True
        receiver = new_link(source)
        for start in range(0, len(text), 1000):
            receiver.feed(text[start:start + 1000], nodes[target].coordinator)

    nodes.arrive = arrive
    assert ask(nodes, 1, ADD) == COUNT and ask(nodes, 2, "SCARD set") == COUNT
    assert {"+X", "+a", "bb"} <= set(kinds)


@pytest.mark.parametrize("parts", [
    [(b"x" * 10, 5)], [(b"x", 1 << 40)], [(b"", 0)], [(b"no frame", 8)],
    [(frame_of("G"), len(frame_of("G")))], [(REPLY + b"x", len(REPLY) + 1)],
    [(b"*4\r\n", 100), (b"$1", 5)],
])
def test_parts_that_make_no_long_frame_are_refused(parts):
    with pytest.raises(BadFrame):
        new_link().feed(b"".join(frame_of("+", body=body, annotation=length) for body, length in parts))


def test_other_kinds_of_frames_are_never_long():
    assert new_link().carry(frame_of("W", body=bytes(6000))) is None


def test_an_entry_in_parts_survives_a_restart_and_leaves_nothing_behind(nodes):
    ask(nodes, 0, "INCR n")
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "SELECT 1", ADD)
    assert len(stored_parts(nodes[0])) > 5
    nodes.lose_frames()
    for number in range(3):
        restart(nodes, number)
    assert ask(nodes, 0, "SCARD set") == COUNT
    nodes.wait_until(lambda: not any(map(stored_parts, nodes)))
    restart(nodes, 0)
    assert ask(nodes, 0, "SCARD set") == COUNT


@pytest.mark.parametrize("holders, long_votes", [((2,), 1), ((1, 2), 0)])
def test_a_vote_carries_a_long_entry_once_if_the_candidate_lacks_it(nodes, holders, long_votes):
    ask(nodes, 2, "INCR n")
    nodes.lose_frames(lambda frame: frame.kind == "b" or (frame.kind == "a" and frame.target not in holders))
    added = nodes.begin(1, "SELECT 1", ADD)
    nodes.lost.clear()
    nodes.lose_frames(lambda frame: frame.kind == "w" and len(frame.body) > 5000)
    nodes.split([0], [1, 2])
    nodes.wait_ms(1200)
    assert len(nodes.lost) == long_votes
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(added) == COUNT and ask(nodes, 2, "SCARD set") == COUNT


@pytest.mark.slow
def test_followers_give_a_long_entry_time_before_they_call_an_election(nodes):
    ask(nodes, 0, "INCR n")
    nodes.lose_frames(lambda frame: frame.kind == "b")
    written = nodes.begin(0, "SELECT 1", ("SET", "k", bytes(8 * MB)))
    nodes.delivered.clear()
    nodes.wait_ms(3000)
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    nodes.wait_ms(STEP_MS)
    assert nodes.finish(written) == b"OK" and "v" not in {kind for *_, kind in nodes.delivered}


def test_followers_call_no_election_while_a_busy_leader_owes_them_the_end_of_an_entry(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "c")
    ask(nodes, 0, "INCR n")
    nodes.delivered.clear()
    for _ in range(60):
        for node in nodes.nodes[1:]:
            node.coordinator.roster.hear_busy(0, NO_WORK)
        nodes.wait_ms(STEP_MS)
    assert "v" not in {kind for *_, kind in nodes.delivered}
    nodes.wait_until(lambda: "v" in {kind for *_, kind in nodes.delivered})


@pytest.mark.parametrize("commands", [
    [ADD], ["MULTI", *[f"SET key{number} 1" for number in range(COUNT)], "EXEC"],
    [("EVAL", f"for i = 1, {COUNT} do redis.call('SET', i, 1) end", 0)],
], ids=["command", "transaction", "script"])
def test_nothing_is_stored_beyond_the_limit(nodes, monkeypatch, commands):
    monkeypatch.setattr(write_limit, "BYTES_MAX", 100 * COUNT)
    assert ask(nodes, 1, *commands).args[0] == write_limit.TOO_LARGE
    assert ask(nodes, 1, "DBSIZE") == 0


def test_a_script_that_never_stops_writing_ends_at_the_limit(nodes, monkeypatch):
    monkeypatch.setattr(write_limit, "BYTES_MAX", 10 * MB)
    endless = "local text = string.rep('x', 2^20) for i = 1, 1e9 do redis.call('SET', i, text) end"
    assert ask(nodes, 1, ("EVAL", endless, 0)).args[0] == write_limit.TOO_LARGE
    again = "local text = string.rep('x', 2^20) for i = 1, 100 do redis.call('SET', 'k', text) end return 1"
    assert ask(nodes, 1, ("EVAL", again, 0)) == 1 and ask(nodes, 1, "DBSIZE") == 1
