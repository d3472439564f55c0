"""Each invariant of the request path fires when a bug breaks it, and the node then halts.

The bugs are made from outside. Node 0 leads at first.
"""

import gc
from contextlib import closing, suppress
from random import Random

import pytest

from cluster.bus.wire import DEFINITE, MISSED, STORED, BadFrame, frame_of, split_frame
from cluster.commits.log import TERMS, TERMS_PREFIX, ReplicaLog
from cluster.commits.proposing import begin_leading, establish_term
from cluster.errors import BrokenInvariant
from cluster.placement.keys import stored_key
from cluster.quorum import outcome
from cluster.quorum.failure import refusal
from cluster.quorum.levels import QUORUM
from tests.cluster.nodes import Asked, Nodes
from tests.resp_kv.faulty import FaultyNodes
from tests.resp_kv.rig import ReplyError

HALTED = "CLUSTERDOWN this node has halted"
OVERTAKEN, FAILED = 5, 4                   # as in bus/results.pxd
ROUNDS = 100
COMMANDS = "SET k 1", "SET k 2", "INCR k", "DEL k", "GET k"


@pytest.fixture
def nodes(tmp_path):
    with closing(FaultyNodes(tmp_path)) as made:
        assert made.ask(0, "INCR n") == 1
        yield made


def leader_at(node):
    return node.logs.leaders[0]


def has_read_lease(node):
    return node.coordinator.leases.holder.covers_clocks(node.whole.plans[0], node.monotonic_ms)


def part_of(holder, name):
    """Return the attribute of this class, which only compiled code can name."""
    return next(part for part in gc.get_referents(holder) if type(part).__name__ == name)


def overtaking_at(node):
    return part_of(part_of(node.coordinator, "Writes"), "Overtaking")


def hold_entry(nodes):
    """Return the request of a new entry. Its frames are in `nodes.lost`."""
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "INCR n")
    nodes.lose_frames()
    return [*nodes[0].coordinator.requests.pending.values()][-1]


def hold_write(nodes):
    """Return the request of a plain write that only node 0 has stored."""
    nodes.lose_frames(lambda frame: frame.source == 0)
    nodes[0].coordinator.write(stored_key(0, b"k"), b"1", 0, False, QUORUM, 2000, 0, Asked())
    nodes.run()
    return [*nodes[0].coordinator.requests.pending.values()][-1]


def accept_more_than_promised(nodes, _):
    slots = part_of(nodes[0].logs, "Slots")
    nodes[0].store.keep(TERMS_PREFIX + (1).to_bytes(4, "big"), 1, TERMS.pack(5, 9, True))
    ReplicaLog(slots, 1, True).promise(7)


def append_below_the_promise(nodes, _):
    leader = leader_at(nodes[0])
    begin_leading(leader, leader.plan, leader.term, [])
    leader.log.promise(leader.term + 1)
    establish_term(leader)


def repeat_an_index(nodes, _):
    leader = leader_at(nodes[0])
    begin_leading(leader, leader.plan, leader.term, [])
    establish_term(leader)


def begin_an_unpromised_term(nodes, _):
    leader = leader_at(nodes[0])
    begin_leading(leader, leader.plan, leader.term + 1, [])


def begin_with_a_queue(nodes, _):
    hold_entry(nodes)
    leader = leader_at(nodes[0])
    begin_leading(leader, leader.plan, leader.term, [])


def choose_without_a_majority(nodes, _):
    """The entry's Need changes to one that its voters cannot meet."""
    need = hold_entry(nodes).tally.need
    pairs = need.pairs()
    need.__init__([(0b11111, 4)])
    try:
        for _, target, _, _ in nodes.lost:
            nodes[0].coordinator.receive_bytes(target, target, frame_of(
                "b", request=nodes[0].coordinator.requests.next_id, level=1, since=1))
    finally:
        need.__init__(pairs)


def complete_twice(nodes, _):
    hold_entry(nodes)
    leader_at(nodes[0]).queue.extend(leader_at(nodes[0]).queue[:])
    leader_at(nodes[0]).staged.clear()
    nodes.deliver_late(nodes.lost)


def leave_a_staged_key(nodes, _):
    leader_at(nodes[0]).staged[stored_key(0, b"left")] = None
    nodes.ask(0, "INCR n")


def stamp_an_entry_again(nodes, _):
    overtaking_at(nodes[0]).stamp_outside_log(0, hold_entry(nodes))


def end_a_write_twice(nodes, _):
    changes = hold_entry(nodes).changes
    changes.append(changes[0])
    nodes.deliver_late(nodes.lost)


def release_a_free_slot(nodes, _):
    nodes.wait_until(lambda: not leader_at(nodes[0]).log.count)
    slots = part_of(nodes[0].logs, "Slots")
    part_of(slots, "dict")[1] = [(0, {"index": 1, "term": 1, "complete": 0})]
    ReplicaLog(slots, 1, True)


def enter_the_log_twice(nodes, _):
    request = hold_write(nodes)
    for _ in range(2):
        overtaking_at(nodes[0]).hand_on(request, 1)


def deny_a_stored_write(nodes, monkeypatch):
    monkeypatch.setattr(outcome, "no_quorum", lambda *_: refusal("NOQUORUM too few"))
    hold_write(nodes)
    nodes.down(1, 2)


def answer_twice(nodes, _):
    hold_entry(nodes)
    job = part_of(next(iter(nodes[0].locks.running)), "RoutedJob")
    job.recovered(None, refusal("ERR once"))
    nodes.deliver_late(nodes.lost)


BUGS = {
    accept_more_than_promised: "go from 5 and 9 to 7 and 9",
    append_below_the_promise: "and is given an entry of term",
    repeat_an_index: "is given entry 1 after entry",
    begin_an_unpromised_term: "with 0 entries in flight",
    begin_with_a_queue: "with 1 entries in flight",
    choose_without_a_majority: "when 3 of the 4 replicas that it needs have logged it",
    complete_twice: "completes in phase 3",
    leave_a_staged_key: "no entry in flight, but 1 staged keys",
    stamp_an_entry_again: "its stamp is logged",
    end_a_write_twice: "more writes of a key have ended",
    release_a_free_slot: "released more often than it was used",
    enter_the_log_twice: "enters the commit log again",
    deny_a_stored_write: "a write that a replica may hold ends with",
    answer_twice: "a command is answered twice",
}


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.__name__)
def test_a_bug_halts_its_node_and_the_others_go_on(nodes, bug, monkeypatch, broken_invariants):
    with suppress(BrokenInvariant):
        bug(nodes, monkeypatch)
    assert BUGS[bug] in nodes[0].broken_invariant and broken_invariants
    monkeypatch.undo()
    nodes.split([0], [1, 2])               # as its closed connections tell the others
    nodes[0].locks.running.clear()
    assert nodes.ask(0, "GET n").args[0].startswith(HALTED)
    broken_invariants.clear()


@pytest.fixture
def halted(nodes, broken_invariants):
    """Node 0 has halted with both leases, and nobody has been told."""
    nodes.open_accounts()
    nodes.mute_leader("n")
    nodes.lose_frames()
    assert leader_at(nodes[0]).holds_lease() and has_read_lease(nodes[0])
    with pytest.raises(BrokenInvariant):
        nodes[0].halt("a test says so")
    broken_invariants.clear()
    return nodes


def test_a_halted_node_holds_no_lease(halted):
    assert not leader_at(halted[0]).holds_lease() and not leader_at(halted[0]).is_ready()
    assert not has_read_lease(halted[0])


@pytest.mark.parametrize("level", ["ONE", "QUORUM"])
@pytest.mark.parametrize("command", ["GET n", "SET n 5", "INCR n", "MGET n n", "FLUSHDB"])
def test_a_halted_node_serves_no_key(halted, level, command):
    reply = halted.ask(0, f"KV.CONSISTENCY READ {level} WRITE {level}", command)
    assert isinstance(reply, ReplyError) and str(reply).startswith(HALTED)
    assert str(reply).endswith("nothing was done")


def test_a_halted_node_neither_leads_nor_votes_nor_acknowledges(halted):
    halted.delivered.clear()
    assert halted.ask(1, "INCR n") == 2 and halted.ask(2, "SET k 1") == b"OK"
    assert leader_at(halted[0]).term == 0
    halted.split([0, 1], [2])
    assert isinstance(halted.ask(1, "INCR n"), ReplyError)
    assert isinstance(halted.ask(1, "SET k 2"), ReplyError)
    assert not [kind for source, _, kind in halted.delivered if source == 0]


def test_a_restart_ends_the_halt(halted):
    halted.restart(0)
    halted.split([0, 1], [2])
    assert halted.ask(0, "INCR n") == 2


def test_a_write_in_flight_does_not_succeed_after_the_halt(nodes, broken_invariants):
    asked = nodes.write(0, b"k", b"1", level=1, run=False)
    with pytest.raises(BrokenInvariant):
        nodes[0].halt("a test says so")
    broken_invariants.clear()
    nodes.run()
    assert asked.text.startswith("TIMEOUT this node has halted")
    assert asked.text.endswith("the write may still take effect")


def test_a_follower_that_claims_a_majority_sends_a_bad_frame(tmp_path):
    with closing(FaultyNodes(tmp_path, 5)) as five:
        assert five.ask(0, "INCR n") == 1
        request = hold_entry(five)
        with pytest.raises(BadFrame):
            five[0].coordinator.receive_bytes(1, 1, frame_of(
                "b", request=request.id, level=1, since=1, status=STORED))
        five.deliver_late(five.lost)
        assert five.ask(0, "INCR n") == 3


def test_a_replica_that_calls_an_entry_missed_sends_a_bad_frame(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "b" and frame.source == 2)
    request = hold_entry(nodes)
    with pytest.raises(BadFrame):
        nodes[0].coordinator.receive_bytes(1, 1, frame_of(
            "A", request=request.id, hlc=request.hlc, since=1, status=MISSED))
    assert nodes.ask(0, "INCR n") == 3


@pytest.mark.parametrize("count", [3, 5])
def test_no_status_or_flag_of_a_frame_breaks_an_invariant(tmp_path, count):
    """Each node writes one key in all ways, and a tenth of the frames arrive with other ones."""
    random = Random(count)
    with closing(FaultyNodes(tmp_path, count)) as nodes:
        def arrive(source, target, frame):
            _, kind, header, key, body = split_frame(frame)
            if kind in "aAbdFOTVWwXY" and random.random() < 0.1:
                header |= random.choice(({"status": random.randrange(11)}, {"flags": random.randrange(256)}))
            with suppress(BadFrame):
                FaultyNodes.arrive(nodes, source, target, frame_of(kind, key, body, **header))

        nodes.arrive = arrive
        clients = [nodes.new_client(number % count) for number in range(2 * count)]
        for _ in range(ROUNDS):
            for client in clients:
                client.send(*random.choice(COMMANDS).split(), go=False)
            nodes.wait_ms(100)
            clients = [nodes.new_client(random.randrange(count)) for _ in clients]
        assert [node.broken_invariant for node in nodes] == [None] * count
        assert sum(node.coordinator.stats()["replica_writes"] for node in nodes) > ROUNDS


def test_a_stored_write_that_ends_with_its_successor_is_not_denied(tmp_path):
    """Node 1 forwards two writes of a pipeline. The first is overtaken, and the second is refused."""
    def answer(request, status, **fields):
        nodes[1].coordinator.receive_bytes(0, 0, frame_of(
            "O", request=request.id, hlc=request.hlc, since=1, status=status, **fields))

    with closing(Nodes(tmp_path, 3)) as nodes:
        nodes.hold(1, 0)
        first = nodes.write(1, b"k", b"1")
        nodes.write(1, b"k", b"2", behind=first)
        earlier, later = nodes[1].coordinator.requests.pending.values()
        answer(earlier, OVERTAKEN, member=1, annotation=later.hlc)
        answer(later, FAILED, flags=DEFINITE, body=refusal("MISCONF no room").encode())
        assert first.text == "MISCONF no room; the write may still take effect" and not first.text.definite
