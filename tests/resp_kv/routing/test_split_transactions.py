"""Transactions with keys and with commands that the leader of those keys does not run."""

from hashlib import sha1

import pytest

from cluster.bus.wire import split_frame
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import ReplyError, encode
from tests.resp_kv.routing.whole import FOLLOWER, LEADER, OTHER, executed, nodes, transaction

__all__ = ["nodes"]

SCRIPT = "return redis.call('INCR', KEYS[1])"
SHA = sha1(SCRIPT.encode()).hexdigest()
at_any_node = pytest.mark.parametrize("number", [LEADER, FOLLOWER])


def library(answer):
    return ("#!lua name=lib\nredis.register_function{function_name='f', flags={'no-writes'}, "
            f"callback=function() return {answer} end}}")


def break_watch(nodes, client):
    client.run("WATCH", "watched")
    nodes.clients[OTHER].run("INCR", "watched")


@at_any_node
def test_replies_stand_in_their_places(nodes, number):
    client = nodes.clients[number]
    replies = executed(client, "CLIENT GETNAME", "INCR a", "CLIENT SETNAME me", "CONFIG GET databases",
                       "INCR a", "CLIENT GETNAME", "CLIENT ID", ["CLIENT", "SETNAME", "a b"],
                       "PING", "ACL WHOAMI", "GET a")
    assert isinstance(replies.pop(7), ReplyError)
    assert replies == [None, 1, b"OK", [b"databases", b"16"], 2, b"me", client.connection.id, b"PONG",
                       b"default", b"2"]
    assert client.pipeline("INCR a", "CLIENT GETNAME") == [3, b"me"]


def test_every_kind_of_keyless_command_works(nodes):
    keyless = ["INFO", "COMMAND COUNT", "MEMORY DOCTOR", "OBJECT HELP", "SLOWLOG LEN", "PUBSUB NUMPAT",
               "FUNCTION LIST", "ACL USERS", "LATENCY LATEST", "LASTSAVE", "CLIENT INFO", "WAIT 0 0", "TIME",
               "CONFIG RESETSTAT", "PUBLISH channel text", "UNWATCH", ["EVAL", "return 1", "0"]]
    for db in "10":
        client = nodes.clients[FOLLOWER]
        client.run("SELECT", db)
        replies = executed(client, "INCR a", *keyless, "INCR a")
        assert (replies[0], replies[-1]) == (1, 2)
        assert not [reply for reply in replies if isinstance(reply, ReplyError)]


def test_the_leader_is_sent_no_command_of_the_clients_node(nodes):
    sent, deliver = [], nodes.deliver
    nodes.deliver = lambda *route: sent.append(split_frame(route[2])[4]) or deliver(*route)
    executed(nodes.clients[FOLLOWER], "INCR counter", "CONFIG SET slowlog-max-len 7")
    assert any(b"counter" in body for body in sent) and not any(b"slowlog" in body for body in sent)
    lengths = [client.run("CONFIG", "GET", "slowlog-max-len")[1] for client in nodes.clients]
    assert lengths == [b"7", b"128", b"128"]


@at_any_node
def test_nothing_runs_if_a_watched_key_has_changed(nodes, number):
    client = nodes.clients[number]
    nodes.clients[OTHER].pipeline("SELECT 2", "SET kept 1", "SELECT 1")
    break_watch(nodes, client)
    assert executed(client, "CONFIG SET slowlog-max-len 7", ["SCRIPT", "LOAD", SCRIPT], f"EVALSHA {SHA} 1 a",
                    "SELECT 2", "FLUSHDB") is None
    break_watch(nodes, client)
    assert executed(client, ["FUNCTION", "LOAD", library(1)], "FCALL_RO f 0") is None
    assert client.pipeline("CONFIG GET slowlog-max-len", f"SCRIPT EXISTS {SHA}", "FUNCTION LIST", "GET a",
                           "GET watched", "SELECT 2", "GET kept") == [
        [b"slowlog-max-len", b"128"], [0], [], None, b"2", b"OK", b"1"]


def test_the_commands_run_if_only_a_watch_needs_the_leader(nodes):
    client = nodes.clients[FOLLOWER]
    client.run("WATCH", "watched")
    assert executed(client, "CLIENT SETNAME me", "CLIENT GETNAME") == [b"OK", b"me"]


@at_any_node
def test_evalsha_sees_what_the_transaction_has_loaded_and_flushed(nodes, number):
    client, broken = nodes.clients[number], "return ("
    client.run("WATCH", "watched")
    call = f"EVALSHA {SHA} 1 a"
    replies = executed(client, call, ["SCRIPT", "LOAD", SCRIPT], call, "SCRIPT FLUSH", call,
                       ["SCRIPT", "LOAD", broken], f"EVALSHA {sha1(broken.encode()).hexdigest()} 1 a",
                       ["EVAL", SCRIPT, "1", "a"], call, f"SCRIPT EXISTS {SHA}")
    shown = [str(reply).split()[0] if isinstance(reply, ReplyError) else reply for reply in replies]
    assert shown == ["NOSCRIPT", SHA.encode(), 1, b"OK", "NOSCRIPT", "ERR", "NOSCRIPT", 2, 3, [1]]


@at_any_node
def test_fcall_sees_the_libraries_as_they_are_at_its_place(nodes, number):
    client = nodes.clients[number]
    client.run("WATCH", "watched")
    call = "FCALL_RO f 1 a"
    replies = executed(client, call, ["FUNCTION", "LOAD", library(1)], call,
                       ["FUNCTION", "LOAD", "REPLACE", library(2)], call, "FUNCTION DELETE lib", call,
                       ["FUNCTION", "LOAD", library(3)])
    shown = [str(reply) if isinstance(reply, ReplyError) else reply for reply in replies]
    missing = "ERR Function not found"
    assert shown == [missing, b"lib", 1, b"lib", 2, b"OK", missing, b"lib"]
    assert [len(one.run("FUNCTION", "LIST")) for one in nodes.clients] == [1, 1, 1]


@at_any_node
def test_keyless_commands_may_use_other_databases(nodes, number):
    client = nodes.clients[number]
    client.pipeline("SELECT 2", "MSET x 1 y 2", "SELECT 1")
    script = ["EVAL", "return redis.call('GET', 'y')", "0"]
    assert str(executed(client, "INCR a", "SELECT 2", script)).startswith("CROSSSLOT")
    assert client.run("EXISTS", "a") == 0
    replies = executed(client, "SET a 1", "SELECT 2", "DBSIZE",
                       "FLUSHDB", "DBSIZE", "SELECT 1", "DBSIZE", "INCR a", "SELECT 0", "FLUSHDB", "DBSIZE")
    assert replies == [b"OK", b"OK", 2, b"OK", 0, b"OK", 1, 2, b"OK", b"OK", 0]
    assert client.connection.db == 0
    assert str(executed(client, "SELECT 1", "GET a", "SELECT 2", "GET a", "INFO")).startswith("CROSSSLOT")


def test_a_directive_that_is_set_first_holds_for_the_keys(nodes):
    replies = executed(nodes.clients[LEADER], "CONFIG SET hash-max-listpack-entries 1", "HSET h a 1 b 2",
                       "OBJECT ENCODING h")
    assert replies == [b"OK", 2, b"hashtable"]


def test_nothing_runs_if_the_leader_refuses(nodes):
    client = nodes.clients[FOLLOWER]
    nodes.down(LEADER, OTHER)
    assert str(executed(client, "INCR a", "CLIENT SETNAME me", "SELECT 2")).startswith("NOQUORUM")
    assert (client.run("CLIENT", "GETNAME"), client.connection.db) == (None, 1)


def test_it_keeps_its_place_in_a_pipeline(nodes):
    text = encode("INCR", "a") + transaction("INCR a", "CLIENT ID") * 2 + encode("INCR", "a")
    client = nodes.clients[FOLLOWER]
    replies = [reply for reply in parsed(client.raw(text)) if reply not in (b"OK", b"QUEUED")]
    assert replies == [1, [2, client.connection.id], [3, client.connection.id], 4]


def test_it_runs_whole_although_its_client_leaves(nodes):
    client = nodes.new_client(FOLLOWER)
    client.run("SELECT", "1")
    client.raw(transaction("INCR a", "SUBSCRIBE channel", "CONFIG SET slowlog-max-len 7"), go=False)
    client.close()
    nodes.run()
    assert nodes.clients[FOLLOWER].pipeline("GET a", "CONFIG GET slowlog-max-len", "PUBSUB CHANNELS") == [
        b"1", [b"slowlog-max-len", b"7"], []]
