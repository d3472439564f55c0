"""The checker accepts what one Redis could have done, and nothing else."""

from itertools import combinations, count, permutations
from random import Random

import pytest

from tests.sim.history import NO, OK, UNKNOWN
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole import checker
from tests.sim.whole.checker import check_linearizable
from tests.sim.whole.model import Database
from tests.sim.whole.operation import Form, Operation
from tests.sim.whole.scenario import WholeOptions
from tests.sim.whole.workload import Workload

NUMBERS = count(1)


def sent(connection, start, end, text, reply="OK", result=OK, watch=None):
    """Commands with a semicolon are a transaction."""
    commands = [tuple(command.split()) for command in text.split(";") if command]
    return Operation(next(NUMBERS), Form.TRANSACTION if ";" in text else Form.COMMAND, commands, watch=watch,
                     connection=connection, start_us=start, end_us=end, result=result, reply=reply)


def clock_at(at):
    return Operation(0, Form.TIME, [(str(at),)], start_us=at, end_us=at + 1, result=OK)


def guarded(reply, *others):
    watch = sent(1, 0, 1, "WATCH s0")
    return [watch, *others, sent(1, 8, 9, "SET s1 a;", reply, watch=watch)]


VALID = {
    "concurrent writes in any order": [
        sent(1, 0, 5, "SET s0 a"), sent(2, 1, 9, "SET s0 b"), sent(3, 10, 11, "GET s0", "a")],
    "a pipeline among other commands": [
        sent(1, 0, 9, "INCR n0", 1), sent(1, 0, 9, "INCR n0", 3), sent(2, 1, 2, "INCR n0", 2)],
    "an unknown outcome never takes effect": [
        sent(1, 0, 1, "INCR n0", result=UNKNOWN), sent(2, 2, 3, "INCR n0", 1)],
    "or much later": [
        sent(1, 0, 1, "INCR n0", result=UNKNOWN), sent(2, 2, 3, "INCR n0", 1), sent(2, 4, 5, "INCR n0", 3)],
    "a key expires": [
        clock_at(5), sent(1, 0, 1, "SET s0 a PXAT 5"), sent(1, 2, 3, "GET s0", "a"),
        sent(1, 7, 8, "GET s0", None)],
    "a write breaks a watch": guarded(None, sent(2, 2, 3, "SET s0 a")),
    "a FLUSHDB may, also if the key is missing": guarded(None, sent(2, 2, 3, "FLUSHDB")),
    "a concurrent write may not": guarded(["OK"], sent(2, 2, 9, "SET s0 a")),
}
INVALID = {
    "new, old, new": [
        sent(1, 0, 9, "SET s0 a"), sent(2, 1, 2, "GET s0", "a"), sent(3, 3, 4, "GET s0", None)],
    "a SET overtakes an earlier HSET": [
        sent(1, 0, 9, "HSET h0 a b", 1), sent(1, 0, 9, "SET s0 a"), sent(2, 1, 2, "GET s0", "a"),
        sent(2, 3, 4, "HLEN h0", 0)],
    "a read overtakes an earlier write": [sent(1, 0, 9, "RPUSH l0 a", 1), sent(1, 0, 9, "LLEN l0", 0)],
    "a key survives FLUSHDB": [
        sent(1, 0, 1, "INCR n0", 1), sent(2, 2, 9, "FLUSHDB"), sent(1, 3, 4, "INCR n0", 2),
        sent(1, 10, 11, "GET n0", "2")],
    "a read from the future": [sent(1, 0, 1, "GET s0", "v1"), sent(2, 2, 3, "SET s0 v1")],
    "a value that nobody wrote, after one that was shown early": [
        sent(1, 0, 5, "GET s1", None), sent(1, 1, 9, "SET s0 v1"), sent(2, 2, 3, "GET s0", "v1"),
        sent(2, 10, 11, "GET s0", "v2")],
    "a write is lost": [sent(1, 0, 1, "SADD e0 a", 1), sent(2, 2, 3, "DBSIZE", 0)],
    "an unknown outcome takes effect twice": [
        sent(1, 0, 1, "INCR n0", result=UNKNOWN), sent(2, 2, 3, "GET n0", "2")],
    "or after a later command of its connection": [
        sent(1, 0, 1, "INCR n0", result=UNKNOWN), sent(1, 2, 3, "INCR n0", 1), sent(2, 4, 5, "GET n0", "2")],
    "a refused command takes effect": [sent(1, 0, 1, "INCR n0", result=NO), sent(2, 2, 3, "GET n0", "1")],
    "half of a transaction": [
        sent(1, 0, 9, "SET s0 a; SET s1 b", ["OK", "OK"]), sent(2, 1, 2, "MGET s0 s1", ["a", None])],
    "a key expires early": [clock_at(5), sent(1, 0, 1, "SET s0 a PXAT 5"), sent(1, 2, 3, "GET s0", None)],
    "or late": [clock_at(5), sent(1, 0, 1, "SET s0 a PXAT 5"), sent(1, 7, 8, "GET s0", "a")],
    "a watch misses a write": guarded(["OK"], sent(2, 2, 3, "SET s0 a")),
    "or breaks without one": guarded(None),
}


@pytest.mark.parametrize("name", VALID)
def test_a_linearizable_history_passes(name):
    assert check_linearizable(VALID[name]) is None


@pytest.mark.parametrize("name", INVALID)
def test_an_anomaly_is_found(name):
    with pytest.raises(Anomaly, match="no order explains"):
        check_linearizable(INVALID[name])


def test_a_search_that_is_given_up_is_a_failure(monkeypatch):
    monkeypatch.setattr(checker, "STATES_MAX", 1)
    monkeypatch.setattr(checker, "UNGUIDED_STATES", 0)
    with pytest.raises(Anomaly, match="the search finds no order"):
        check_linearizable(VALID["concurrent writes in any order"])


@pytest.mark.parametrize("unguided_states, first_states", [(0, 2), (0, 5000), (100, 5000)])
def test_the_search_agrees_with_trying_every_order(unguided_states, first_states, monkeypatch):
    monkeypatch.setattr(checker, "FIRST_STATES", first_states)
    monkeypatch.setattr(checker, "UNGUIDED_STATES", unguided_states)
    verdicts = []
    for seed in range(200):
        history = random_history(Random(seed))
        verdicts.append(has_some_order(history))
        try:
            check_linearizable(history)
        except Anomaly:
            assert not verdicts[-1], history
        else:
            assert verdicts[-1], history
    assert 30 < sum(verdicts) < 170


def random_history(random):
    """The replies are those of a random order, which often is not a valid one."""
    workload = Workload(random, WholeOptions(0, families="sl", item_counts=(2,), flushing=0.1), lambda: 99)
    history, watches, ends = [], {}, {}
    for start in range(5):
        connection = random.randrange(3)
        operation = workload.draw(0.7, watches.get(connection))
        if operation.is_watch or operation.watch:
            watches[connection] = operation if operation.is_watch else None
        ends[connection] = max(ends.get(connection, 0), start + random.choice((0, 1, 5)))
        operation.connection, operation.start_us, operation.end_us = connection, start, ends[connection]
        operation.result = random.choice((OK, OK, OK, UNKNOWN))
        history.append(operation)
    database = Database()
    for operation in random.sample(history, len(history)):
        operation.reply = operation.run_on(database)
    return history


def has_some_order(history):
    known = [one for one in history if one.result == OK]
    unknown = [one for one in history if one.result != OK]
    return any(is_valid(order) for size in range(len(unknown) + 1) for applied in combinations(unknown, size)
               for order in permutations((*known, *applied)))


def is_valid(order):
    for first, second in combinations(order, 2):
        if second.done_us < first.start_us or (
                first.connection == second.connection and second.number < first.number):
            return False
    database = Database()
    return all(one.run_on(database) == one.reply or one.result != OK for one in order)
