"""Transactions and locks while nodes disagree about who coordinates. Node 0 is the first replica."""

from contextlib import closing

import pytest

from resp_kv.routing.blocking.waiters import RENEW_MS
from tests.resp_kv.faulty import FaultyNodes, nodes, transfer
from tests.resp_kv.rig import ReplyError

__all__ = ["nodes"]
SERIAL = "KV.CONSISTENCY READ SERIAL WRITE SERIAL"
DELAYS_MS = (0, 200, 500, 2000)            # before, around and after the end of leases
TEN_BY_EXEC = ("MULTI", "SET {t}a 90", "SET {t}b 110", "EXEC")


def race(nodes, *senders):
    """Let each (client, *commands) begin before any frame of the others arrives. Return the last replies."""
    nodes.lose_frames(lambda frame: True)
    pending = [nodes.begin(*sender) for sender in senders]
    nodes.lose_frames()
    nodes.queue += nodes.lost
    nodes.lost = []
    return [nodes.finish(one) for one in pending]


def cut_first_link(nodes, delay_ms):
    nodes.split([0, 2], [1, 2])
    nodes.wait_ms(delay_ms)


def carries(value):
    return lambda frame: frame.source == 0 and value in frame.body


@pytest.mark.parametrize("first", [(), ("SELECT 1",), (SERIAL,)], ids=["tag", "whole database", "serial"])
@pytest.mark.parametrize("ten", [(transfer("a", "b", 10),), TEN_BY_EXEC], ids=["script", "exec"])
def test_a_transfer_of_a_coordinator_that_is_cut_off_is_whole_or_absent(nodes, first, ten):
    nodes.open_accounts(*first)
    nodes.lose_frames(carries(b"110"))
    pending = nodes.begin(0, *first, *ten)
    assert nodes.lost
    nodes.split([1, 2])
    assert isinstance(nodes.finish(pending), ReplyError)
    assert nodes.ask(1, *first, transfer("b", "c", 1)) == b"OK"
    assert nodes.balances(*first) in ((100, 99, 101), (90, 109, 101))


@pytest.mark.parametrize("delay_ms", DELAYS_MS)
def test_transfers_at_both_ends_of_a_cut_link_are_whole(nodes, delay_ms):
    nodes.open_accounts()
    cut_first_link(nodes, delay_ms)
    replies = race(nodes, (0, transfer("a", "b", 10)), (1, transfer("b", "c", 1)))
    assert (nodes.balances(), replies) == ((90, 109, 101), [b"OK", b"OK"])


@pytest.mark.parametrize("delay_ms", DELAYS_MS)
def test_one_exec_succeeds_after_a_watch_at_both_ends_of_a_cut_link(nodes, delay_ms):
    nodes.open_accounts()
    cut_first_link(nodes, delay_ms)
    clients = nodes.clients[:2]
    assert [nodes.ask(client, "WATCH {t}a", "GET {t}a") for client in clients] == [b"100", b"100"]
    replies = race(nodes, *[(client, "MULTI", "SET {t}a 101", "EXEC") for client in clients])
    assert replies in ([[b"OK"], None], [None, [b"OK"]])


@pytest.mark.parametrize("delay_ms", DELAYS_MS)
def test_a_lock_has_one_holder_at_both_ends_of_a_cut_link(nodes, delay_ms):
    nodes.open_accounts()
    cut_first_link(nodes, delay_ms)
    replies = race(nodes, (0, "SET lock x NX PX 60000"), (1, "SET lock y NX PX 60000"))
    assert replies in ([b"OK", None], [None, b"OK"])


@pytest.mark.parametrize("is_noticed", [True, False], ids=["broken", "silent"])
def test_serial_commands_are_served_at_a_node_that_does_not_reach_the_first_replica(nodes, is_noticed):
    """The first replica stays busy."""
    def increment(number):
        pending = nodes.begin(number, SERIAL, "INCR n")
        nodes.wait_until(lambda: nodes.ask(0, SERIAL, "INCR busy") > 0 and pending.is_done())
        return nodes.finish(pending)

    assert increment(2) == 1
    if is_noticed:
        nodes.split([0, 1], [1, 2])
    else:
        nodes.lose_frames(lambda frame: {frame.source, frame.target} == {0, 2})
    assert [increment(2) for _ in range(3)] == [2, 3, 4]


def test_a_lock_that_was_read_at_serial_is_not_replaced_by_an_earlier_attempt(nodes):
    """Each attempt stays on its own coordinator, and times out."""
    def attempt(number, token):
        nodes.lose_frames(lambda frame: frame.source == number and token.encode() in frame.body)
        assert isinstance(nodes.ask(number, SERIAL, f"SET lock {token} NX"), ReplyError)

    attempt(0, "token-x")
    nodes.split([1, 2])
    attempt(1, "token-y")
    nodes.lose_frames()
    nodes.split([0, 2])
    shown = nodes.ask(0, SERIAL, "GET lock")
    assert shown in (b"token-x", None)
    nodes.repair()
    assert [nodes.ask(number, SERIAL, "GET lock") for number in range(3)] == [shown] * 3


def test_an_idle_leader_serves_its_next_command_after_one_link_has_gone_silent(nodes):
    """Node 2 does not hear that the last entry is complete, so it calls an election to finish it."""
    assert nodes.ask(0, "INCR n") == 1
    nodes.lose_frames(lambda frame: {frame.source, frame.target} == {0, 2})
    nodes.wait_ms(3000)
    assert nodes.ask(0, "INCR n") == 2


@pytest.mark.parametrize("emptied", range(3))
def test_no_command_fails_while_a_node_with_an_empty_disk_is_refilled(nodes, emptied):
    commands, healthy = ("INCR n", "HINCRBY h f 1", "LPUSH l x"), (emptied + 1) % 3
    assert [nodes.ask(healthy, command) for command in commands] == [1, 1, 1]
    nodes.split({0, 1, 2} - {emptied})
    nodes.restart(emptied, wipe=True)
    nodes.heal()
    assert nodes[emptied].whole.repairer.replica.is_refilling(0)
    for count in range(2, 30):
        assert [nodes.ask(healthy, command) for command in commands] == [count] * 3
        assert nodes.ask(healthy, f"HSET h f{count} 1") == 1
        nodes.wait_ms(100)


@pytest.mark.parametrize("through", [0, 3], ids=["replica", "fallback"])
@pytest.mark.parametrize("deciding", [
    ("SET {t}lock x NX",), (transfer("a", "b", 10),), TEN_BY_EXEC, ("WATCH {t}a",),
], ids=["set nx", "script", "exec", "watch"])
def test_fallbacks_serve_an_increment_but_no_command_that_decides(tmp_path, through, deciding):
    with closing(FaultyNodes(tmp_path, 5, [0, 1, 2])) as five:
        for node in five:
            node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
            node.whole.hints.bytes_max, node.whole.hints.window_ms = 1 << 20, 60_000
        five.open_accounts()
        five.wait_ms(2500)                 # the leases of node 0 have ended
        five.split([0, 3, 4])
        refusal = str(five.ask(through, *deciding))
        assert refusal.startswith("NOQUORUM") and "nothing was done" in refusal
        assert five.ask(through, "INCR {t}c") == 101
        assert (five.balances(), five.ask(through, "GET {t}lock")) == ((100, 100, 101), None)


def test_an_error_does_not_count_a_replica_that_is_refilled(nodes):
    nodes.open_accounts()
    nodes.mute_leader()
    nodes.restart(1, wipe=True)
    nodes.lose_frames(lambda frame: 2 in (frame.source, frame.target))
    pending = nodes.begin(0, "INCR {t}a")
    nodes.split([0, 1], [2])
    assert "2 responses were required but only 1 replica responded" in str(nodes.finish(pending))


@pytest.mark.parametrize("reader", [1, 2])
@pytest.mark.parametrize("early", range(4))
def test_mget_of_one_slot_sees_all_of_a_transaction_or_nothing(nodes, reader, early):
    """Only the first frames of the reader arrive before the transaction, which its own replica gets late."""
    nodes.open_accounts()
    nodes.lose_frames(lambda frame: reader in (frame.source, frame.target))
    pending = nodes.begin(reader, "MGET {t}a {t}b")
    asked, nodes.lost = nodes.lost, []
    nodes.deliver_late(asked[:early])
    answered, nodes.lost = nodes.lost, []
    assert nodes.ask(0, *TEN_BY_EXEC) == [b"OK", b"OK"]
    nodes.lose_frames()
    nodes.deliver_late(answered + asked[early:] + nodes.lost)
    assert nodes.finish(pending) in ([b"100", b"100"], [b"90", b"110"])


@pytest.mark.parametrize("waiting, pushing", [(1, 0), (2, 1)])
def test_a_blocked_client_is_served_although_its_coordinator_misses_the_push(nodes, waiting, pushing):
    cut_first_link(nodes, 500)
    popping = nodes.begin(waiting, "BLPOP q 0")
    nodes.wait_ms(1000)
    assert nodes.ask(pushing, "RPUSH q job") == 1
    nodes.wait_ms(RENEW_MS + 1000)
    assert popping.is_done() and nodes.finish(popping) == [b"q", b"job"]


@pytest.mark.parametrize("waiting", [1, 2])
def test_a_blocked_client_follows_the_commands_of_its_node_away_from_a_frozen_leader(nodes, waiting):
    popping = nodes.begin(waiting, "BLPOP q 0")
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    probing = [nodes.begin(number, "INCR n") for number in (1, 2)]
    nodes.wait_ms(1700)
    assert all(pending.is_done() for pending in probing)
    pushing = nodes.begin(1, "RPUSH q job")
    nodes.wait_ms(300)
    assert pushing.is_done() and popping.is_done() and nodes.finish(popping) == [b"q", b"job"]


def test_a_node_with_only_blocked_clients_notices_a_frozen_leader(nodes):
    popping = nodes.begin(2, "BLPOP q 0")
    nodes.wait_ms(1000)
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    probing = nodes.begin(1, "INCR n")
    nodes.wait_ms(1700)
    assert probing.is_done()
    pushing = nodes.begin(1, "RPUSH q job")
    nodes.wait_ms(300)
    assert pushing.is_done() and popping.is_done() and nodes.finish(popping) == [b"q", b"job"]
