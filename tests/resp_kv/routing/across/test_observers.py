"""What other clients and the statistics see of a transaction across slots: its commit, once."""

from unittest.mock import patch

import pytest

from resp_kv.commands.messages import report
from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.five_nodes import abort, begin, five_nodes, multi, stop_before
from tests.resp_kv.routing.across.twins import RawClient
from tests.sim.costs.test_slow_log import address, at_all, causes, take_entries
from tests.sizes import long

pytestmark = pytest.mark.usefixtures("both_reads")

TRANSFER = multi("DECRBY a 3", "INCRBY b 3")


@pytest.fixture
def cluster():
    with five_nodes() as made:
        made.connect(0).call("MSET", "a", 10, "b", 10)
        yield made


def finish(cluster, stop, replies):
    stop.go_on()
    cluster.wait_until(lambda: replies)
    cluster.wait_ms(20)
    return replies[0]


def listener(cluster, node, *commands):
    client = cluster.connect(node)
    client.pipeline(["HELLO", 3], *map(str.split, commands))
    cluster.wait_ms(20)
    return client


def hear_all(cluster, node):
    return listener(cluster, node, "CONFIG SET notify-keyspace-events KAm", "PSUBSCRIBE *")


def heard(client):
    return sorted(message[-1] for message in client.messages)


def total(cluster, name):
    return sum(machine.node.router.across.stats()[f"cross_slot_{name}"]
               for machine in cluster.machines if machine.node)


def test_events_and_messages_come_once_with_the_commit(cluster):
    listeners = [hear_all(cluster, node) for node in range(5)]
    commands = multi("APPEND a 1", "PUBLISH news hello", "LPUSH c x", "GET b", "GET d")
    stop, replies = stop_before(cluster, Step.DECIDE, cluster.connect(1), commands)
    abort(cluster, stop)
    assert not any(map(heard, listeners))
    finish(cluster, stop, replies)
    cluster.wait_ms(2000)
    assert list(map(heard, listeners)) == [[b"append", b"hello", b"keymiss", b"lpush"]] * 5
    assert [total(cluster, name) for name in ("transactions", "attempts", "aborted_attempts")] == [1, 2, 1]


def test_a_commit_by_a_resolver_has_its_events(cluster):
    client = hear_all(cluster, 2)
    stop_before(cluster, Step.COMMIT, cluster.connect(0), multi("APPEND a 1", "DEL b", "LPUSH c x"))
    cluster.wait_ms(20)
    cluster.machines[0].crash(powerless=False)
    cluster.wait_until(lambda: not total(cluster, "open_parts"))
    assert heard(client) == [b"append", b"del", b"lpush"] and total(cluster, "resolved_attempts")


@pytest.mark.parametrize("has_sent", [False, True])
def test_a_message_outlasts_the_leader_of_the_decision(cluster, has_sent):
    origin = min(set(range(5)) - {cluster.replicas_of(key)[0] for key in "ab"})
    listeners = [listener(cluster, node, "SUBSCRIBE news") for node in range(5)]
    stop, replies = stop_before(cluster, Step.DECIDE, cluster.connect(origin),
                                multi("INCR a", "INCR b", "PUBLISH news hello"))
    leader, transmit = cluster.replicas_of("a")[0], cluster.network.transmit

    def lose_some(link, epoch, back, frame):
        if (link.target if back else link.source) != leader or frame[8] not in (b"Y" if has_sent else b"YB"):
            transmit(link, epoch, back, frame)

    with patch.object(cluster.network, "transmit", lose_some):
        stop.go_on()
        cluster.wait_ms(20)
    assert not replies and heard(listeners[leader]) and bool(heard(listeners[origin])) == has_sent
    cluster.machines[leader].crash(powerless=False)
    cluster.wait_ms(3000)
    assert replies[0][:2] == [11, 11] and list(map(heard, listeners)) == [[b"hello"]] * 5


@pytest.mark.parametrize("node", [0, 3, *map(long, (1, 2, 4))])
def test_copies_are_invalidated_at_the_commit(cluster, node):
    reader = listener(cluster, 3, "CLIENT TRACKING ON", "MULTI", "GET a", "GET b", "GET c", "EXEC")
    broadcast = listener(cluster, 4, "CLIENT TRACKING ON BCAST")
    writer = listener(cluster, node, "CLIENT TRACKING ON NOLOOP", "MGET a b c")
    cluster.wait_ms(500)
    stop, replies = stop_before(cluster, Step.DECIDE, writer, multi("INCR a", "SET b 1", "SADD c x"))
    cluster.wait_ms(500)
    assert not any(map(heard, (reader, broadcast, writer)))
    finish(cluster, stop, replies)
    for pause_ms in 0, 500:
        cluster.wait_ms(pause_ms)
        assert heard(reader) == [[b"a"], [b"b"], [b"c"]] and not heard(writer)
        assert sorted(key for keys in heard(broadcast) for key in keys) == [b"a", b"b", b"c"]


@pytest.mark.parametrize("commands", [("INCR a", "GET a", "INCR b"), ("GET a", "INCR b"), ("GET a", "GET b")])
def test_a_read_inside_is_tracked(cluster, commands):
    for node in range(5):
        client = listener(cluster, node, "CLIENT TRACKING ON")
        client.ask(multi(*commands), lambda _, client=client: client.messages.clear())
        cluster.wait_ms(20)
        cluster.connect(0).pipeline(*TRANSFER)
        cluster.wait_ms(20)
        assert [b"a"] in heard(client)


@pytest.mark.parametrize(("before", "shown"), [
    ([], b"MULTI DECRBY INCRBY EXEC"), (["WATCH a b"], b"WATCH MULTI DECRBY INCRBY EXEC"),
    (["WATCH a b", "INCR a"], b"WATCH INCR MULTI EXEC")])
def test_monitor_shows_what_has_run(cluster, before, shown):
    client = cluster.connect(1)
    monitors = [RawClient(cluster, node, ["MONITOR"]) for node in range(5)]
    client.pipeline(*map(str.split, before), *TRANSFER)
    cluster.wait_ms(20)
    names = [b" ".join(line.split(b'"')[1] for line in one.output.splitlines()[1:]) for one in monitors]
    assert names == [b"", shown, b"", b"", b""]


def test_commands_and_their_lookups_count_once(cluster):
    def counts():
        shared = [machine.node.router.shared for machine in cluster.machines]
        return [rows[b"mset"].calls, rows[b"lpush"].failed_calls, sum(one.hits for one in shared),
                sum(one.misses for one in shared)]

    client = cluster.connect(1)
    rows = client.node.front.commands
    before = counts()
    client.pipeline(*multi("MSET a 1 c 2", "GET a", "LPUSH a x", "GET b", "GET d"))
    assert [new - old for new, old in zip(counts(), before, strict=True)] == [1, 1, 2, 1]


@pytest.mark.parametrize("node", [0, 3, *map(long, (1, 2, 4))])
def test_the_slow_log_names_a_held_key(cluster, node):
    stop, replies = stop_before(cluster, Step.DECIDE, cluster.connect(0), TRANSFER)
    waiting = [[["GET", "a"]], [["MGET", "a", "c"]], [["INCR", "a"]], multi("INCR a", "INCR d"),
               multi("GET a", "GET c"), [["WATCH", "a", "c"]]]
    client = cluster.connect(node)
    take_entries(client)
    for commands in waiting:
        begin(cluster.connect(node), commands)
    cluster.wait_ms(200)
    assert total(cluster, "waiting_commands") + total(cluster, "queued_transactions") == len(waiting)
    finish(cluster, stop, replies)
    entries = take_entries(client)
    assert sum(one["waits"][0].startswith("the lock of a key") for one in entries) == len(waiting), entries


def test_the_slow_log_names_the_cause_of_an_early_round(cluster):
    paused = cluster.replicas_of("a")[2]
    client = at_all(cluster, (paused + 1) % 5)
    client.pipeline(*TRANSFER)
    take_entries(client)
    cluster.machines[paused].pause(200)
    client.pipeline(*TRANSFER)
    assert causes(client) == [f"replica {address(cluster, paused)}"]


def test_a_long_command_has_its_own_entry_and_makes_its_key_hot(cluster):
    client = listener(cluster, 1, "HOTKEYS START METRICS 2 CPU NET", "CONFIG SET slowlog-log-slower-than 100")
    with patch.object(report, "REPORTS_TIMES", True):
        client.pipeline(*multi("DEL a c", ["SADD", "c", *range(5000)], "SCARD c"))
    assert [entry[3][0] for entry in client.call("SLOWLOG", "GET", -1)].count(b"SADD") == 1
    (hot,) = client.call("HOTKEYS", "GET")
    assert hot[b"by-net-bytes"][0] == b"c" and b"c" in hot[b"by-cpu-time-us"]


def test_wait_counts_the_replicas_of_all_partitions(cluster):
    client = cluster.connect(cluster.replicas_of("a")[0])
    assert client.pipeline(*TRANSFER, ["WAIT", 2, 1000]) == 2
    assert client.pipeline(*TRANSFER, ["WAITAOF", 0, 2, 5000])[1] == 2
    lost = min(set(cluster.replicas_of("b")) - set(cluster.replicas_of("a")))
    cluster.machines[lost].crash(powerless=False)
    assert client.pipeline(*TRANSFER, ["WAIT", 2, 300]) == 1


def test_a_pause_stops_new_transactions_but_no_step(cluster):
    stop, replies = stop_before(cluster, Step.DECIDE, cluster.connect(0), TRANSFER)
    admins = [listener(cluster, node, "CLIENT PAUSE 100000 WRITE") for node in range(5)]
    paused = begin(cluster.connect(1), TRANSFER)
    assert finish(cluster, stop, replies) == [7, 13] and not paused
    assert admins[1].pipeline(*multi("GET a", "GET b")) == [b"7", b"13"]
    admins[1].call("CLIENT", "UNPAUSE")
    cluster.wait_until(lambda: paused)
    assert paused == [[4, 16]]


def test_a_client_that_wants_no_replies(cluster):
    client = RawClient(cluster, 1)
    client.send([["CLIENT", "REPLY", "OFF"], ["WATCH", "a", "b"], *TRANSFER, ["CLIENT", "REPLY", "ON"],
                 ["GET", "a"]])
    cluster.wait_ms(100)
    assert client.output == b"+OK\r\n$1\r\n7\r\n"


@pytest.mark.parametrize("last", ["PING", "CLIENT ID", "SELECT 1"])
def test_a_transaction_ends_although_its_client_has_left(cluster, last):
    for count, step in enumerate((Step.HOLD, Step.DECIDE, Step.COMMIT), 11):
        client = listener(cluster, 1, "CLIENT TRACKING ON", "WATCH a b")
        stop, _ = stop_before(cluster, step, client, multi("INCR a", "INCR b", last))
        client.close()
        cluster.wait_ms(5)
        stop.go_on()
        cluster.wait_ms(50)
        assert cluster.connect(2).call("MGET", "a", "b") == [b"%d" % count] * 2


def test_a_pipeline_keeps_the_order_of_each_key(cluster):
    commands = [["SET", "a", 1], ["SET", "b", 0], *TRANSFER, ["GET", "a"], ["INCR", "b"], *TRANSFER,
                *TRANSFER, ["MGET", "a", "b"], *multi("GET a", "GET b"), ["SET", "a", 5], *multi("INCR b"),
                *TRANSFER, ["MSET", "a", 0, "b", 0], ["WATCH", "a", "b"], *TRANSFER, ["STRLEN", "a"]] * 2
    expected = RawClient(cluster, 0, ["SELECT", 1]).ask_all(commands)
    for node in range(5):
        assert RawClient(cluster, node).ask_all(commands) == expected
