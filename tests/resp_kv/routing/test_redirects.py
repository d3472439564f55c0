"""MOVED and READONLY: on cluster-client-port and on the ordinary port."""

from itertools import islice

import pytest

from cluster.placement.databases import numbers_of
from resp_kv.routing.redirect_order import QUIET_MS, SLOT_MS
from tests.resp_kv.mapped import moved, nodes
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import encode

__all__ = ["nodes"]
COMMANDS = ["GET K", "SET K 1", "SET K 1 NX", "SETEX K 10 1", "INCR K", "STRLEN K", "HGET K f", "HGETALL K",
            "DEL K", "MGET K K", "EXISTS K", "MSET K 1", "RENAME K K", "OBJECT ENCODING K", "BLPOP K 1",
            "XREAD STREAMS K 0", "EVAL return 1 K", "EVAL_RO return 1 K", "WATCH K", "KV.GET K",
            "MIGRATE localhost 1 K 0 1"]


def texts(client, *commands):
    return [str(reply) for reply in client.pipeline(*commands)]


def on(key, commands=COMMANDS):
    return [" ".join([key if word == "K" else word for word in command.split()]) for command in commands]


def follow_the_map(nodes, client, partition):
    for key in islice(nodes.keys_of(partition), 40):
        assert client.run("SET", key, "1") == b"OK"


# -- the two ports --------------------------------------------------------------------------------

def test_the_map_names_the_cluster_ports(nodes):
    ports = [12000, 12001, 12002, 12003]
    for client in *nodes.clients, nodes.cluster_client(0):
        assert [row[2][1] for row in client.run("CLUSTER", "SLOTS")] == ports
        assert [shard[3][0][3] for shard in client.run("CLUSTER", "SHARDS")] == ports
        lines = client.run("CLUSTER", "NODES").decode().splitlines()
        assert [int(line.partition("@")[0].rpartition(":")[2]) for line in lines] == ports


@pytest.mark.parametrize("greeting", ["PING", "READONLY", "ASKING"])
def test_the_cluster_port_redirects_every_command_for_another_master(nodes, greeting):
    client, key = nodes.cluster_client(0), nodes.key_of(3)         # node 0 has a replica of it
    client.run(greeting)
    assert texts(client, *on(key)) == [moved(key, 12003)] * len(COMMANDS)
    assert client.pipeline(*on(nodes.key_of(0), ["SET K 1", "INCR K", "GET K"])) == [b"OK", 2, b"2"]


def test_a_transaction_is_redirected_while_it_is_queued(nodes):
    client, key = nodes.cluster_client(0), nodes.key_of(1)
    _, queued, executed = texts(client, "MULTI", f"INCR {key}", "EXEC")
    assert queued == moved(key, 12001) and executed.startswith("EXECABORT")
    assert client.pipeline("MULTI", "SELECT 1", f"INCR {key}", "SELECT 0", "EXEC")[-1] == [b"OK", 1, b"OK"]


def test_a_transaction_is_redirected_if_its_slot_moves_before_exec(nodes):
    client, key = nodes.cluster_client(1), nodes.key_of(0)
    nodes.take_for_down(0)
    assert client.pipeline("MULTI", f"INCR {key}") == [b"OK", b"QUEUED"]
    nodes.take_for_up(0)
    assert texts(client, "EXEC", "PING") == [moved(key, 12000), "b'PONG'"]
    assert nodes.clients[0].run("GET", key) is None


def test_a_blocked_client_is_served_after_its_slot_has_moved(nodes):
    client, key = nodes.cluster_client(1), nodes.key_of(0)
    nodes.take_for_down(0)
    assert client.send("BLPOP", key, "0") == b""
    nodes.take_for_up(0)
    nodes.cluster_client(0).run("RPUSH", key, "job")
    assert client.output().endswith(b"job\r\n")


def test_the_ordinary_port_serves_a_client_with_an_old_map(nodes):
    nodes.take_for_down(0)
    client = nodes.new_client(1)
    follow_the_map(nodes, client, 0)
    nodes.take_for_up(0)
    assert client.run("GET", nodes.key_of(0)) == b"1"
    client.run("CLUSTER", "SLOTS")
    assert client.run("GET", nodes.key_of(0)) == b"1"      # a program may read the map and not use it


def test_the_directive_holds_on_both_ports(nodes):
    plain, client, key = nodes.clients[0], nodes.cluster_client(0), nodes.key_of(1)
    nodes.use_mode("yes")
    assert texts(plain, *on(key)) == texts(client, *on(key)) == [moved(key, 12001)] * len(COMMANDS)
    assert texts(nodes.new_client(0), "MULTI", f"INCR {key}", "EXEC")[-1] == moved(key, 12001)
    assert nodes.new_client(0).pipeline("READONLY", f"GET {key}", f"STRLEN {key}") == [b"OK", None, 0]
    nodes.use_mode("no")
    assert [plain.run("INCR", key), client.run("INCR", key)] == [1, 2]


def test_nobody_is_redirected_in_a_whole_database(nodes):
    """A cluster client cannot SELECT; others would take MOVED for an error."""
    nodes.use_mode("yes")
    for number in range(4):
        nodes[number].rig.node.keyspaces[1].database = numbers_of(range(1, 16), 4)[1]
    for client in map(nodes.cluster_client, range(4)):
        assert client.pipeline("SELECT 1", "SET a 1", "GET a", "INCR a", "MGET a b", "DBSIZE")[1:] == [
            b"OK", b"1", 2, [b"2", None], 1]
        assert client.pipeline("MULTI", "INCR a", "INCR b", "DEL b", "EXEC")[-1] == [3, 1, 1]


# -- no circles -----------------------------------------------------------------------------------

def test_nodes_that_name_each_other_both_serve(nodes):
    key = nodes.key_of(0)
    nodes.take_for_down(0, seen_by=[0])
    assert [nodes.cluster_client(number).run("INCR", key) for number in range(4)] == [1, 2, 3, 4]
    nodes.take_for_down(0, seen_by=[1])
    assert texts(nodes.cluster_client(0), f"INCR {key}") == [moved(key, 12001)]
    assert nodes.cluster_client(2).run("INCR", key) == 5


def test_nobody_is_sent_to_a_master_that_is_lost_or_stops(nodes):
    nodes[2].router.redirects.masters.retire()
    nodes.lose(1)
    for number in 1, 2:
        assert nodes.cluster_client(0).run_patiently("SET", nodes.key_of(number), "1") == b"OK"


def test_a_frozen_master_is_named_only_until_it_has_failed_to_answer(nodes):
    key = nodes.key_of(1)
    nodes.hold(0, 1)
    assert texts(nodes.cluster_client(0), f"GET {key}") == [moved(key, 12001)]
    nodes.pass_ms(1500)
    assert nodes.cluster_client(0).run_patiently("GET", key) is None


# -- order ----------------------------------------------------------------------------------------

@pytest.mark.parametrize("change", ["the master is lost", "the slot comes back"])
def test_no_command_overtakes_a_redirected_one(nodes, change):
    client, key, other = nodes.cluster_client(2), nodes.key_of(1), nodes.key_of(2)
    pushes = [f"RPUSH {key} {number}" for number in range(4)]
    assert texts(client, *pushes[:2]) == [moved(key, 12001)] * 2
    nodes.lose(1) if change == "the master is lost" else nodes.take_for_down(1)
    assert texts(client, *pushes[2:], f"LLEN {key}", f"DEL {other} {key}") == [moved(key, 12002)] * 4
    assert client.run("GET", other) is None
    assert [client.run_patiently(*push.split()) for push in pushes] == [1, 2, 3, 4]


@pytest.mark.parametrize("rest", [["RPUSH K a", "RPUSH K b"], ["INCR K", "SET K 5", "GET K"],
                                  ["MULTI", "INCR K", "EXEC"]])
def test_a_pipeline_that_has_begun_to_write_is_not_redirected_in_its_middle(nodes, rest):
    """Redis runs all commands of a read at once. ioredis repeats no pipeline of which a write was done."""
    client, key = nodes.cluster_client(0), nodes.key_of(0)
    client.raw(b"".join(encode(*words.split()) for words in on(key, ["SET K 1", "DEL K", *rest])), go=False)
    nodes.move(0, to=1)
    replies = parsed(client.output())
    assert len(replies) == 2 + len(rest) and not any(isinstance(reply, Exception) for reply in replies)
    assert texts(client, f"DEL {key}") == [moved(key, 12001)]


@pytest.mark.parametrize("is_busy, steps", [(False, 2), (True, SLOT_MS // QUIET_MS)])
def test_a_client_that_has_caught_up_is_served(nodes, is_busy, steps):
    client, key = nodes.cluster_client(2), nodes.key_of(1)
    assert texts(client, f"GET {key}") == [moved(key, 12001)]
    nodes.take_for_down(1)
    for _ in range(steps):
        assert not is_busy or client.run("PING") == b"PONG"
        nodes.pass_ms(QUIET_MS)
    assert client.connection.pipeline.redirection.order is None
    assert client.run("SET", key, "1") == b"OK"


def test_readonly_does_not_overtake_a_redirected_write(nodes):
    client, key = nodes.clients[0], nodes.key_of(3)
    nodes.use_mode("yes")
    assert texts(client, "READONLY", f"SET {key} 1", f"GET {key}")[1:] == [moved(key, 12003)] * 2


# -- READONLY -------------------------------------------------------------------------------------

@pytest.mark.parametrize("read", ["GET K", "MGET K", "GETRANGE K 0 9",
                                  "EVAL_RO return(redis.call('get',KEYS[1])) 1 K"])
@pytest.mark.parametrize("port", ["cluster", "ordinary"])
def test_readonly_gives_no_old_value_at_the_master(nodes, port, read):
    key = nodes.key_of(0)
    nodes.clients[0].run("SET", key, "old")
    nodes.down(0)
    assert nodes.clients[1].run_patiently("SET", key, "new") == b"OK"
    nodes.up(0)
    client = nodes.cluster_client(0) if port == "cluster" else nodes.clients[0]
    client.run("READONLY")
    assert nodes.value(0, key.encode()) == b"old"
    assert client.run_patiently(*on(key, [read])[0].split()) in (b"new", [b"new"])


def test_readonly_reads_one_replica_at_other_nodes(nodes):
    client, key = nodes.clients[2], nodes.key_of(0)
    client.pipeline(f"SET {key} 1", "READONLY")
    nodes.down(0, 1)
    assert client.pipeline(f"GET {key}", f"STRLEN {key}", f"MGET {key}") == [b"1", 1, [b"1"]]
    assert str(client.pipeline("READWRITE", f"GET {key}")[1]).startswith("NOQUORUM")


def test_sort_may_read_the_keys_of_its_slot(nodes):
    for client in nodes.clients:
        client.run("KV.CONSISTENCY", "WRITE", "ONE")       # at which it is not recorded
        client.pipeline("DEL {t}l", "RPUSH {t}l a b", "SET {t}a 2", "SET {t}b 1")
        assert client.pipeline("SORT {t}l BY {t}*", "SET {t}b 3", "SORT_RO {t}l BY {t}* GET {t}*") == [
            [b"b", b"a"], b"OK", [b"2", b"3"]]
        for pattern in "*{t}", "{t*}", "{other}*", "{}{t}*":
            assert "may be in different slots" in str(client.run("SORT", "{t}l", "GET", pattern))
