"""After a failed check, an attempt pins its keys. So it ends beside writers, and delays them briefly."""

from contextlib import contextmanager
from itertools import groupby
from random import Random

import pytest

from cluster.atomic import mark_waits
from resp_kv.routing.across import scheduler
from resp_kv.routing.across.detours import Detours
from resp_kv.routing.across.parts import Header, Share, Step, new_part
from resp_kv.routing.across.transaction import Transaction
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.across.between_steps import outcome, stored_bytes
from tests.resp_kv.routing.across.five_nodes import begin, five_nodes, multi, stop_before

KEYS = [f"k{number}" for number in range(200)]
READER = multi(*[f"GET {key}" for key in KEYS])
WRITER = multi(*[f"SET {key} t" for key in KEYS])
MIXED = multi(*[f"GET {key}" for key in KEYS], "INCR n")
REMEDIES = "transaction=False.* a whole database.*; nothing was done$"


@pytest.fixture
def pinning(monkeypatch):
    monkeypatch.setattr(Transaction, "pins_keys", True)


def total(cluster, name):
    return sum(machine.node.router.across.stats()[f"cross_slot_{name}"]
               for machine in cluster.machines if machine.running)


@contextmanager
def steady(cluster, command_of, pause_ms=0.1, level="QUORUM"):
    """Other clients send `command_of(key)` at a fixed pace. Yields their replies, each with its latency."""
    def send():
        idle = [client for client in clients if not client.awaited]
        if idle and not done:
            began_us = cluster.loop.now_us
            random.choice(idle).ask([command_of(random.choice(KEYS)).split()], lambda reply: replies.append(
                (reply, (cluster.loop.now_us - began_us) / 1000)))
        if not done:
            cluster.loop.call_later(pause_ms, send)

    clients, replies, done, random = [cluster.connect(node % 5) for node in range(40)], [], [], Random(1)
    for client in clients:
        client.call("KV.CONSISTENCY", "WRITE", level)
    send()
    yield replies
    done.append(True)
    cluster.wait_until(lambda: not any(client.awaited for client in clients))
    assert replies and not any(isinstance(reply, ReplyError) for reply, _ in replies)


@pytest.mark.parametrize("others", ["SET {} 1", "INCR {}", "DEL {}"])
@pytest.mark.parametrize("commands", [READER, WRITER, MIXED], ids=["reader", "writer", "mixed"])
def test_the_second_try_ends_beside_writers(commands, others):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        client.call("MSET", *[word for key in KEYS for word in (key, 1)])
        others = others if commands is not WRITER else others.replace("INCR {}", "APPEND {} 1")
        with steady(cluster, others.format):
            assert len(client.pipeline(*commands)) == len(commands) - 2
        assert total(cluster, "attempts") <= (0 if commands is READER else 2)
        cluster.wait_ms(20)
        assert total(cluster, "pinned_keys") == 0


@pytest.mark.parametrize("commands", [WRITER, MIXED], ids=["writer", "mixed"])
def test_the_first_try_ends_if_many_keys_were_being_set_before(commands):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        with steady(cluster, "SET {} 1".format):
            cluster.wait_ms(50)
            assert len(client.pipeline(*commands)) == len(commands) - 2
        assert total(cluster, "attempts") == 1
        cluster.wait_ms(20)
        assert total(cluster, "pinned_keys") == 0


@pytest.mark.parametrize(("count", "pause_ms"), [(5, 0), (len(KEYS), 1500)], ids=["few", "quiet"])
def test_a_first_try_pins_no_other_keys(count, pause_ms):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        client.pipeline(*[("SET", key, 1) for key in KEYS])
        cluster.wait_ms(pause_ms)
        stop_before(cluster, Step.CHECK, client, multi(*[f"SET {key} t" for key in KEYS[:count]]))
        assert total(cluster, "pinned_keys") == 0


def test_readers_at_all_nodes_take_turns_beside_writers():
    with five_nodes() as cluster, steady(cluster, "SET {} 1".format):
        replies = [begin(cluster.connect(node % 5), READER) for node in range(10)]
        cluster.wait_until(lambda: all(replies))
        assert all(len(reply) == len(KEYS) for (reply,) in replies)
        assert total(cluster, "attempts") == 0


@pytest.mark.parametrize("commands", [READER, MIXED], ids=["reader", "mixed"])
def test_keys_that_keep_expiring_are_seen_at_one_time(commands):
    with five_nodes(delay_ms=2) as cluster:
        client = cluster.connect(0)
        first_ms = cluster.machines[0].node.coordinator.clock.now_ms + 500
        client.pipeline(*[("SET", key, 1, "PXAT", first_ms + number) for number, key in enumerate(KEYS)])
        cluster.wait_until(lambda: cluster.machines[0].node.coordinator.clock.now_ms > first_ms)
        values = client.pipeline(*commands)[:len(KEYS)]
        gone = values.count(None)
        assert 0 < gone < len(KEYS) and values[:gone] == [None] * gone


@pytest.mark.parametrize("commands", [READER, MIXED], ids=["reader", "mixed"])
def test_one_key_whose_writes_pass_pins_starves_nothing(commands):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        with steady(cluster, lambda _: "SET k7 1", level="ONE"):
            assert len(client.pipeline(*commands)) == len(commands) - 2


@pytest.mark.parametrize("node", range(5))
def test_a_plain_write_waits_for_the_check(pinning, node):
    with five_nodes() as cluster:
        stop, replies = stop_before(cluster, Step.VALIDATE, cluster.connect(0), multi("GET a", "GET b"))
        written = begin(cluster.connect(node), [("SET", "a", 1)])
        cluster.wait_ms(500)
        assert not written and cluster.connect(node).call("GET", "a") is None
        assert outcome(cluster, stop, replies) == [None, None]
        cluster.wait_ms(10)
        assert written == [b"OK"] and cluster.connect(node).call("GET", "a") == b"1"


@pytest.mark.parametrize("node", range(5))
def test_it_passes_within_a_second_and_the_check_notices(pinning, node):
    with five_nodes() as cluster:
        stop, replies = stop_before(cluster, Step.VALIDATE, cluster.connect(0), multi("GET a", "GET b"))
        writer = cluster.connect(node)
        assert writer.call("SET", "a", 1) == b"OK" and 500 < writer.took_ms < 1000
        assert writer.call("SET", "a", 2) == b"OK" and writer.took_ms < 10
        assert outcome(cluster, stop, replies) == [b"2", None]


@pytest.mark.parametrize("choice", ["WRITE ONE", "WRITE ALL", "TIMEOUT 100"])
def test_a_write_that_cannot_wait_in_the_log_passes_at_once(pinning, choice):
    with five_nodes() as cluster:
        stop_before(cluster, Step.VALIDATE, cluster.connect(0), multi("GET a", "GET b"))
        for writer in map(cluster.connect, range(5)):
            writer.call("KV.CONSISTENCY", *choice.split())
            assert writer.call("SET", "a", 1) == b"OK" and writer.took_ms < 10


def test_a_plain_write_passes_if_too_many_wait(pinning, monkeypatch):
    with five_nodes() as cluster:
        stop_before(cluster, Step.VALIDATE, cluster.connect(0), multi("GET a", "GET b"))
        monkeypatch.setattr(mark_waits, "WAITERS_MAX", 0)
        assert cluster.connect(1).call("MSET", "a", 1, "{a}b", 1) == b"OK"


@pytest.mark.parametrize("is_pin", [False, True], ids=["detour", "pin of a former leader"])
def test_no_write_is_repeated_that_the_leader_has_shown(is_pin):
    with five_nodes(delay_ms=1) as cluster:
        leader, *followers = replicas = cluster.replicas_of("a")
        writers = [cluster.connect(node) for node in range(5) if node not in replicas]
        reader, replies, shown = cluster.connect(leader), [], [b"1"]
        reader.call("INCR", "a")
        cluster.load([reader], lambda _: [("GET", "a")], 500, 10)      # which gets it the lease
        key = cluster.key_named(0, "a", "plain").stored
        for pins in (cluster.machines[node].node.router.across.pins for node in followers):
            if is_pin:
                pins.add(Header(), new_part(0, [Share(key, 0)]), True)
            else:
                pins.add_detour([key])
        for number, writer in enumerate(writers):
            cluster.loop.call_later(number, writer.ask, [("SET", "a", f"v{number}")], replies.append)
        while len(replies) < len(writers):
            shown.append(reader.call("GET", "a"))
            cluster.wait_ms(0.1)
        values = [value for value, _ in groupby(shown)]
        assert len(values) == len(set(values)) > 1


def test_a_detour_lets_a_write_pass_that_another_replica_has_stored():
    with five_nodes(lease_reads=False) as cluster:
        leader, *followers = cluster.replicas_of("a")
        client, key = cluster.connect(leader), cluster.key_named(0, "a", "plain").stored
        for node in followers:
            cluster.machines[node].node.router.across.pins.add_detour([key])
        with cluster.counting() as traffic:
            client.call("SET", "a", 1)
        assert traffic.frame_count(kinds="W") <= len(followers)


def test_detours_that_fail_at_once_hold_up_no_attempt(pinning):
    with five_nodes() as cluster:
        stop, _ = stop_before(cluster, Step.VALIDATE, cluster.connect(0), multi("GET a", "GET b"))
        node, ended = cluster.machines[0].node, []
        node.coordinator.clock.agreed = False
        Detours(node.router, stop.requests).start(lambda: ended.append(True))
        assert ended


@pytest.mark.parametrize("write", ["INCR a", "HSET a f 1", "SET a 1 NX"])
def test_a_logged_write_waits_as_long_as_the_attempt_lasts(pinning, write):
    with five_nodes() as cluster:
        stop, replies = stop_before(cluster, Step.CHECK, cluster.connect(0), multi("EXISTS a", "INCR b"))
        written = begin(cluster.connect(1), [write.split()])
        cluster.wait_ms(1500)
        assert not written
        assert outcome(cluster, stop, replies) == [0, 1]
        cluster.wait_until(lambda: written)
        assert written[0] in (1, b"OK")


def test_pins_end_when_the_node_of_their_attempt_dies(pinning):
    with five_nodes() as cluster:
        origin = min(set(range(5)) - set(cluster.replicas_of("a")))
        stop_before(cluster, Step.VALIDATE, cluster.connect(origin), multi("GET a", "GET b"))
        cluster.machines[origin].crash(False)
        writer = cluster.connect(cluster.replicas_of("a")[0])
        assert writer.call("INCR", "a") == 1 and writer.took_ms < 2000
        cluster.wait_until(lambda: not total(cluster, "pinned_keys"))


def test_a_reader_with_pins_stores_nothing(pinning):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        client.pipeline(*READER)           # which elects the leaders
        before = stored_bytes(cluster)
        client.pipeline(*READER)
        read = stored_bytes(cluster)
        assert read - before <= stored_bytes(cluster) - read + 500


def test_a_changed_watch_is_found_before_any_key_is_marked():
    with five_nodes() as cluster:
        client = cluster.connect(0)
        client.call("WATCH", "a")
        cluster.connect(1).call("SET", "a", 1)
        assert client.pipeline(*multi("INCR b", "INCR c", "INCR d")) is None
        for key in (cluster.key_named(0, name, "plain").stored for name in "bcd"):
            assert not any(machine.node.record(key) for machine in cluster.machines)


def test_the_watch_of_a_missing_key_outlasts_repair_while_its_transaction_waits():
    with five_nodes(repair_interval_ms=500, write_ms=6000) as cluster:
        stop, _ = stop_before(cluster, Step.CHECK, cluster.connect(0), multi("INCR b", "INCR c"))
        replies = begin(cluster.connect(0), [["WATCH", "a"], *multi("INCR b")])
        cluster.wait_ms(12_000)
        assert outcome(cluster, stop, replies) == [2]


def test_no_retry_begins_after_its_client_has_gone():
    with five_nodes() as cluster:
        client, other = cluster.connect(0), cluster.connect(1)
        stop, _ = stop_before(cluster, Step.CHECK, client, multi("SET a old", "SET b old"))
        client.close()
        other.call("MSET", "a", "new", "b", "new")
        stop.go_on()
        cluster.wait_ms(3000)
        assert other.call("MGET", "a", "b") == [b"new", b"new"]


def test_the_later_transactions_of_a_closed_connection_are_dropped():
    with five_nodes() as cluster:
        client = cluster.connect(0)
        stop, _ = stop_before(cluster, Step.CHECK, client, multi("SET a 1", "SET b 1"))
        begin(client, multi("SET a 2", "SET c 2"))
        cluster.wait_until(lambda: total(cluster, "queued_transactions"))
        client.close()
        stop.go_on()
        cluster.wait_ms(3000)
        assert cluster.connect(1).call("MGET", "a", "b", "c") == [b"1", b"1", None]


def test_a_transaction_whose_only_write_is_refused_keeps_its_place():
    with five_nodes() as cluster:
        client = cluster.connect(0)
        stop, _ = stop_before(cluster, Step.HOLD, client, multi("SET a 1", "SET b 1"))
        replies = begin(client, multi("MSET c 1 d 1 e", "GET a", "GET b"))
        cluster.wait_ms(50)
        assert outcome(cluster, stop, replies)[1:] == [b"1", b"1"]


@pytest.mark.parametrize("has_writers", [False, True])
def test_the_transactions_of_one_connection_are_joined_in_their_order(has_writers):
    with five_nodes() as cluster:
        client = cluster.connect(0)
        commands = [words for key in KEYS for words in multi(f"SET {key} t", f"RPUSH index {key}")]
        with steady(cluster, ("SET {} 1" if has_writers else "GET other").format):
            listed, _ = client.pipeline(*commands, *multi("LRANGE index 0 -1", "GET k0"))
        assert listed == [key.encode() for key in KEYS]
        assert total(cluster, "attempts") <= 4


def test_transactions_that_cannot_be_joined_do_not_time_out_behind_each_other(monkeypatch):
    monkeypatch.setattr(scheduler, "JOINED_KEYS_MAX", 2)
    with five_nodes(delay_ms=50) as cluster:
        commands = [words for _ in range(60) for words in multi("INCR a", "INCR b")]
        assert cluster.connect(0).pipeline(*commands) == [60, 60]


def test_errors_name_the_remedies(monkeypatch):
    with five_nodes(delay_ms=50) as cluster:
        client = cluster.connect(0)
        with pytest.raises(ReplyError, match=f"^EXECABORT .*{REMEDIES}"):
            client.pipeline(*multi(["DEL", *range(50_001)]))
        monkeypatch.setattr(Transaction, "pins_keys", False)
        with steady(cluster, "SET {} 1".format, 10), pytest.raises(ReplyError, match=f"^TIMEOUT.*{REMEDIES}"):
            client.pipeline(*READER)
