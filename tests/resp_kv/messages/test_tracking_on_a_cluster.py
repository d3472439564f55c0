"""In a whole database, tracking clients of any node are told what they would be told by a single node."""

import struct

import pytest

from cluster.bus.wire import BadFrame
from resp_kv.member import caching
from resp_kv.messages.channels import CACHED_KIND
from tests.resp_kv.messages.relayed import heard, nodes
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import encode

__all__ = ["nodes"]

LEADER, FOLLOWER, OTHER = range(3)
READ_UNDECLARED = "return redis.call('get', 'k')"
CHANGES = [
    ["SET k 2"], ["DEL k"], ["INCR k"], ["EXPIRE k 100"], ["MSET k 1 j 2"], ["RENAME k j"],
    ["MULTI", "INCR k", "INCR k", "EXEC"], ["EVAL redis.call('del','k');redis.call('hset','k','f',1) 0"],
]


def tracker(nodes, number, *options):
    client = nodes.new_client(number)
    client.run("HELLO", "3")
    assert client.run("CLIENT", "TRACKING", "on", *options) == b"OK"
    return client


def invalidated(replies):
    return [reply[1] for reply in replies if isinstance(reply, list) and reply[:1] == [b"invalidate"]]


def told(nodes, client):
    nodes.settle()
    return invalidated(heard(client))


@pytest.mark.parametrize("writer", [LEADER, FOLLOWER])
def test_each_change_is_told_once_at_every_node(nodes, writer):
    readers = [tracker(nodes, number) for number in range(3)]
    listeners = [tracker(nodes, number, "BCAST", "PREFIX", "k") for number in range(3)]
    for change in CHANGES:
        nodes.clients[writer].run("SET", "k", "1")
        for client in readers + listeners:
            client.send("GET", "k")
        nodes.clients[writer].pipeline(*change)
        assert [invalidated(heard(client)) for client in readers + listeners] == [[[b"k"]]] * 6, change
        for client in readers:
            client.send("EXISTS", "k")
        assert [told(nodes, client) for client in readers + listeners] == [[]] * 6, change


def test_a_write_that_changes_nothing_is_not_told(nodes):
    client = tracker(nodes, FOLLOWER, "BCAST")
    nodes.clients[LEADER].pipeline("SADD s x", "SET k 1")
    heard(client)
    nodes.clients[OTHER].pipeline("DEL missing", "SADD s x", "SET k 2 NX", "LPUSH k x", "EXPIRE missing 1")
    assert told(nodes, client) == []


@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
@pytest.mark.parametrize("mode", [(), ("BCAST",)])
def test_noloop_spares_only_the_writer_of_a_shared_batch(nodes, number, mode):
    first, second = tracker(nodes, number, "NOLOOP", *mode), tracker(nodes, number, "NOLOOP", *mode)
    for client in (first, second):
        client.run("MGET", "a", "b")
    first.send("SET", "a", "1", go=False)
    second.send("EVAL", "redis.call('set', 'b', 1)", "0", go=False)
    assert (told(nodes, first), told(nodes, second)) == ([[b"b"]], [[b"a"]])


@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
@pytest.mark.parametrize("pop", ["BLPOP q 0", "BLMOVE q q LEFT RIGHT 0"])
def test_noloop_spares_a_blocking_pop_that_finds_an_element(nodes, number, pop):
    nodes.pass_ms(50)
    client, other = tracker(nodes, number, "NOLOOP", "BCAST"), tracker(nodes, number, "NOLOOP", "BCAST")
    assert client.pipeline(pop) == []
    nodes.clients[OTHER].run("RPUSH", "q", "a", "b")
    assert told(nodes, client) and told(nodes, other)
    assert len(client.pipeline(pop)) == 1
    assert (told(nodes, client), told(nodes, other)) == ([], [[b"q"]])


@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
def test_own_writes_and_reads_count_in_their_order(nodes, number):
    client = tracker(nodes, number)
    assert client.pipeline("SET a 1", "GET a", "MULTI", "SET b 1", "GET b", "EXEC")[-1] == [b"OK", b"1"]
    assert client.pipeline("GET c", "SET c 1") == [None, b"OK", [b"invalidate", [b"c"]]]
    nodes.clients[OTHER].pipeline("SET a 2", "SET b 2", "SET c 2")
    assert told(nodes, client) == [[b"a"], [b"b"]]


@pytest.mark.parametrize("number", [LEADER, FOLLOWER])
def test_of_a_script_the_keys_that_it_reads_are_tracked(nodes, number):
    client = tracker(nodes, number)
    client.run("EVAL", READ_UNDECLARED, "1", "declared")
    nodes.clients[OTHER].pipeline("SET declared 1", "SET k 1")
    assert told(nodes, client) == [[b"k"]]


@pytest.mark.parametrize(("mode", "word", "expected"), [("OPTIN", "yes", b"k"), ("OPTOUT", "no", b"j")])
@pytest.mark.parametrize("read", [
    ["GET k"], ["MULTI", "GET k", "EXEC"], ["EVAL return(redis.call('get','k')) 0"]])
def test_client_caching_applies_to_the_next_command(nodes, mode, word, expected, read):
    client = tracker(nodes, FOLLOWER, mode)
    client.pipeline(f"CLIENT CACHING {word}", *read, "GET j")
    nodes.clients[OTHER].pipeline("SET k 1", "SET j 1")
    assert told(nodes, client) == [[expected]]


@pytest.mark.parametrize("flush", ["FLUSHDB", "FLUSHALL"])
def test_a_flush_is_told_once(nodes, flush):
    clients = [tracker(nodes, number, "BCAST") for number in range(3)]
    early = clients[FOLLOWER].send(flush)
    for _ in range(20):
        nodes.pass_ms(5)
    assert parsed(early + clients[FOLLOWER].output()) == [b"OK", [b"invalidate", None]]
    assert [told(nodes, client) for client in clients] == [[None], [], [None]]


def test_an_expiry_is_told_once(nodes):
    client = tracker(nodes, FOLLOWER, "BCAST", "NOLOOP")
    client.run("SET", "k", "1", "PX", "50")
    nodes.pass_ms(100)
    for node in nodes:
        node.rig.expire_keys()
        nodes.run()
    assert told(nodes, client) == [[b"k"]]


@pytest.mark.parametrize("read", [("GET", "k"), ("EVAL", READ_UNDECLARED, "0")])
def test_a_change_that_overtakes_the_reply_is_told_behind_it(nodes, read):
    nodes.clients[LEADER].run("SET", "k", "old")
    client = tracker(nodes, FOLLOWER)
    deliver, late = nodes.deliver, []
    nodes.deliver = lambda *frame: late.append(frame) if frame[1] == FOLLOWER and frame[2][8:9] in b"YVq" \
        else deliver(*frame)
    early = client.send(*read)
    assert nodes.clients[LEADER].run("SET", "k", "new") == b"OK"
    nodes.deliver = deliver
    for frame in late:
        deliver(*frame)
    assert parsed(early + client.output()) == [b"old", [b"invalidate", [b"k"]]]


def test_the_replicas_stand_in_for_an_announcement_that_is_lost(nodes):
    client = tracker(nodes, FOLLOWER, "BCAST")
    nodes.holds_messages = True
    nodes.clients[OTHER].run("SET", "k", "1")
    nodes.messages = [message for message in nodes.messages if message[0] != LEADER]
    nodes.holds_messages = False
    assert heard(client) == []
    assert told(nodes, client) == [[b"k"]]


def test_a_dead_follower_changes_nothing(nodes):
    client = tracker(nodes, FOLLOWER, "BCAST", "NOLOOP")
    nodes.down(OTHER)
    client.run_patiently("SET", "own", "1")
    nodes.clients[LEADER].run_patiently("SET", "k", "1")
    assert told(nodes, client) == [[b"k"]]


def test_who_reads_one_replica_is_told_when_that_one_gets_the_write(nodes):
    nodes.clients[LEADER].run("SET", "k", "old")
    client = tracker(nodes, FOLLOWER)
    client.run("KV.CONSISTENCY", "READ", "ONE")
    deliver, late = nodes.deliver, []
    nodes.deliver = lambda *frame: late.append(frame) if frame[1] == FOLLOWER else deliver(*frame)
    assert nodes.clients[LEADER].run_patiently("SET", "k", "new") == b"OK"
    assert client.run("GET", "k") == b"old"
    nodes.deliver = deliver
    for frame in late:
        deliver(*frame)
    assert invalidated(heard(client)) == [[b"k"]]


@pytest.mark.parametrize("before", ["SELECT 9", "KV.CONSISTENCY WRITE ONE"])
def test_a_write_outside_the_log_is_told_at_once(nodes, before):
    client, writer = tracker(nodes, FOLLOWER), nodes.clients[OTHER]
    client.run("GET", "k")
    writer.pipeline(before, "SET k 1")
    assert invalidated(heard(client)) == [[b"k"]]


def test_a_script_whose_reads_are_unknown_invalidates_everything(nodes):
    client = tracker(nodes, FOLLOWER)
    nodes[LEADER].member.on_incoming_down(FOLLOWER)
    nodes[LEADER].member.caching.on_listeners_changed()
    assert invalidated(heard(client)) == [None]
    assert parsed(client.raw(encode("EVAL", READ_UNDECLARED, "0"))) == [None, [b"invalidate", None]]


def test_who_has_missed_a_frame_is_told_that_all_has_changed(nodes):
    client, relay = tracker(nodes, FOLLOWER), nodes[LEADER].member.relay
    client.run("GET", "k")
    send, relay.send = relay.send, lambda *_: False
    nodes.clients[LEADER].run("SET", "k", "1")
    relay.send = send
    for _ in range(2):
        nodes[LEADER].member.tick()
    assert told(nodes, client) == [None]


def test_a_connection_that_broke_may_have_swallowed_something(nodes):
    client, member = tracker(nodes, FOLLOWER), nodes[FOLLOWER].member
    member.on_incoming_down(LEADER)
    for _ in range(2):
        member.greet(LEADER)
    assert told(nodes, client) == [None, None]


def test_nothing_is_sent_while_nobody_tracks(nodes):
    nodes.clients[FOLLOWER].run("SCRIPT", "LOAD", "return(redis.call('get','k'))")
    nodes.holds_messages = True
    nodes.clients[FOLLOWER].pipeline("SET k 1", "EVAL return(redis.call('get','k')) 0", "FLUSHDB")
    assert nodes.messages == []


@pytest.mark.parametrize("body", [
    b"\1", struct.pack("<QQBBI", 1, 0, 0, 0, 2) + b"a", struct.pack("<QQBBI", 1, 0, 0, 3, 0)])
def test_damaged_names_are_refused(nodes, body):
    with pytest.raises(BadFrame):
        nodes[LEADER].member.receive(FOLLOWER, "B", {"flags": CACHED_KIND}, caching.NOTES, body)


def test_a_flush_in_a_transaction_is_told_behind_the_reply(nodes):
    client = tracker(nodes, FOLLOWER)
    client.pipeline("MULTI", "FLUSHDB", "CLIENT GETNAME")
    client.connection.node.current_client = client.connection
    assert client.pipeline("EXEC") == [[b"OK", None], [b"invalidate", None]]
    client.connection.node.current_client = None
    assert told(nodes, client) == []


def test_noloop_does_not_hide_what_a_woken_client_has_written(nodes):
    pusher = tracker(nodes, FOLLOWER, "NOLOOP")
    pusher.run("LLEN", "done")
    assert nodes.new_client(OTHER).send("BLMOVE", "jobs", "done", "LEFT", "LEFT", "0") == b""
    assert invalidated(pusher.pipeline("RPUSH jobs x", "SET k 1")) + told(nodes, pusher) == [[b"done"]]


def test_an_expiry_is_told_when_the_slowest_clock_has_reached_it(nodes):
    client = tracker(nodes, FOLLOWER)
    client.pipeline("SET k 1 PX 50", "GET k")
    votes = nodes[FOLLOWER].rig.node.observers.expiry_votes
    votes.copies.lead_ms = lambda member: 200
    nodes.pass_ms(100)
    nodes[OTHER].rig.expire_keys()
    assert heard(client) == []
    assert told(nodes, client) == [[b"k"]]


@pytest.mark.parametrize("has_tracked", [False, True])
def test_a_write_from_before_the_tracking_is_not_told(nodes, has_tracked):
    nodes.clients[LEADER].run("SET", "k", "0")
    if has_tracked:
        tracker(nodes, FOLLOWER).run("CLIENT", "TRACKING", "off")
    nodes.hold(LEADER, FOLLOWER)
    assert nodes.clients[LEADER].run_patiently("SET", "k", "1") == b"OK"
    client = tracker(nodes, FOLLOWER, "BCAST")
    nodes.let_go()
    assert told(nodes, client) == []


def test_a_write_through_this_node_between_two_trackings_is_not_told(nodes):
    nodes.clients[LEADER].run("SET", "k", "0")
    tracker(nodes, FOLLOWER).run("CLIENT", "TRACKING", "off")
    nodes.hold(LEADER, OTHER)
    assert nodes.clients[FOLLOWER].run_patiently("SET", "k", "1") == b"OK"
    client = tracker(nodes, FOLLOWER, "BCAST")
    nodes.let_go()
    assert told(nodes, client) == []


def test_tracking_makes_no_write_at_level_one_wait_for_other_nodes(nodes):
    tracker(nodes, FOLLOWER)
    client = nodes.clients[FOLLOWER]
    client.run("KV.CONSISTENCY", "WRITE", "ONE")
    nodes.down(LEADER)
    nodes.down(OTHER)
    assert client.run_patiently("MSET", "a", "1", "b", "2") == b"OK"
    assert client.run_patiently("SET", "a", "1", "EXAT", "4000000000") == b"OK"
