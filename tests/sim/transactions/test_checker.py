"""The checker accepts what a single Redis could have done, and names each kind of anomaly."""

import pytest

from tests.sim.history import NO, OK, UNKNOWN
from tests.sim.transactions.checker import Anomaly, Operation, check_lock, check_serializable


def operation(number, start, end, writes="", result=OK, balances=None, is_leaderless=False, **reads):
    postings = dict.fromkeys(writes, 5)
    return Operation(number, start, end, result, postings, reads, balances or {}, is_leaderless)


def lock(number, start, end, token=None, holder=None, result=OK):
    return Operation(number, start, end, result, token=token or number, holder=holder)


@pytest.mark.parametrize("history, journals", [
    pytest.param([operation(1, 0, 9, "ab", a=(2,)), operation(2, 1, 2, "a", a=0),
                  operation(3, 10, 11, a=(2, 1), b=(1,), balances={"a": 10})],
                 {"a": (2, 1), "b": (1,)}, id="concurrent operations in any order"),
    pytest.param([operation(1, 0, 1, "a", UNKNOWN), operation(2, 2, 3, "a", a=())], {"a": (2, 1)},
                 id="an unknown outcome takes effect later"),
    pytest.param([operation(1, 0, 1, "a", UNKNOWN, a=(7,)), operation(2, 2, 3, "a", NO)], {"a": ()},
                 id="or never"),
    pytest.param([operation(1, 0, 1, "n", UNKNOWN), operation(2, 2, 3, "n", n=1), operation(3, 4, 5, n=2)],
                 {"n": 2}, id="an unknown increment fills a gap"),
    pytest.param([operation(1, 0, 9, "a"), operation(2, 1, 2, a=(1,), is_leaderless=True),
                  operation(3, 3, 4, a=(), is_leaderless=True)], {"a": (1,)},
                 id="plain reads disagree about a write in flight"),
])
def test_a_serializable_history_passes(history, journals):
    assert check_serializable(history, journals) is None


@pytest.mark.parametrize("history, journals, what", [
    ([operation(1, 0, 1, "a")], {"a": ()}, "is lost"),
    ([operation(1, 0, 1, "a")], {"a": (1, 1)}, "twice"),
    ([operation(1, 0, 1, "a")], {"a": (1, 2)}, "nobody wrote"),
    ([operation(1, 0, 1, "a", NO)], {"a": (1,)}, "refused took effect"),
    ([operation(1, 0, 1, "ab", UNKNOWN)], {"a": (1,), "b": ()}, "half of a transaction"),
    ([operation(1, 0, 1, "a", UNKNOWN), operation(2, 0, 1, a=(1,))], {"a": ()}, "never committed"),
    ([operation(1, 0, 9, "a"), operation(2, 0, 9, "a"), operation(3, 0, 9, a=(2,))], {"a": (1, 2)},
     "never committed"),
    ([operation(1, 0, 9, "a", a=()), operation(2, 0, 9, "a", a=())], {"a": (1, 2)}, "not based on"),
    ([operation(1, 0, 1, "a"), operation(2, 2, 3, a=(), is_leaderless=True)], {"a": (1,)}, "misses"),
    ([operation(1, 0, 1, "a"), operation(2, 0, 1, a=(1,), balances={"a": 0})], {"a": (1,)}, "balance"),
    ([operation(1, 0, 9, "n", n=0), operation(2, 0, 9, "n", n=0)], {"n": 2}, "same reply"),
    ([operation(1, 0, 1, "n", NO)], {"n": 1}, "more than was added"),
    ([operation(1, 0, 9, "n", n=0), operation(2, 0, 9, "n", n=1)], {"n": 1}, "is lost"),
    pytest.param([operation(1, 0, 9, "ab"), operation(2, 0, 9, a=(1,), b=())], {"a": (1,), "b": (1,)},
                 "no serial order", id="half of a transaction is seen"),
    pytest.param([operation(1, 0, 9, "a", b=()), operation(2, 0, 9, "b", a=())], {"a": (1,), "b": (2,)},
                 "no serial order", id="write skew"),
    pytest.param([operation(1, 0, 9, "a"), operation(2, 1, 2, a=(1,)), operation(3, 3, 4, a=())], {"a": (1,)},
                 "no serial order", id="a read goes back in time"),
    pytest.param([operation(1, 0, 1, "a"), operation(2, 2, 3, "a", UNKNOWN)], {"a": (2, 1)},
                 "no serial order", id="an effect before its command"),
])
def test_an_anomaly_is_found(history, journals, what):
    with pytest.raises(Anomaly, match=what):
        check_serializable(history, journals)


def test_a_lock_passes_from_one_holder_to_the_next():
    history = [lock(1, 0, 1, result=UNKNOWN), lock(2, 2, 3, holder=1), lock(3, 4, 5, 1, result=UNKNOWN),
               lock(4, 6, 7), lock(5, 8, 9, 1, holder=4), lock(6, 10, 20, 4, holder=4), lock(7, 11, 12)]
    assert check_lock(history) is None


@pytest.mark.parametrize("history, what", [
    ([lock(1, 0, 5), lock(2, 0, 5)], "two holders"),
    ([lock(1, 0, 1), lock(2, 2, 3, 1, result=NO), lock(3, 4, 5)], "two holders"),
    ([lock(1, 0, 1, result=UNKNOWN), lock(2, 2, 3, result=UNKNOWN), lock(3, 4, 5, holder=1),
      lock(4, 6, 7, holder=2)], "two holders"),
    ([lock(1, 0, 1, result=NO), lock(2, 2, 3, holder=1)], "refused took effect"),
    ([lock(1, 0, 1), lock(2, 2, 9, 1, holder=1), lock(3, 2, 9, 1, holder=1)], "released twice"),
    ([lock(1, 0, 1), lock(2, 2, 3, 1, holder=1), lock(3, 4, 5, holder=1)], "come back"),
    ([lock(1, 0, 1), lock(2, 2, 3, 1)], "not found"),
])
def test_a_broken_lock_is_found(history, what):
    with pytest.raises(Anomaly, match=what):
        check_lock(history)


def test_an_operation_that_was_cut_off_must_not_follow_a_later_one():
    history = [operation(1, 0, 1, "a", UNKNOWN), operation(2, 2, 3, "a")]
    history[0].is_cut_off = True
    assert check_serializable(history, {"a": (1, 2)}) is check_serializable(history, {"a": (2,)}) is None
    with pytest.raises(Anomaly, match="no serial order"):
        check_serializable(history, {"a": (2, 1)})


def test_a_read_cuts_an_unknown_outcome_off():
    write, read = operation(1, 0, 1, "a", UNKNOWN), Operation(2, 2, 3, OK, reads={"a": ()})
    assert check_serializable([write, read], {"a": (1,)}) is None
    write.is_cut_off = True
    with pytest.raises(Anomaly, match="no serial order"):
        check_serializable([write, read], {"a": (1,)})
