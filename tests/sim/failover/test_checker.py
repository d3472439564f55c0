"""The register's checker accepts what a single Redis could have done, and names each kind of anomaly."""


import pytest

from tests.sim.failover.checker import RegisterOperation, check_register
from tests.sim.history import NO, OK, UNKNOWN
from tests.sim.transactions.checker import Anomaly


def plain_set(number, start, end, result=OK):
    value = (number,) if result == OK else None
    return RegisterOperation(number, start, end, result, kind="set", value=value)


def append(number, start, end, *before, result=OK):
    value = (*before, number) if result == OK else None
    return RegisterOperation(number, start, end, result, kind="append", value=value)


def read(number, start, end, *value):
    return RegisterOperation(number, start, end, OK, kind="read", value=value)


@pytest.mark.parametrize("history", [
    pytest.param([append(1, 0, 9, 0), plain_set(2, 1, 2), read(3, 10, 11, 2)], id="an append before a SET"),
    pytest.param([append(1, 0, 9, 2), plain_set(2, 1, 2), read(3, 10, 11, 2, 1)], id="or after it"),
    pytest.param([plain_set(1, 0, 1, UNKNOWN), read(2, 2, 3, 0), read(3, 4, 5, 1)],
                 id="an unknown outcome takes effect later"),
    pytest.param([plain_set(1, 0, 5), plain_set(2, 0, 5), read(3, 1, 2, 2), read(4, 6, 7, 1)],
                 id="concurrent SETs in any order"),
])
def test_a_linearizable_history_passes(history):
    assert check_register(history) is None


@pytest.mark.parametrize("history, what", [
    ([append(1, 0, 9, 0), plain_set(2, 1, 2), read(3, 10, 11, 0, 1)], "a SET was lost"),
    ([plain_set(1, 0, 9), plain_set(2, 1, 2), read(3, 0, 1, 1), read(4, 3, 4, 2), read(5, 5, 6, 1)],
     "came back"),
    ([append(1, 0, 1, result=UNKNOWN), read(2, 2, 3, 0, 1, 1)], "twice"),
    ([append(1, 0, 9, 0), append(2, 0, 9, 0)], "built on the same value"),
    ([append(1, 0, 1, result=NO), read(2, 2, 3, 0, 1)], "refused took effect"),
    ([append(1, 0, 1, 0), read(2, 2, 3, 0)], "misses a write"),
])
def test_an_anomaly_is_found(history, what):
    with pytest.raises(Anomaly, match=what):
        check_register(history)


@pytest.mark.parametrize("others", [
    [append(2, 1, 2, 1), append(3, 3, 4, 1), read(4, 10, 11, 1, 3)],
    [append(2, 1, 2, 1), read(3, 10, 11, 1)],
    [append(2, 1, 20, 1), read(3, 10, 11, 1), append(4, 12, 13, 1)],
    [read(2, 1, 2, 1), plain_set(3, 3, 4), read(4, 5, 6, 3), read(5, 10, 11, 1)],
    [append(2, 10, 11, 1), read(3, 12, 13, 1)],
    [append(2, 10, 11, 1), append(3, 12, 13, 1)],
    [plain_set(2, 10, 11), read(3, 12, 13, 1)],
    [read(2, 10, 11, 0)],
])
def test_a_set_is_neither_repeated_nor_lost(others):
    with pytest.raises(Anomaly):
        check_register([plain_set(1, 0, 9), *others])
