"""A whole database has one order only at the default level. The other levels keep their availability, and
their writes merge, while its leader is cut off. Node 0 leads at first."""

from contextlib import ExitStack, closing

import pytest

from cluster.placement.databases import numbers_of
from tests.resp_kv.faulty import STEP_MS, FaultyNodes
from tests.resp_kv.replicated import parsed

WHOLE = "SELECT 1"
WRITES = ("SET s new", "DEL gone", "INCR n", "HSET h new 1", "RPUSH l new")


@pytest.fixture
def start(tmp_path):
    """Returns nodes that keep hints, after node 0 has written the keys and got its leases."""
    def start(count=3, replicas=None, dcs=None, sloppy=False):
        nodes = stack.enter_context(closing(FaultyNodes(tmp_path, count, replicas, dcs)))
        for node in nodes:
            node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
            node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_whole = sloppy
            node.coordinator.defaults.sloppy_spread = sloppy
            node.whole.hints.bytes_max, node.whole.hints.window_ms = 1 << 20, 60_000
        ask(nodes, 0, "QUORUM", "SET s old", "SET gone old", "SET n 10", "HSET h old 1", "RPUSH l old")
        for _ in range(10):
            assert ask(nodes, 0, "QUORUM", "INCRBY n 0", "GET s") == [10, b"old"]
            nodes.wait_ms(STEP_MS)
        return nodes

    with ExitStack() as stack:
        yield start


def begin(nodes, through, level, *commands):
    read = "ONE" if level == "ANY" else level
    return nodes.begin(through, WHOLE, f"KV.CONSISTENCY READ {read} WRITE {level}", *commands)


def ask(nodes, through, level, *commands):
    """Return the replies of a pipeline on a new connection."""
    pending = begin(nodes, through, level, *commands)
    nodes.finish(pending)
    return parsed(pending.output)[2:]


def everywhere(nodes, *reads):
    """Repair, and return the replies that each replica gives from its own data."""
    nodes.repair()
    first, *others = [ask(nodes, number, "ONE", *reads) for number in nodes.document.assignments[0].new]
    assert all(other == first for other in others), (first, others)
    return first


def check_writes_are_served(nodes, through, level):
    assert ask(nodes, through, level, *WRITES) == [b"OK", 1, 11, 1, 2]
    assert ask(nodes, through, level, "GET s", "MGET s gone n", "HLEN h") == [
        b"new", [b"new", None, b"11"], 2]
    assert everywhere(nodes, "MGET s gone n", "HLEN h", "LLEN l") == [[b"new", None, b"11"], 2, 2]


def check_sides_merge(nodes, sides, level):
    """Each side writes through one of these nodes, and sees only its own writes."""
    for number in sides:
        nodes.wait_ms(STEP_MS)
        assert ask(nodes, number, level, f"SET s {number}", "INCR n", f"HSET h {number} 1",
                   f"RPUSH l {number}", "GET s", "HLEN h") == [b"OK", 11, 1, 2, b"%d" % number, 2]
    names = [b"%d" % number for number in sides]
    assert everywhere(nodes, "GET s", "GET n", "HLEN h", "LRANGE l 0 -1") == [
        names[-1], b"%d" % (10 + len(sides)), 1 + len(sides), [b"old", *names]]


def is_refused(reply):
    return str(reply).startswith("NOQUORUM") and "nothing was done" in str(reply)


@pytest.mark.parametrize("level", ["ONE", "LOCAL_ONE", "ANY"])
def test_each_replica_serves_alone_below_a_majority(start, level):
    nodes = start()
    nodes.split([0], [1], [2])
    check_sides_merge(nodes, [2, 0, 1], level)


def test_writes_at_one_on_the_leaders_side_merge_with_those_of_the_new_leader(start):
    nodes = start()
    nodes.split([0], [1, 2])
    assert ask(nodes, 1, "QUORUM", "INCRBY n 5", "HSET h majority 1", "SET s majority") == [15, 1, b"OK"]
    nodes.wait_ms(STEP_MS)
    assert ask(nodes, 0, "ONE", "INCR n", "HSET h alone 1", "SET s alone", "DEL gone") == [11, 1, b"OK", 1]
    assert all(map(is_refused, ask(nodes, 0, "QUORUM", "INCR n", "GET s")))
    assert everywhere(nodes, "MGET s gone n", "HLEN h") == [[b"alone", None, b"16"], 3]
    assert ask(nodes, 2, "QUORUM", "INCR n", "GET s") == [17, b"alone"]


@pytest.mark.parametrize("through", [0, 2], ids=["leader", "follower"])
def test_commands_that_decide_go_on_at_one(start, through):
    nodes = start()
    nodes.split([0], [1], [2])
    assert ask(nodes, through, "ONE", "SET lock x NX", ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n"),
               "MULTI", "INCR n", "EXEC") == [b"OK", 11, b"OK", b"QUEUED", [12]]
    assert everywhere(nodes, "MGET lock n") == [[b"x", b"12"]]


@pytest.mark.parametrize("through", [0, 2], ids=["leader", "follower"])
def test_one_serves_plain_commands_before_the_cut_is_noticed(start, through):
    nodes = start()
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    assert begin(nodes, through, "ONE", "GET s").is_done()
    assert ask(nodes, through, "ONE", "SET s new", "GET s") == [b"OK", b"new"]
    assert everywhere(nodes, "GET s") == [b"new"]


def test_any_leaves_a_hint_where_no_replica_is_reached(start):
    nodes = start(4, [0, 1, 2], sloppy=True)
    nodes.split([0], [1, 2], [3])
    assert ask(nodes, 3, "ANY", "SET s new") == [b"OK"]
    assert is_refused(ask(nodes, 3, "ONE", "SET gone new")[0])
    assert everywhere(nodes, "MGET s gone") == [[b"new", b"old"]]


@pytest.mark.parametrize("through", [1, 3], ids=["replica", "fallback"])
def test_fallbacks_stand_in_for_the_leader_and_a_follower(start, through):
    nodes = start(5, [0, 1, 2], sloppy=True)
    nodes.split([0], [2], [1, 3, 4])
    assert is_refused(ask(nodes, through, "QUORUM", "SET lock x NX")[0])
    check_writes_are_served(nodes, through, "QUORUM")


def test_a_leader_with_a_fallback_and_the_majority_both_go_on(start):
    nodes = start(5, [0, 1, 2], sloppy=True)
    nodes.split([0, 3, 4], [1, 2])
    check_sides_merge(nodes, [1, 0], "QUORUM")


def test_local_quorum_goes_on_in_both_data_centres(start):
    nodes = start(6, dcs="aaabbb")
    nodes.split([0], [1, 2], [3, 4, 5])
    assert is_refused(ask(nodes, 0, "LOCAL_QUORUM", "INCR n")[0])
    check_sides_merge(nodes, [4, 2], "LOCAL_QUORUM")


@pytest.mark.parametrize("through", [2, 4], ids=["leader's data centre", "other data centre"])
def test_each_quorum_needs_no_leader(start, through):
    nodes = start(6, dcs="aaabbb")
    nodes.split([0], [1, 2, 3, 4, 5])
    check_writes_are_served(nodes, through, "EACH_QUORUM")


def test_each_quorum_needs_a_majority_in_the_leaders_data_centre(start):
    nodes = start(6, dcs="aaabbb")
    nodes.split([0, 1], [2, 3, 4, 5])
    assert all(map(is_refused, ask(nodes, 4, "EACH_QUORUM", *WRITES, "GET s")))
    check_writes_are_served(nodes, 4, "QUORUM")


@pytest.mark.parametrize("writers", [((1, "QUORUM"), (2, "QUORUM")), ((0, "ONE"), (2, "QUORUM"))],
                         ids=["majority", "both sides"])
def test_writes_with_one_context_become_siblings(start, writers):
    nodes = start()
    [[context, _]] = ask(nodes, 1, "QUORUM", "KV.GET s")
    nodes.split([0], [1, 2])
    for number, level in writers:
        [written] = ask(nodes, number, level, ("KV.SET", "s", number, "CONTEXT", context))
        assert isinstance(written, bytes), written
    [[context, siblings]] = everywhere(nodes, "KV.GET s")
    assert sorted(siblings) == [b"%d" % number for number, _ in writers]
    ask(nodes, 0, "QUORUM", ("KV.SET", "s", "merged", "CONTEXT", context))
    assert ask(nodes, 2, "QUORUM", "KV.GET s")[0][1] == [b"merged"]


@pytest.mark.parametrize("through", [0, 1], ids=["leader", "follower"])
def test_all_is_refused_without_the_leader(start, through):
    nodes = start()
    nodes.split([0], [1, 2])
    assert all(map(is_refused, ask(nodes, through, "ALL", *WRITES, "GET s", "HLEN h")))
    assert everywhere(nodes, "MGET s gone n") == [[b"old", b"old", b"10"]]


@pytest.mark.sampled
@pytest.mark.parametrize("through, silent", [(0, 2), (1, 2), (1, 0)])
@pytest.mark.parametrize("command, reply", [("SET s new", b"OK"), ("INCR n", 11), ("GET s", b"old")])
def test_all_waits_for_a_replica_that_is_silent(start, through, silent, command, reply):
    nodes = start()
    nodes.lose_frames(lambda frame: frame.target == silent)
    pending = begin(nodes, through, "ALL", command)
    nodes.wait_ms(1000)                    # longer than a lease, shorter than the time-out
    assert not pending.is_done()
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(pending) == reply
