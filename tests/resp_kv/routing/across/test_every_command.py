"""Every row of the command table that has keys: on a held key, and inside a transaction across slots.

A whole database with the same data gives the expected replies. The seeds take each row through all nodes and
all sizes of value.
"""

import pytest

from resp_kv.commands.routes import Route
from resp_kv.commands.table import row_of
from resp_kv.resp.encoding import elements_of
from resp_kv.routing.across.parts import Step
from resp_kv.routing.held_reads import SHOWING_DEADLINES
from tests.e2e.differential.episodes import keys_of
from tests.e2e.round_trips.thresholds import FAR_MS
from tests.resp_kv.routing.across import twins
from tests.resp_kv.routing.across.five_nodes import abort, five_nodes, multi, stop_before, stopping
from tests.resp_kv.routing.across.twins import KEYED, SIZES, RawClient, RowCalls, resolved
from tests.sizes import seeds

pytestmark = pytest.mark.slow
LEVELS = {
    "QUORUM": ["PING"], "ONE": ["KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE"],
    "SERIAL": ["KV.CONSISTENCY", "READ", "SERIAL", "WRITE", "SERIAL"], "READONLY": ["READONLY"]}
DRAWS = 8
# Some of their forms look at nothing, or at each replica as it is.
MAY_PASS = {"set", "setex", "psetex", "mset", "msetex", "restore", "restore-asking", "kv.set", "kv.del",
            "kv.where"}
# No form of these has only one key and runs in a transaction across slots.
NOT_INSIDE = (Route.SCRIPT, Route.TWO_DATABASES, Route.WATCH)


def size_of(number):
    return list(SIZES)[number % len(SIZES)]


def is_alike_in_both(words):
    """Return False for a call that names a database, or a pattern of other keys."""
    row = row_of(words)
    return not ((row.route == Route.SORT and any(b"*" in word for word in words[2:]))
                or (row.name == "copy" and b"DB" in map(bytes.upper, words[3:])))


def good_call(whole, calls, size):
    """Run a call in the whole database, if possible one that succeeds. Return the commands that have filled
    its keys, its words and its reply."""
    for _ in range(DRAWS):
        words = next(filter(is_alike_in_both, iter(calls.call, None)))
        filling = [["DEL", *calls.kinds], *calls.filling(words, size)]
        whole.ask_all(multi(*filling))
        reply, _ = whole.ask_all([resolved(whole, words), ["UNWATCH"]])
        if not reply.startswith(b"-"):
            break
    return filling, words, reply


def should_wait(row, level, reply):
    """Return whether a command waits for a held key, or None if that depends on its words or its node."""
    if reply.startswith(b"-") or row.name in MAY_PASS:
        return None
    shows_only_values = "readonly" in row.flags and row.name not in SHOWING_DEADLINES and (
        row.route not in (Route.SCRIPT, Route.VERSIONED))
    return {"ONE": False, "READONLY": None}.get(level, True) if shows_only_values else True


@pytest.mark.parametrize(("level", "seed"), [
    pytest.param(level, seed, marks=() if seed == at < 2 else pytest.mark.long)
    for at, level in enumerate(LEVELS) for seed in range(15)])
@pytest.mark.usefixtures("marked_reads")
def test_on_a_held_key(level, seed):
    rows = [row for row in KEYED if row.name != "move"]        # see test_held_keys.py
    with five_nodes() as cluster:
        spread, whole = RawClient(cluster, 0), RawClient(cluster, 0, ["SELECT", 1])
        twins.load_scripts(spread)
        if seed % 2:                       # commands then look at their keys before and after they run
            spread.ask_all([["CONFIG", "SET", "notify-keyspace-events", "KAm"]])
        fillings, calls, expected = zip(*[good_call(whole, RowCalls(seed, row), size_of(number))
                                          for number, row in enumerate(rows, seed)], strict=True)
        for filling in fillings:
            spread.ask_all(multi(*filling))
        calls = [resolved(spread, words) for words in calls]
        keys = [key for words in calls for key in dict.fromkeys(keys_of(words))]
        clients = [RawClient(cluster, (seed + number) % 5, LEVELS[level]) for number in range(len(rows))]
        stop, ended = stop_before(cluster, Step.DECIDE, cluster.connect(0), multi(["EXISTS", *keys], "DEL a"))
        cluster.wait_ms(20)
        for client, words in zip(clients, calls, strict=True):
            client.send([words])
        cluster.wait_ms(40)
        wrong = [f"{words!r:.300} {'waits' if client.unanswered else 'passes'}"
                 for row, client, words, reply in zip(rows, clients, calls, expected, strict=True)
                 if should_wait(row, level, reply) is (not client.unanswered)]
        stop.go_on()
        wrong += twins.differences(calls, [client.replies()[0] for client in clients], expected)
        cluster.wait_until(lambda: ended)
        cluster.wait_ms(20)
        wrong += twins.differences_in(spread, whole, keys)
        assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize("seed", seeds(12))
def test_a_write_of_several_keys_follows_the_decided_holder_of_one(seed):
    """It may replace a destination without looking at it."""
    rows = [row for row in KEYED if row.is_write and (row.movable_keys or row.last_key != row.first_key)]
    with five_nodes() as cluster:
        spread, whole = RawClient(cluster, seed % 5), RawClient(cluster, 0, ["SELECT", 1])
        twins.load_scripts(spread)
        fillings, calls, _ = zip(*[good_call(whole, RowCalls(seed, row), size_of(number))
                                   for number, row in enumerate(rows, seed)], strict=True)
        holder = multi(*[["PEXPIREAT", keys_of(words)[-(seed % 2)], FAR_MS + 7] for words in calls])
        for client in spread, whole:
            client.ask_all([words for filling in fillings for words in multi(*filling)])
        expected = whole.ask_all([*holder, *calls])[len(holder):]
        stop, _ = stop_before(cluster, Step.COMMIT, cluster.connect(0), holder)
        clients = [RawClient(cluster, seed % 5) for _ in calls]
        for client, words in zip(clients, calls, strict=True):
            client.send([words])
        cluster.wait_ms(40)
        assert any(client.unanswered for client in clients)
        stop.go_on()
        wrong = twins.differences(calls, [client.replies()[0] for client in clients], expected)
        wrong += twins.differences_in(spread, whole, [key for words in calls for key in keys_of(words)])
        assert not wrong, "\n".join(wrong)


def with_one_key(calls):
    """Return a call that a transaction across slots may have."""
    words = next(filter(is_alike_in_both, iter(calls.call, None)))
    keys = keys_of(words)
    return words if calls.row.route == Route.SCATTER and calls.row.name != "json.mset" else [
        keys[0] if word in keys else word for word in words]


def run_after_abort(cluster, client, commands):
    """Return the replies of a transaction whose first attempt is aborted."""
    counts = client.node.router.across.counts
    aborted = counts["aborted_attempts"]
    with stopping(Step.DECIDE) as stop:
        client.send(multi(*commands, "DEL a b c d"))
        cluster.wait_until(lambda: stop.then or not client.unanswered)
    assert stop.then, client.replies()[-1]
    abort(cluster, stop)
    stop.go_on()
    reply = client.replies()[-1]
    assert counts["aborted_attempts"] > aborted
    return elements_of(reply)[:-1]


@pytest.mark.parametrize("seed", seeds(30))
def test_inside_a_transaction(seed):
    rows = [row for row in KEYED if row.route not in NOT_INSIDE and not row.no_multi]
    groups = sorted({row.group for row in rows})
    wrong = []
    with five_nodes() as cluster:
        if seed % 2:
            cluster.connect(0).call("CONFIG", "SET", "notify-keyspace-events", "KAm")
        for turn, group in enumerate(groups, seed):
            hello = ["HELLO", 2 + turn % 2]
            spread, whole = RawClient(cluster, turn % 5, hello), RawClient(cluster, 0, hello, ["SELECT", 1])
            filling, drawn = [], []
            for number, row in enumerate([row for row in rows if row.group == group], seed):
                calls = RowCalls(seed, row)
                drawn += [with_one_key(calls) for _ in range(4)]
                filling += calls.filling(drawn[-1], size_of(number))
            for client in spread, whole:
                assert client.ask_all(multi(*filling))[-1].startswith(b"*")
            found = run_after_abort(cluster, spread, [resolved(spread, words) for words in drawn])
            expected = whole.ask_all(multi(*[resolved(whole, words) for words in drawn]))[-1]
            wrong += twins.differences(drawn, found, elements_of(expected))
            reads = [words for words in drawn if not row_of(words).is_write]
            reads += twins.readers(whole, dict.fromkeys(key for words in drawn for key in keys_of(words)))
            wrong += twins.differences(
                reads, *[elements_of(client.ask_all(multi(*reads))[-1]) for client in (spread, whole)])
    assert not wrong, "\n".join(wrong)
