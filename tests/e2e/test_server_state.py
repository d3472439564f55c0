"""State that Redis keeps per server holds on all three nodes as soon as its command has answered."""

import time

import pytest
import redis

from tests.e2e.server import eventually

pytestmark = pytest.mark.slow
ROUNDS = 21


@pytest.fixture
def clients(cluster):
    yield [node.client() for node in cluster.nodes]
    for node in cluster.nodes:
        node.hang_up()


def connection_to(node, *words, protocol=2):
    """Return an open connection and its id. The command in `words` is sent, and its reply left unread."""
    connection = redis.Connection(port=node.port, protocol=protocol, socket_timeout=10)
    connection.send_command("CLIENT", "ID")
    client_id = connection.read_response()
    if words:
        connection.send_command(*words)
    return connection, client_id


def turns(clients):
    return [(number, clients[number % 3], clients[(number + 1) % 3]) for number in range(ROUNDS)]


def test_scripts(clients):
    for number, here, there in turns(clients):
        sha = here.script_load(f"return {number}")
        assert there.evalsha(sha, 0) == number
        assert here.script_flush() and there.script_exists(sha) == [False]


def test_a_script_of_eval_reaches_all_nodes(clients):
    sha = clients[0].eval("return redis.sha1hex(ARGV[1])", 0, "return redis.sha1hex(ARGV[1])")
    eventually(lambda: all(client.script_exists(sha) == [True] for client in clients))


def test_functions(clients):
    for number, here, there in turns(clients)[:9]:
        here.function_load(f"#!lua name=lib\nredis.register_function('f', function() return {number} end)")
        assert there.fcall("f", 0) == number
        assert here.function_delete("lib") and there.function_list() == []


def test_clients_are_listed_unblocked_and_killed_at_any_node(cluster, clients):
    workers = [connection_to(node, "BLPOP", "queue", 0) for node in cluster.nodes]
    ids = sorted(client_id for _, client_id in workers)
    assert len(set(ids)) == 3 and max(ids) < 2**53
    eventually(lambda: ids == sorted(int(line["id"]) for line in clients[0].client_list()
                                     if line["cmd"] == "blpop"))
    assert [int(line["id"]) for line in clients[0].client_list(client_id=[workers[2][1]])] == [workers[2][1]]
    assert clients[0].client_unblock(workers[1][1]) and workers[1][0].read_response() is None
    address = clients[0].client_list(client_id=[workers[1][1]])[0]["addr"]
    assert clients[2].client_kill(address)
    with pytest.raises(redis.ResponseError, match="No such client"):
        clients[2].client_kill(address)
    assert [clients[1].client_kill_filter(_id=client_id) for _, client_id in workers] == [1, 0, 1]
    assert clients[0].client_list(client_id=ids) == []


def test_a_cluster_client_is_shown_the_clients_of_one_node(cluster, clients):
    _, elsewhere = connection_to(cluster[1], "SUBSCRIBE", "any")
    with redis.Redis(port=cluster[0].cluster_client_port) as master:
        assert master.client_list(client_id=[elsewhere]) == []


def test_a_pause_holds_back_the_writes_of_all_nodes(cluster, clients):
    clients[0].client_pause(60_000, all=False)
    writer, writer_id = connection_to(cluster[1], "SET", "key", "value")
    eventually(lambda: "b" in clients[2].client_list(client_id=[writer_id])[0]["flags"])
    assert clients[2].get("key") is None
    clients[2].client_unpause()
    assert writer.read_response() == b"OK" and clients[0].set("key", "other")


def test_invalidations_are_redirected_to_another_node(cluster, clients):
    listener, listener_id = connection_to(cluster[0], "SUBSCRIBE", "__redis__:invalidate")
    listener.read_response()
    reader = cluster[1].client(protocol=2)
    with pytest.raises(redis.ResponseError, match="does not exist"):
        reader.client_tracking_on(clientid=listener_id + 10**6)
    reader.client_tracking_on(clientid=listener_id)
    reader.get("cached")
    clients[2].set("cached", "new")
    assert listener.read_response() == [b"message", b"__redis__:invalidate", [b"cached"]]
    assert clients[2].client_kill_filter(_id=listener_id) == 1
    reader.get("cached")
    clients[2].set("cached", "newer")
    eventually(lambda: "broken_redirect" in str(reader.client_trackinginfo()))


def test_streams_are_trimmed_by_the_directives_set_at_any_node(clients):
    for client in clients:
        client.config_set("stream-node-max-entries", 10)
        for _ in range(100):
            client.xadd("stream", {"field": "value"})
        assert client.xtrim("stream", maxlen=55, limit=30) == 30 and client.delete("stream")
        client.config_set("stream-node-max-entries", 100)


def test_users_belong_to_all_nodes(clients):
    clients[0].execute_command("ACL SETUSER shop on >word")
    assert clients[1].acl_deluser("shop") == 1 and clients[0].acl_getuser("shop") is None


@pytest.mark.long
def test_a_node_that_wakes_publishes_to_a_subscription_that_was_confirmed_without_it(cluster):
    publisher, _ = connection_to(cluster[2])
    cluster.freeze(2)
    publisher.send_command("PING")         # so that this socket is read before that of the other node
    subscriber, _ = connection_to(cluster[0], "SUBSCRIBE", "late")
    assert subscriber.read_response() == [b"subscribe", b"late", 1]
    publisher.send_command("PUBLISH", "late", "first")
    cluster.thaw(2)
    assert subscriber.read_response() == [b"message", b"late", b"first"]
    for connection in (publisher, subscriber):
        connection.disconnect()
    cluster.mend()


def test_a_frozen_node_is_waited_for_once_and_a_restarted_one_gets_the_scripts(cluster, clients):
    cluster.freeze(2)
    shas, end = [clients[0].script_load("return 'frozen'")], time.monotonic() + 3
    while time.monotonic() < end and len(shas) < 100:
        shas.append(clients[0].script_load(f"return 'frozen {len(shas)}'"))
    assert len(shas) > 10 and all(clients[1].script_exists(*shas))
    cluster.kill(2)
    cluster.mend()
    eventually(lambda: all(cluster[2].client().script_exists(*shas)))
