"""The two keyspaces that commands may meet give the same answers: storage/database.pyx says which."""

import inspect
import random

import pytest

from cluster.atomic.keyspace_view import KeyspaceView
from cluster.atomic.view import View
from cluster.errors import NeedsDisk, PairTooLarge, StoreError
from cluster.storage.database import Database
from cluster.storage.keyspace import Keyspace
from cluster.versions.hlc import Clock
from cluster.versions.state import State, winner
from tests.resp_kv.rig import START_MS

KEYS = [b"", b"a", b"b", b"{a}1", b"k" * 500]
PAIR_BYTES_MAX = 10_000
DOORS = [name for name in dir(Database) if not name.startswith("_")]
OF_THE_NODE = {"slot_keys", "slot_count"}        # asked of the node that a client is connected to


class Alone:
    """Commands on a node without others."""

    def __init__(self, rig):
        self.rig, self.keyspace = rig, rig.node.keyspaces[3]
        self.keyspace.shared.pair_bytes_max = PAIR_BYTES_MAX

    def run(self, command):
        return command(self.keyspace)

    def advance(self, ms):
        self.rig.advance(ms)


class Replicated:
    """The same as a coordinator runs them: what one has written the next one reads."""

    def __init__(self, rig):
        self.clock, self.local, self.states = Clock(START_MS), rig.node.keyspaces[3], {}

    def run(self, command):
        view = View(self.clock, 2, pair_bytes_max=PAIR_BYTES_MAX, siblings_max=100)
        while True:
            view.begin()
            try:
                reply = command(KeyspaceView(view, self.local))
            except NeedsDisk:
                view.reads.states.update({key: self.states.get(key, State()) for key in view.reads.unread})
            else:
                overlay = view.overlay
                self.states.update({key: overlay.written_state(key) for key in list(overlay.written)})
                return reply

    def advance(self, ms):
        self.clock.now_ms += ms


@pytest.fixture(params=[Alone, Replicated])
def database(request, rig):
    return request.param(rig)


@pytest.mark.parametrize("kind", [Keyspace, KeyspaceView])
def test_it_has_the_doors_that_are_declared_and_no_others(kind):
    for name in DOORS:
        declared, door = getattr(Database, name), getattr(kind, name)
        if callable(declared):
            assert list(inspect.signature(door).parameters) == list(
                inspect.signature(declared).parameters), name
    extra = {name for name in dir(kind) if not name.startswith("_") and callable(getattr(kind, name))}
    inner = {"stored", "live", "settled", "annotate_state",
             "check_items", "replace_items"}
    assert extra - set(DOORS) - OF_THE_NODE - inner == set()


def shown(keyspace, key):
    record = keyspace.get(key)
    return None if record is None else (record.value, record.deadline_ms)


def test_what_is_put_is_there_until_it_is_deleted(database):
    assert database.run(lambda keys: (keys.get(b"a"), keys.exists(b"a"), keys.deadline(b"a"),
                                      keys.dot(b"a"))) == (None, False, -2, None)
    database.run(lambda keys: keys.put(b"a", b"1", START_MS + 100))
    assert database.run(lambda keys: (shown(keys, b"a"), keys.exists(b"a"), keys.deadline(b"a"))) == (
        (b"1", START_MS + 100), True, START_MS + 100)
    database.advance(99)
    assert database.run(lambda keys: keys.exists(b"a"))
    database.advance(1)
    assert database.run(lambda keys: (shown(keys, b"a"), keys.exists(b"a"), keys.deadline(b"a"))) == (
        None, False, -2)


def test_a_dot_changes_with_everything(database):
    dots = []
    for command in (lambda keys: keys.put(b"a", b"1"), lambda keys: keys.put(b"a", b"1"),
                    lambda keys: keys.annotate(b"a", keys.get(b"a"), START_MS + 5),
                    lambda keys: database.advance(5), lambda keys: keys.delete(b"a")):
        database.run(command)
        dots.append(database.run(lambda keys: keys.dot(b"a")))
    assert len(set(dots)) == 5


def test_what_is_too_large_is_refused_alike(database):
    def refusal(command):
        with pytest.raises(PairTooLarge) as refused:
            database.run(command)
        return str(refused.value)

    assert "are 10001 bytes, the limit is 10000" in refusal(lambda keys: keys.put(b"a", bytes(10_000)))
    assert "are 10001 bytes" in refusal(lambda keys: keys.put_blind(b"a", bytes(10_000)))
    assert "the limit is 10000" in refusal(lambda keys: keys.check_size(1, 1 << 80))
    database.run(lambda keys: keys.put(b"a", bytes(9_999)))
    with pytest.raises(StoreError):
        database.run(lambda keys: keys.put(bytes(65_530), b""))


def test_siblings_and_contexts(database):
    _, first = database.run(lambda keys: keys.put_with_context(b"a", b"1", b""))
    _, both = database.run(lambda keys: keys.put_with_context(b"a", b"2", b""))
    assert (len(first.siblings), len(both.siblings)) == (1, 2)
    assert database.run(lambda keys: keys.state(b"a")) == both
    assert [copy.state for copy in database.run(lambda keys: keys.copies(b"a"))] == [both] \
        if isinstance(database, Alone) else True
    database.run(lambda keys: keys.put(b"a", b"3"))
    after = database.run(lambda keys: keys.state(b"a"))
    assert [sibling.value for sibling in after.siblings] == [b"3"]


def step(rng):
    """A command of one key, and what it shows."""
    key, value, kind = rng.choice(KEYS), b"%d" % rng.randrange(100), rng.randrange(8)
    deadline_ms, looks_first = rng.choice((0, START_MS + rng.randrange(2000))), rng.random() < 0.5

    def command(keys):
        seen = shown(keys, key) if looks_first else None
        if kind < 3:
            keys.put(key, value, deadline_ms)
        elif kind == 3:
            keys.delete(key)
        elif kind == 4 and keys.exists(key):
            keys.annotate(key, keys.get(key), deadline_ms)
        elif kind == 5:
            keys.put_with_context(key, value, b"", deadline_ms=deadline_ms)
        elif kind == 6:
            keys.put_blind(key, value, tombstone=not deadline_ms)
        return seen, shown(keys, key), keys.exists(key), keys.deadline(key)

    return command


@pytest.mark.parametrize("seed", range(20))
def test_the_same_history_shows_the_same(rig, seed):
    rng, twins = random.Random(seed), [Alone(rig), Replicated(rig)]
    for _ in range(150):
        command, ms = step(rng), rng.randrange(20)
        replies = []
        for one in twins:
            one.advance(ms)
            replies.append(one.run(command))
        assert replies[0] == replies[1]
    states = [[winner(one.run(lambda keys, key=key: keys.state(key))) for key in KEYS] for one in twins]
    assert [one and one.value for one in states[0]] == [one and one.value for one in states[1]]
