"""The failure benchmark's arithmetic: what it makes of what clients saw."""

from unittest.mock import Mock

import pytest
import redis

from benchmarks.failure import overload
from tests.e2e.counters import UNHARMED, Counters


@pytest.mark.parametrize("numbers, first_read, harm", [
    ([1, 2], redis.ConnectionError(), {"closed": 1}),
    ([1, 2], redis.ResponseError("TIMEOUT"), {"errors": ["TIMEOUT"]}),
    ([1, 2], [None, None], {"errors": ["MGET does not show 1"]}),
    ([redis.ConnectionError(), 2], [b"2", b"2"], {"closed": 1, "repeated": 1})])
def test_only_a_write_that_ran_twice_counts_as_repeated(numbers, first_read, harm):
    client = Mock(incr=Mock(side_effect=numbers), mget=Mock(side_effect=[first_read, [b"2", b"2"]]))
    counters = Counters([client], "key", ["MGET"])
    for _ in numbers:
        counters[0].count()
    assert counters.harm() == UNHARMED | harm


def test_an_overloaded_cluster_may_be_slow_but_must_keep_its_connections_and_leader():
    row = {"commands a second": 1, **dict.fromkeys(overload.WANTED_NONE, 0), **UNHARMED}
    assert overload.missed(row) == []
    assert overload.missed(row | {"new terms of the whole database": 2, "closed": 1}) == [
        "overload: new terms of the whole database: 2", "overload: closed: 1"]
