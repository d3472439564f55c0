"""What executions do for versions, against a coordinator whose reads end when the test says so."""

from types import SimpleNamespace

import pytest

from cluster.atomic.keyspace_view import KeyspaceView
from cluster.atomic.locks import Locks
from cluster.atomic.task import Levels
from cluster.placement.keys import stored_key
from cluster.requests.coordinator import Coordinator
from cluster.versions.causal import Copy
from cluster.versions.context import EMPTY
from cluster.versions.state import State, blind, put, to_record
from cluster.versions.told import context_of
from cluster.versions.version import Version
from tests.cluster.nodes import START_MS, Nodes
from tests.cluster.tasks import execution_of

LATE = (START_MS + 9) << 16
KEY = stored_key(0, b"k")
LOCAL = SimpleNamespace(database=0, shared=None)


class Scripted(Coordinator):
    """`asked`: [(member or None, sink), ...]; `written`: [changes, ...], to its own replica alone."""

    def __init__(self, node):
        real = node.coordinator
        super().__init__(node, real.replica)
        self.use_parts(real.hints, real.repairer, real.journal)
        self.use_members(real.roster.members, 0, real.roster.actor, real.roster.plans)
        self.asked, self.written = [], []

    def alone(self, key, level, building):
        return None

    def read(self, key, level, timeout_ms, sink, flags):
        self.asked.append((None, sink))
        return 0

    def read_at(self, member, key, timeout_ms, sink):
        self.asked.append((member, sink))

    def write_changes(self, changes, *more):
        self.written.append(changes)
        return super().write_changes(changes, *more)

    def answer(self, state, acks=0b011, text=None, member=0):
        """End the oldest read."""
        _, sink = self.asked.pop(0)
        found = bool(state.siblings)
        hlc, actor, deadline_ms, tombstone, value = to_record(state) if found else (0, 0, 0, 0, b"")
        sink.finished(SimpleNamespace(
            succeeded=text is None, text=text, found=found, hlc=hlc, actor=actor,
            expiry_word=deadline_ms, annotation=0, tombstone=tombstone, value=value, is_unsettled=False,
            tally=SimpleNamespace(acks=acks), plan=SimpleNamespace(partition=0, mine=0, replicas=(member,))))


@pytest.fixture
def coordinator(tmp_path):
    nodes = Nodes(tmp_path, 3)
    yield Scripted(nodes[0])
    nodes.close()


def start(coordinator, handler, keys=(KEY,)):
    """The list that (reply, error) will be appended to."""
    ended = []
    execution_of(coordinator, Locks(coordinator.env), keys, lambda view: handler(KeyspaceView(view, LOCAL)),
                 Levels(1, 1, 100, 100), lambda *end: ended.append(end),
                 pair_bytes_max=1000, siblings_max=100).start()
    coordinator.commits.committed(0, 0)
    return ended


def causal(ms, actor, value):
    return put(State(), EMPTY, ms << 16, actor, value)


def appended(keyspace):
    record = keyspace.get(b"k")
    keyspace.put(b"k", record.value + b"!")
    return b"done"


def test_what_only_this_node_has_is_not_lost_when_others_were_faster(coordinator):
    """Its next dot covers all its earlier ones, so the version must be in what it ships."""
    start(coordinator, lambda keyspace: keyspace.put_with_context(b"k", b"new", b""))
    coordinator.answer(causal(1, 5, b"theirs"), acks=0b110)
    assert [member for member, _ in coordinator.asked] == [0] and not coordinator.written
    coordinator.answer(causal(2, coordinator.roster.actor | 1, b"mine"), acks=0b1)
    [[change]] = coordinator.written
    for value in (b"theirs", b"mine", b"new"):
        assert value in change.value


def test_a_command_fails_if_its_own_replica_cannot_be_read(coordinator):
    ended = start(coordinator, appended)
    coordinator.answer(causal(1, 5, b"theirs"), acks=0b110)
    coordinator.answer(State(), text="ERR damaged")
    assert ended == [(None, "ERR damaged")] and not coordinator.written


def test_a_command_that_only_reads_needs_no_own_replica(coordinator):
    ended = start(coordinator, lambda keyspace: keyspace.get(b"k").value, keys=())
    coordinator.answer(causal(1, 5, b"theirs"), acks=0b110)
    assert ended == [(b"theirs", None)]


def test_a_blind_write_answers_with_the_context_of_the_stamp_that_it_got_in_the_end(coordinator):
    coordinator.replica.apply_all([Version(KEY, LATE, 2)])
    ended = start(coordinator, lambda keyspace: keyspace.put_blind(b"k", b"v"))
    assert ended == [(context_of(blind(LATE + 1, coordinator.roster.actor, b"v")), None)]


def test_contexts_inside_a_transaction_are_settled_too(coordinator):
    def handler(keyspace):
        return [keyspace.put_blind(b"k", b"one"), 5, keyspace.put_blind(b"k", b"two")]

    coordinator.replica.apply_all([Version(KEY, LATE, 2)])
    ended = start(coordinator, handler)
    [[change]] = coordinator.written
    (one, five, two), error = ended[0]
    assert (five, error) == (5, None)
    assert two == context_of(blind(LATE + 1, change.actor, b"two"))
    assert one == context_of(blind(change.hlc - 1, change.actor, b"one"))     # overwritten: that stamp stays


def test_copies_are_what_each_replica_said(coordinator):
    ended = start(coordinator, lambda keyspace: keyspace.copies(b"k"), keys=())
    assert [member for member, _ in coordinator.asked] == [0, 1, 2]
    state = causal(1, 5, b"v")
    coordinator.answer(state, acks=1, member=0)
    coordinator.answer(State(), text="it cannot be reached", member=1)
    assert not ended
    coordinator.answer(State(), acks=1, member=2)
    assert ended == [([Copy(0, state, ""), Copy(1, None, "it cannot be reached"),
                       Copy(2, State(), "")], None)]


def test_what_this_node_had_itself_is_locked_while_the_rest_is_read(coordinator):
    """Else another command could change it meanwhile, and this one would go on with what it was."""
    first, second = stored_key(0, b"{k}1"), stored_key(0, b"{k}2")
    coordinator.alone = lambda key, level, building: State() if key != second else None
    locks = Locks(coordinator.env)
    execution_of(coordinator, locks, (stored_key(0, b"{k}"),),
                 lambda view: [view.state(first), view.state(second)],
                 Levels(2, 2, 100, 100), lambda reply, error: None, pair_bytes_max=1000,
                 siblings_max=100).start()
    assert {first, second} <= set(locks.held) and len(coordinator.asked) == 1
