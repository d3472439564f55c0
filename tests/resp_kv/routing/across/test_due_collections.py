"""A commit stamps its items after the time of its attempt. That must not prolong a collection's life."""

import pytest

from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.between_steps import outcome
from tests.resp_kv.routing.across.five_nodes import begin, five_nodes, multi, stop_before

pytestmark = pytest.mark.usefixtures("marked_reads")

PAIRS = [word for number in range(200) for word in (number, 1)]


@pytest.mark.parametrize(("create", "command", "is_left"), [
    (["HSET", "k", "f", 1], "HSET k new 1", False),
    (["HSET", "k", *PAIRS], "HDEL k 0", False),
    (["HSETEX", "k", "EX", 999, "FIELDS", 200, *PAIRS], "HLEN k", False),
    (["HSETEX", "k", "EX", 999, "FIELDS", 200, *PAIRS], "EXPIRE k 100", True)])
def test_a_waiter_does_not_find_what_has_expired_under_the_mark(create, command, is_left):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        client.pipeline(create, ["PEXPIRE", "k", 100])
        stop, replies = stop_before(cluster, Step.DECIDE, client, multi(command, "EXISTS k", "INCR a"))
        cluster.wait_ms(300)
        waiter = begin(cluster.connect(1), [["PERSIST", "k"]])
        cluster.wait_ms(5)
        assert outcome(cluster, stop, replies)[1:] == [1, 1]
        cluster.wait_until(lambda: waiter)
        assert waiter == [is_left] and client.call("EXISTS", "k") == is_left


@pytest.mark.parametrize("fields", [1, 200])
@pytest.mark.parametrize(("step", "command", "reply"), [
    (Step.HOLD, "EXISTS k", 0), (Step.DECIDE, "EXISTS k", 1), (Step.DECIDE, "HINCRBY k 0 1", 2)])
def test_a_hash_ends_once_with_its_last_field(fields, step, command, reply):
    with five_nodes(settings={"notify-keyspace-events": "Eh"}) as cluster:
        client, listener = cluster.connect(0), cluster.connect(1)
        listener.call("SUBSCRIBE", "__keyevent@0__:hexpired")
        client.call("HSETEX", "k", "PX", 100, "FIELDS", fields, *PAIRS[:2 * fields])
        stop, replies = stop_before(cluster, step, client, multi(command, "INCR a"))
        cluster.wait_ms(300)
        waiter = begin(cluster.connect(1), multi("EXISTS k"))
        cluster.wait_ms(5)
        assert outcome(cluster, stop, replies) == [reply, 1]
        client.call("KV.HPURGE", "k")
        cluster.wait_ms(100)
        assert (waiter, len(listener.messages)) == ([[0]], 1)


@pytest.mark.sampled
@pytest.mark.parametrize("fields", [1, 200])
@pytest.mark.parametrize(("commands", "is_left"), [
    (["HSET k a 1", "PEXPIRE k 100"], False), (["PEXPIRE k 100", "HSET k a 1"], False),
    (["DEL k", "HSET k a 1", "PEXPIRE k 100"], False), (["HSET k a 1", "PEXPIRE k 100", "PERSIST k"], True),
    (["PEXPIRE k 100", "DEL k", "HSET k a 1"], True), (["HSET k a 1", "PEXPIRE k 1000"], True)])
def test_a_deadline_of_the_transaction_itself_may_pass_before_its_commit(fields, commands, is_left):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        client.call("HSET", "k", *PAIRS[:2 * fields])
        stop, replies = stop_before(cluster, Step.DECIDE, client, multi(*commands, "EXISTS k", "INCR a"))
        cluster.wait_ms(300)
        waiter = begin(cluster.connect(1), [["HSETNX", "k", "a", 2]])
        cluster.wait_ms(5)
        assert outcome(cluster, stop, replies)[-2:] == [1, 1]
        cluster.wait_until(lambda: waiter)
        assert waiter == [not is_left]
