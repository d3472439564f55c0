"""Commands that read and write: exact while one coordinator runs them, whole or not at all."""

from types import SimpleNamespace

import pytest

from cluster.atomic.execution import APART
from cluster.atomic.keyspace_view import KeyspaceView
from cluster.atomic.task import Levels
from cluster.atomic.unlogged import LEASE_MS
from cluster.collections.hash import Hash
from cluster.errors import StoreError
from cluster.placement.keys import stored_key
from cluster.quorum.levels import ALL, QUORUM
from cluster.quorum.outcome import GIVEN_UP
from cluster.versions.state import winner
from cluster.versions.version import Version
from engine.entries.record import Record
from tests.cluster.nodes import START_MS, Nodes, annotate, increment, never
from tests.cluster.tasks import execution_of

KEY = stored_key(0, b"a")
A, B = stored_key(0, b"{t}a"), stored_key(0, b"{t}b")


@pytest.fixture
def nodes(tmp_path):
    made = Nodes(tmp_path, 3)
    yield made
    made.close()


def test_a_counter(nodes):
    for number in range(1, 6):
        assert nodes.command(0, increment(b"a"), b"a") == [(b"%d" % number, None)]
    assert nodes.values(b"a") == [b"5"] * 3


def test_commands_at_once_run_one_after_the_other(nodes):
    ended = [nodes.command(0, increment(b"a"), b"a", go=False) for _ in range(50)]
    nodes.run()
    assert [end[0][0] for end in ended] == [b"%d" % number for number in range(1, 51)]
    assert nodes.values(b"a") == [b"50"] * 3
    assert nodes[0].locks.held == {} and nodes[0].locks.waiting == 0


def test_a_command_that_raises_frees_its_key(nodes):
    ended = []
    with pytest.raises(ZeroDivisionError):
        nodes[0].start(lambda view: 1 // 0, [KEY], lambda reply, error: ended.append(error))
    assert ended == ["ERR internal error, see the server's log"]
    assert nodes.command(0, increment(b"a"), b"a") == [(b"1", None)]


def test_another_coordinator_sees_what_the_first_has_acknowledged(nodes):
    for number in range(1, 10):
        assert nodes.command(number % 3, increment(b"a"), b"a") == [(b"%d" % number, None)]


def test_it_sees_plain_writes_and_they_see_it(nodes):
    nodes.write(1, b"a", b"41")
    assert nodes.command(0, increment(b"a"), b"a") == [(b"42", None)]
    nodes.write(2, b"a", b"7")
    assert nodes.read(1, b"a").request.value == b"7"
    assert nodes.command(0, increment(b"a"), b"a") == [(b"8", None)]


def test_of_two_that_do_not_see_each_other_one_is_acknowledged(nodes):
    """Nodes 0 and 1 have no connection, and node 2 hears both: each finds a majority with it."""
    nodes.command(0, increment(b"a"), b"a")
    nodes.down(0, seen_by=[1])
    nodes.down(1, seen_by=[0])
    ended = [nodes.command(number, increment(b"a"), b"a", go=False) for number in (0, 1)]
    nodes.run()
    replies = sorted((reply, error) for [(reply, error)] in ended if error is None)
    errors = [error for [(_, error)] in ended if error is not None]
    assert replies == [(b"2", None)]
    assert errors == ["NOQUORUM 2 responses were required, but another coordinator wrote this key meanwhile; "
                      "the write may still take effect"]


def test_what_a_command_overrules_is_in_the_journal(nodes):
    """Three increments on one side, one on the other, as with replicas that stand alone."""
    one = Levels(1, 1, 5000, 2000)
    nodes.down(0)
    nodes.down(1, 2, seen_by=[0])
    for _ in range(3):
        nodes.command(0, increment(b"a"), b"a", levels=one)
    nodes.pass_ms(10)
    assert nodes.command(1, increment(b"a"), b"a") == [(b"1", None)]
    nodes.up(0, 1, 2)
    assert nodes.command(0, increment(b"a"), b"a") == [(b"2", None)]
    coordinator = nodes[0].coordinator
    assert [loser.value for loser in coordinator.journal.of(KEY)] == [b"3"]
    assert coordinator.stats()["overruled_versions"] == 1
    assert nodes.values(b"a") == [b"2"] * 3
    nodes.command(0, increment(b"a"), b"a")
    assert coordinator.stats()["overruled_versions"] == 1


def test_two_that_did_not_see_each_other_stay_as_siblings(nodes):
    nodes.command(0, increment(b"a"), b"a")
    one = Levels(1, 1, 5000, 2000)
    nodes.down(0)
    nodes.down(1, 2, seen_by=[0])
    assert nodes.command(0, increment(b"a"), b"a", levels=one) == [(b"2", None)]
    assert nodes.command(1, increment(b"a"), b"a") == [(b"2", None)]
    nodes.up(0, 1, 2)
    assert nodes.read(2, b"a", level=ALL).succeeded
    nodes.run()
    states = [nodes.state(number, b"a") for number in range(3)]
    assert states[0] == states[1] == states[2]
    assert len(states[0].siblings) == 2


def test_an_annotation_is_later_than_the_one_it_has_seen(nodes):
    """That one was made by a clock that is ahead, and came with no message that told the time."""
    nodes.write(0, b"a", b"1")
    first = nodes.state(0, b"a").siblings[0]
    ahead = START_MS + 400 << 16
    for node in nodes:
        node.coordinator.replica.apply_all(
            [Version(KEY, first.hlc, first.actor, START_MS + 5000, ahead, False, b"1")])
    assert nodes.command(1, annotate(b"a", START_MS + 9000), b"a") == [(b"1", None)]
    for number in range(3):
        found = nodes.state(number, b"a").siblings[0]
        assert found.deadline_ms == START_MS + 9000 and found.annotation > ahead


def test_what_a_clock_far_ahead_made_is_not_built_on(nodes):
    """It was there at the start."""
    for node in nodes:
        node.engine.put_record(Record(KEY, b"1", START_MS + 10_000 << 16, 99 << 32))
    [(reply, error)] = nodes.command(0, increment(b"a"), b"a")
    assert reply is None and error.startswith("ERR what is there was made by a clock that is wrong: ")
    assert nodes[0].clock.last >> 16 <= START_MS
    nodes.pass_ms(9600)
    assert nodes.command(0, increment(b"a"), b"a") == [(b"2", None)]


def test_an_annotation_that_is_overtaken_is_done(nodes):
    """The value that it annotated has been replaced while it was on its way: as if it had come first."""
    expire = annotate(b"a", START_MS + 9000)

    def overtaken(view):
        reply = expire(view)
        for node in nodes:
            node.coordinator.replica.apply_all([Version(KEY, view.clock.last + 1, 99 << 32, value=b"2")])
        return reply

    nodes.write(0, b"a", b"1")
    assert nodes.command(0, overtaken, b"a") == [(b"1", None)]
    assert nodes.values(b"a") == [b"2"] * 3 and nodes.state(0, b"a").siblings[0].deadline_ms == 0


def test_two_keys_are_written_as_one(nodes):
    def move(view):
        for key, value in ((A, b"x"), (B, b"y")):
            view.put_blind(key, value)
        return b"moved"

    nodes.write(0, b"{t}a", b"1")
    assert nodes.command(0, move, b"{t}a", b"{t}b") == [(b"moved", None)]
    assert nodes.values(b"{t}a") == [b"x"] * 3 and nodes.values(b"{t}b") == [b"y"] * 3
    assert [kind for _, _, kind in nodes.delivered].count("T") == 2         # one bundle each


def test_without_a_quorum_nothing_is_done(nodes):
    nodes.down(1, 2)
    [(reply, error)] = nodes.command(0, increment(b"a"), b"a")
    assert reply is None
    assert error == ("NOQUORUM 2 responses are required but only 1 replica is alive "
                     "(read level QUORUM; no answer from 10.0.0.1:7000, 10.0.0.2:7000); nothing was done")
    assert nodes.value(0, b"a") is None and nodes[0].locks.held == {}


def test_a_write_that_may_have_happened_says_so(nodes):
    nodes.write(0, b"a", b"1")
    nodes.hold(0, 2)
    ended = nodes.command(0, increment(b"a"), b"a", levels=Levels(QUORUM, ALL, 5000, 2000))
    assert ended == []
    nodes.pass_ms(2000)
    assert ended[0][1].startswith("TIMEOUT the outcome of the write is unknown: 3 responses were ")
    nodes.let_go()
    assert nodes.values(b"a") == [b"2"] * 3


def test_a_read_that_is_lost_lets_the_lock_go(nodes):
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    ended, next_one = (nodes.command(0, increment(b"a"), b"a") for _ in range(2))
    nodes.pass_ms(5000)
    assert ended[0][1].startswith("TIMEOUT the read was given up")
    nodes.let_go()
    assert next_one == [(b"1", None)]


def test_who_waits_for_a_key_does_not_wait_for_the_time_outs_of_all_before(nodes):
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    ended = [nodes.command(0, increment(b"a"), b"a") for _ in range(5)]
    nodes.pass_ms(5000)
    nodes.pass_ms(5000)
    assert all(ended) and ended[-1][0][1].endswith("nothing was done")
    assert not nodes[0].locks.held and not nodes[0].locks.waiting


def add_fields(view):
    keyspace = KeyspaceView(view, SimpleNamespace(database=0, shared=None))
    found = keyspace.collection(b"a", Hash)
    for number in range(100):
        found.set(b"%d" % number, b"here")
    keyspace.keep(b"a", found)


@pytest.mark.parametrize("dying", [1, 2])
def test_a_replica_dies_between_head_and_items(nodes, dying):
    def count(view):
        if view.reads.states:
            nodes.down(dying)
        return len(KeyspaceView(view, SimpleNamespace(database=0, shared=None)).collection(b"a", Hash))

    assert nodes.command(0, add_fields, b"a") == [(None, None)]
    nodes[0].coordinator.replica.indexes.close_where(lambda _: True)
    assert nodes.command(0, count, b"a") == [(100, None)]


def test_what_was_read_long_ago_is_not_built_on(nodes):
    """A coordinator that was frozen between reading and writing: others took its place meanwhile."""
    nodes.write(0, b"a", b"1")
    nodes.hold(1, 0)
    nodes.hold(2, 0)
    ended = nodes.command(0, increment(b"a"), b"a")
    nodes.down(0, seen_by=[1, 2])
    for now in range(2, 5):
        assert nodes.command(1, increment(b"a"), b"a") == [(b"%d" % now, None)]
    nodes.up(0)
    nodes[0].monotonic_ms += LEASE_MS + 1          # and no tick: its loop stood still
    nodes.let_go()
    [(reply, error)] = ended
    assert reply is None and error.startswith("TIMEOUT") and error.endswith("nothing was done")
    assert nodes.command(0, increment(b"a"), b"a") == [(b"5", None)]


def test_a_read_that_has_waited_for_busy_replicas_is_repeated(nodes):
    nodes.write(0, b"a", b"1")
    nodes.hold(1, 0)
    nodes.hold(2, 0)
    ended = nodes.command(0, increment(b"a"), b"a")
    for _ in range(LEASE_MS // 100 + 1):
        for busy in 1, 2:
            nodes[0].coordinator.roster.hear_busy(busy, 0)
        nodes.pass_ms(100)
    nodes.let_go()
    assert ended == [(b"2", None)]


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_long_run_writes_only_if_nobody_else_has(nodes, is_replaced):
    """The time of a turn stands still while a script runs."""
    def slow(view):
        reply = increment(b"a")(view)
        nodes[0].steady_ms = lambda: nodes[0].monotonic_ms + LEASE_MS + 1
        nodes.hold(0, 1)
        nodes.hold(0, 2)
        return reply

    nodes.write(0, b"a", b"1")
    ended = nodes.command(0, slow, b"a")
    if is_replaced:
        nodes.down(0, seen_by=[1, 2])
        assert nodes.command(1, increment(b"a"), b"a") == [(b"2", None)]
        nodes.up(0)
    nodes.let_go()
    [(reply, error)] = ended
    assert error.endswith("nothing was done") if is_replaced else reply == b"2"
    assert nodes.command(0, increment(b"a"), b"a") == [(b"3", None)]


def test_a_long_run_leaves_its_write_the_whole_time_out(nodes):
    def slow(view):
        reply = increment(b"a")(view)
        nodes[0].steady_ms = lambda: ends_ms
        nodes.hold(0, 1)
        nodes.hold(0, 2)
        return reply

    ends_ms = nodes[0].monotonic_ms + 2500
    ended = nodes.command(0, slow, b"a")
    nodes.pass_ms(2500)
    nodes.let_go()
    assert ended == [(b"1", None)]


def test_an_error_inside_lets_the_lock_go(nodes):
    def fail(view):
        view.state(stored_key(0, b"a"))
        view.put_blind(stored_key(0, b"a"), b"never")
        raise StoreError("ERR no")

    assert nodes.command(0, fail, b"a") == [(None, "ERR no")]
    assert nodes.command(0, increment(b"a"), b"a") == [(b"1", None)]


def test_a_command_that_asks_for_nothing_ends(nodes):
    [(_, error)] = nodes.command(0, never, b"a")
    assert error.startswith("ERR internal error")
    assert nodes.command(0, increment(b"a"), b"a") == [(b"1", None)]


def test_a_store_that_takes_no_writes_refuses_the_whole(nodes):
    """What this node's own replica does not store goes to no other: a dot must not be used twice."""
    nodes.write(0, b"a", b"1")
    nodes[0].fill_disk()
    [(_, error)] = nodes.command(0, increment(b"a"), b"a")
    assert error.startswith("MISCONF writes are refused: the disk is full")
    assert nodes.values(b"a") == [b"1"] * 3
    nodes[0].empty_disk()
    assert nodes.command(0, increment(b"a"), b"a") == [(b"2", None)]


# -- keys that were not named ---------------------------------------------------------------------

ELSEWHERE = stored_key(0, b"b")


def raise_all(*keys):
    """Adds one to each key, of which it learns one by one, as a script does."""
    steps = [increment(key) for key in keys]
    return lambda view: b" ".join([step(view) for step in steps])


def test_keys_that_it_comes_to_are_locked_as_well(nodes):
    """Many at once, in opposite orders: each sees what the others have done, and none waits for ever."""
    names = [b"{t}a", b"{t}b", b"{t}c"]
    ended = [nodes.command(0, raise_all(*names[::step]), names[::step][0], go=False)
             for _ in range(10) for step in (1, -1)]
    nodes.run()
    assert sorted(int(end[0][0].split()[0]) for end in ended) == list(range(1, 21))
    assert [nodes.values(name) for name in names] == [[b"20"] * 3] * 3
    assert nodes[0].locks.held == {} and nodes[0].locks.waiting == 0 and nodes[0].locks.running == {}


def test_many_keys_take_few_rounds(nodes):
    """This replica's own versions say meanwhile where it would go next."""
    names = [b"{t}%d" % number for number in range(500)]
    assert nodes.command(0, raise_all(*names), names[0])[0][0] == b" ".join([b"1"] * 500)
    runs = []

    def counted(view):
        runs.append(view)
        return raise_all(*names)(view)

    assert nodes.command(0, counted, names[0])[0][0] == b" ".join([b"2"] * 500)
    assert len(runs) == 3 and nodes.values(names[499]) == [b"2"] * 3


def test_a_guess_that_was_wrong_is_forgotten(nodes):
    """The replica here has missed a write, and what it has would end in an error."""
    nodes.write(0, b"{t}b", b"no number")
    nodes.hold(1, 0)
    nodes.hold(2, 0)
    nodes.down(0)
    nodes.write(1, b"{t}b", b"41")
    nodes.lose_held()
    nodes.up(0)
    assert nodes.value(0, b"{t}b") == b"no number"
    assert nodes.command(0, raise_all(b"{t}a", b"{t}b"), b"{t}a") == [(b"1 42", None)]


def test_what_is_written_without_being_read_is_locked_too(nodes):
    """Else a counter might overwrite it that has been read before."""
    def set_other(view):
        view.state(A)
        view.put_blind(B, b"100")
        return b"set"

    nodes.command(0, increment(b"{t}b"), b"{t}b")
    ended = [nodes.command(0, run, key, go=False)
             for run, key in ((increment(b"{t}b"), b"{t}b"), (set_other, b"{t}a"),
                              (increment(b"{t}b"), b"{t}b"))]
    nodes.run()
    assert [end[0][1] for end in ended] == [None] * 3
    assert nodes.values(b"{t}b")[0] in (b"101", b"100")
    assert nodes[0].locks.held == {} and nodes[0].locks.running == {}


def test_what_lies_elsewhere_is_read_and_not_written(nodes):
    def copy(view):
        view.put_blind(A, winner(view.state(ELSEWHERE)).value)
        return b"copied"

    def stray(view):
        view.put_blind(ELSEWHERE, b"2")
        return b"written"

    nodes.write(0, b"b", b"1")
    assert nodes.command(0, copy, b"{t}a") == [(b"copied", None)] and nodes.values(b"{t}a") == [b"1"] * 3
    assert nodes.command(0, stray, b"{t}a") == [(None, APART)] and nodes.values(b"b") == [b"1"] * 3


def test_nothing_is_written_for_somebody_who_has_given_up(nodes):
    """Its node was frozen between reading and writing; the client was told long ago that nobody knows."""
    levels = Levels(QUORUM, QUORUM, 5000, 2000)
    for wanted, expected in ((True, (b"1", None)), (False, (None, GIVEN_UP))):
        ended = []
        execution_of(nodes[0].coordinator, nodes[0].locks, [KEY], increment(b"a"), levels,
                     lambda *end, ended=ended: ended.append(end), pair_bytes_max=100, siblings_max=100,
                     is_wanted=lambda wanted=wanted: wanted).start()
        nodes.run()
        assert ended == [expected]
    assert nodes.values(b"a") == [b"1"] * 3
