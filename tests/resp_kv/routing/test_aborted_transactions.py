"""A transaction that is not run leaves nothing behind, and none runs without the WATCH that it was given."""

import pytest

from tests.resp_kv.faulty import nodes
from tests.resp_kv.replicated import parsed

__all__ = ["nodes"]
OVERWRITE = ("MULTI", "SET a stale", "EXEC")


def without_majority(nodes, client, *commands):
    nodes.split([0], [1], [2])
    assert str(nodes.ask(client, *commands)).startswith("NOQUORUM")
    nodes.heal()


@pytest.mark.sampled
@pytest.mark.parametrize("number", range(3))
@pytest.mark.parametrize("between", [(), ("GET a",), ("WATCH {a}other",)])
def test_exec_does_nothing_after_a_watch_without_a_majority(nodes, number, between):
    client = nodes.clients[number]
    without_majority(nodes, client, "WATCH a")
    assert nodes.ask(0, "SET a new") == b"OK"
    assert nodes.ask(client, *between, *OVERWRITE) is None
    assert nodes.ask(0, "GET a") == b"new"
    assert nodes.ask(client, *OVERWRITE) == [b"OK"]


@pytest.mark.parametrize("before", [(), ("WATCH a",)])
def test_exec_does_nothing_after_a_watch_of_several_slots_at_a_low_level(nodes, before):
    pending = nodes.begin(1, "KV.CONSISTENCY WRITE ONE", *before, "WATCH a b", *OVERWRITE)
    assert nodes.finish(pending) is None and str(parsed(pending.output)[-4]).startswith("CROSSSLOT")


@pytest.mark.parametrize("ending", [("UNWATCH",), ("RESET",), ("MULTI", "DISCARD"), ("MULTI", "EXEC"),
                                    ("MULTI", "EXEC too many"), ("MULTI", "NOSUCH", "EXEC")])
def test_a_refused_watch_ends_like_any_other(nodes, ending):
    client = nodes.clients[1]
    without_majority(nodes, client, "WATCH a")
    assert nodes.ask(client, *ending, "WATCH a", *OVERWRITE) == [b"OK"]


@pytest.mark.parametrize("wrong", [("WATCH",), ("MULTI", "WATCH a", "DISCARD")])
def test_a_watch_that_redis_refuses_too_is_ignored(nodes, wrong):
    assert nodes.ask(1, *wrong, *OVERWRITE) == [b"OK"]


@pytest.mark.parametrize("number", range(2))
@pytest.mark.parametrize("protocol", [2, 3])
def test_an_aborted_transaction_selects_no_database(nodes, number, protocol):
    client = nodes.clients[number]
    nodes.ask(client, f"HELLO {protocol}", "SELECT 1", "WATCH a", "MSET a 1 b 2")
    assert nodes.ask(client, "MULTI", "DEL a", "SELECT 0", "EXEC", "RENAME b c") == b"OK"
    assert nodes.ask(client, "MGET a b c") == [b"1", None, b"2"]


def test_a_refused_transaction_selects_no_database(nodes):
    client = nodes.clients[1]
    nodes.ask(client, "SET a zero")
    without_majority(nodes, client, "MULTI", "SELECT 1", "SET a one", "EXEC")
    assert nodes.ask(client, "GET a") == b"zero"


def test_a_pipeline_goes_on_in_the_database_that_its_transaction_has_selected(nodes):
    assert nodes.ask(1, "MULTI", "SELECT 1", "SET a one", "EXEC", "RENAME a b", "GET b") == b"one"


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("keys", ["a", "a b"])
def test_an_unwatch_in_a_transaction_leaves_a_later_watch_alone(nodes, through, keys):
    client = nodes.clients[through]
    nodes.ask(client, "MULTI", "INCR n", "UNWATCH", "EXEC", f"WATCH {keys}")
    assert nodes.ask(2, "SET a other") == b"OK"
    assert nodes.ask(client, "MULTI", "SET a mine", "EXEC") is None
