"""A client's node shows and counts the commands of its scripts once, wherever and however often they ran."""

import pytest

from tests.resp_kv.messages.relayed import nodes
from tests.resp_kv.messages.test_monitor_on_a_cluster import shown
from tests.resp_kv.rig import ReplyError, rig

__all__ = ["nodes", "rig"]

LEADER, FOLLOWER, OTHER = range(3)
SCRIPT = ("redis.call('set','k','v');redis.pcall('lpush','k','x');redis.pcall('get');"
          "return(redis.call('get','k'))")
FAILING = ["redis.call('lpush','k','x')", "return(redis.pcall('lpush','k','x'))"]


def counted(client):
    """Return (calls, failed, rejected) by command. The nodes of one process share these counters."""
    rows = [client.connection.node.commands[name] for name in (b"set", b"get", b"lpush")]
    return [(row.calls, row.failed_calls, row.rejected_calls) for row in rows]


def check_counts(client):
    client.run("CONFIG", "RESETSTAT")
    stats = client.connection.node.stats
    assert client.run("EVAL", SCRIPT, "0") == b"v"
    assert counted(client) == [(1, 0, 0), (1, 0, 1), (1, 1, 0)]
    assert stats.errors == {"WRONGTYPE": 1, "ERR": 1}
    for script in FAILING:
        assert isinstance(client.run("EVAL", script, "0"), ReplyError)
    assert counted(client)[2] == (3, 3, 0)
    assert (stats.errors, stats.total_error_replies) == ({"WRONGTYPE": 3, "ERR": 1}, 4)


def test_one_node_counts_as_redis_does(rig):
    check_counts(rig.client)


@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
def test_the_node_of_the_client_counts_alike(nodes, number):
    check_counts(nodes.clients[number])
    assert [node.number for node in nodes if node.rig.node.traffic.commands] == [number]


def test_a_script_that_is_run_again_counts_once(nodes):
    client, watcher = nodes.clients[FOLLOWER], nodes.new_client(FOLLOWER)
    client.pipeline("SELECT 9", *[f"SET {{t}}{number} {{t}}{number + 1}" for number in range(3)])
    for node in nodes:
        node.rig.flush_to_tables()
    client.run("CONFIG", "RESETSTAT")
    watcher.run("MONITOR")
    chain = "local key = KEYS[1] for i = 1, 3 do key = redis.call('get', key) end return key"
    assert client.run("EVAL", chain, "1", "{t}0") == b"{t}3"
    assert counted(client)[1] == (3, 0, 0)
    assert shown(watcher)[1:] == [f'9 "get" "{{t}}{number}"' for number in range(3)]


def test_a_script_whose_leader_fails_before_the_reply_counts_once(nodes):
    client, watcher, deliver = nodes.clients[FOLLOWER], nodes.new_client(FOLLOWER), nodes.deliver
    client.pipeline("SET k 0", "CONFIG RESETSTAT")
    watcher.run("MONITOR")
    nodes.deliver = lambda *frame: None if frame[0] == LEADER and frame[2][8:9] == b"Y" else deliver(*frame)
    assert client.send("EVAL", "return redis.call('set', 'k', 1)", "0") == b""
    nodes.lose(LEADER)
    for _ in range(40):
        nodes.pass_ms(50)
    assert client.output() == b"+OK\r\n"
    assert counted(client)[0] == (1, 0, 0)
    assert shown(watcher)[1:] == ['0 "set" "k" "1"']


@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
def test_monitor_shows_the_commands_of_scripts_as_one_node_does(nodes, rig, number):
    commands = ["SET a 1", f"EVAL {SCRIPT} 0", "GET a", "MULTI", "INCR a", f"EVAL {FAILING[0]} 0", "INCR a",
                "EXEC", "EVALSHA unknown 0", "DEL a"]
    watchers, single = [nodes.new_client(at) for at in range(3)], rig.new_client()
    for watcher in (*watchers, single):
        watcher.run("MONITOR")
    nodes.clients[number].pipeline(*commands)
    for command in commands:
        rig.run(*command.split())
    single.output = single.connection.take_output
    expected = shown(single)
    assert len(expected) == len(commands) + 4
    assert [shown(watcher) for watcher in watchers] == [expected * (at == number) for at in range(3)]


@pytest.mark.parametrize("threshold", [0, 2000])
@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
def test_a_slow_command_is_logged_once_at_the_node_of_its_client(nodes, number, threshold):
    slow = "local sum = 0 for i = 1, 3000000 do sum = sum + i end"
    client, other = nodes.clients[number], nodes.new_client(number)
    client.run("CLIENT", "SETNAME", "slow")
    client.run("CONFIG", "SET", "slowlog-log-slower-than", threshold)
    other.send("INCR", "n", go=False)
    client.run("EVAL", slow, "0")
    logged = [(node.number, entry.name, entry.usec >= 2000)
              for node in nodes for entry in node.rig.node.slowlog.entries if entry.args[0] == b"EVAL"]
    assert logged == [(number, b"slow", True)]


def test_monitor_shows_the_script_of_a_split_transaction(nodes):
    watcher = nodes.new_client(FOLLOWER)
    watcher.run("MONITOR")
    nodes.clients[FOLLOWER].pipeline("MULTI", "INCR a", "EVAL redis.call('incr','a') 0", "CLIENT ID", "EXEC")
    assert [line.split('"')[1] for line in shown(watcher)] == [
        "MULTI", "INCR", "EVAL", "incr", "CLIENT", "EXEC"]


def test_an_aborted_transaction_is_neither_shown_nor_counted(nodes):
    client, watcher = nodes.clients[FOLLOWER], nodes.new_client(FOLLOWER)
    client.run("WATCH", "k")
    nodes.clients[OTHER].pipeline("INCR k", "CONFIG RESETSTAT")
    watcher.run("MONITOR")
    assert client.pipeline("MULTI", "SET k 1", "EXEC")[-1] is None
    assert (shown(watcher), counted(client)[0]) == (['0 "MULTI"', '0 "EXEC"'], (0, 0, 0))


def test_monitor_is_confirmed_before_its_first_line(nodes):
    watcher = nodes.new_client(FOLLOWER)
    nodes.holds_messages = True
    assert watcher.send("MONITOR") == b""
    nodes.clients[FOLLOWER].run("PING")
    nodes.holds_messages = False
    assert shown(watcher) == ["+OK", '0 "PING"']


def test_a_threshold_of_zero_logs_the_commands_of_a_transaction(nodes):
    client = nodes.clients[FOLLOWER]
    client.pipeline("CONFIG SET slowlog-log-slower-than 0", "MULTI", "INCR a", "GET a", "EXEC")
    logged = [entry.args[0] for entry in reversed(client.connection.node.slowlog.entries)]
    assert logged == [b"CONFIG", b"MULTI", b"INCR", b"GET"]
