"""What resp_kv.client repeats after a fault, and what it never repeats.

A proxy injects the faults. The commands that it lets through run on a real node.
"""

import socket

import pytest
import redis

from cluster.quorum import failure, outcome
from resp_kv.client import (
    EMPTY_CONTEXT,
    JSON_SET,
    TooManySiblings,
    Unavailable,
    UnknownOutcome,
    requests,
    union,
)
from tests.e2e.faulty_proxy import DROP_AFTER, DROP_BEFORE, SILENT, After, FaultyProxy
from tests.e2e.python_clients import KINDS, adding, address_of, client_factory
from tests.e2e.two_servers import free_port

NO_QUORUM = b"NOQUORUM 2 responses were required but only 0 replicas responded"
NO_QUORUM_BUT = (b"NOQUORUM 2 responses were required but only 1 replica responded; "
                 b"the write may still take effect")
TIMEOUT = b"TIMEOUT the outcome of the write is unknown"
TOO_MANY = b"TOOMANYSIBLINGS this key has 100 siblings"
# After these a write has certainly not happened.
REFUSALS = [NO_QUORUM, b"CLUSTERDOWN no node", b"LOADING soon", outcome.GIVEN_UP.encode()]
# After these the client cannot know whether it has.
UNKNOWN = [After(TIMEOUT), After(NO_QUORUM_BUT), DROP_AFTER, DROP_BEFORE,
           After(failure.of_stored_write(outcome.NO_LOG).encode())]


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch):
    monkeypatch.setattr(requests, "PAUSE_S", 0.0)


@pytest.fixture
def proxy(node):
    with FaultyProxy(node) as proxy:
        yield proxy


@pytest.fixture(params=KINDS)
def make_client(request):
    with client_factory(request.param) as make:
        yield make


@pytest.fixture
def client(make_client, proxy):
    return make_client(proxy.address)


@pytest.fixture
def carts(make_client, proxy):
    return make_client(proxy.address, codec=JSON_SET, resolver=union)


def stored(node, key):
    """Return the siblings of a key, read from the node itself."""
    link = node.link()
    return link.value(b"KV.GET", key.encode())[1]


def unused_address():
    return f"127.0.0.1:{free_port()}"


@pytest.mark.parametrize("fault", REFUSALS + UNKNOWN)
def test_a_read_is_repeated(client, proxy, fault):
    client.put("k", "one")
    proxy.faults += [fault, fault]
    assert client.get("k") == "one"
    assert proxy.commands == ["KV.SET"] + ["KV.GET"] * 3


@pytest.mark.parametrize("fault", REFUSALS)
def test_a_write_that_did_not_happen_is_repeated(client, proxy, node, fault):
    proxy.faults += [fault]
    client.put("k", "one")
    assert stored(node, "k") == [b"one"]
    assert proxy.commands == ["KV.SET"] * 2


WRITES = {
    "put": lambda client: client.put("k", "one"),
    "delete": lambda client: client.delete("k"),
    "update": lambda client: client.update("k", lambda text: "one"),
}


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("fault", UNKNOWN)
def test_a_write_of_unknown_fate_is_not_repeated(client, proxy, fault, write):
    proxy.faults += [None, fault] if write == "update" else [fault]
    with pytest.raises(UnknownOutcome) as caught:
        WRITES[write](client)
    assert isinstance(caught.value.__cause__, redis.RedisError)
    assert len([name for name in proxy.commands if name != "KV.GET"]) == 1


def test_a_reply_that_does_not_come_leaves_the_fate_of_a_write_open(make_client, proxy):
    client = make_client(proxy.address, socket_timeout=1)
    proxy.faults += [SILENT]
    with pytest.raises(UnknownOutcome, match="the connection was lost before the reply came"):
        client.put("k", "one")
    proxy.faults += [SILENT]
    assert client.get("k") == "one"


@pytest.mark.parametrize("fault", [After(TIMEOUT), DROP_AFTER])
def test_an_idempotent_write_without_a_context_replaces_its_first_try(client, proxy, node, fault):
    proxy.faults += [fault]
    client.put("k", "one", idempotent=True)
    assert stored(node, "k") == [b"one"]
    proxy.faults += [fault]
    client.delete("k", idempotent=True)
    assert stored(node, "k") == [None]
    assert proxy.commands == ["KV.SET"] * 2 + ["KV.DEL"] * 2


@pytest.mark.parametrize("fault", [After(TIMEOUT), DROP_AFTER])
def test_an_idempotent_write_with_a_context_keeps_its_first_try_as_a_sibling(client, proxy, node, fault):
    context = client.put("k", "old")
    proxy.faults += [fault]
    client.put("k", "new", context, idempotent=True)
    assert stored(node, "k") == [b"new", b"new"]
    proxy.faults += [None, fault]
    client.delete("k", client.get_versions("k").context, idempotent=True)
    assert stored(node, "k") == [None, None]


def test_an_idempotent_update_reads_its_own_first_try(carts, proxy, node):
    proxy.faults += [None, After(TIMEOUT)]
    assert carts.update("cart", adding("milk"), idempotent=True) == {"milk"}
    assert stored(node, "cart") == [b'["milk"]']
    assert proxy.commands == ["KV.GET", "KV.SET", "KV.GET", "PEXPIRETIME", "PEXPIRETIME", "KV.SET"]


def test_an_update_at_a_low_level_keeps_the_expiry_without_a_quorum(client, proxy, node):
    client.put("k", "v", ex=3600)
    proxy.faults += [None, NO_QUORUM] * 2
    assert client.update("k", str.upper, read_level="ONE", write_level="ONE") == "V"
    assert node.client().ttl("k") == pytest.approx(3600, abs=300)
    assert proxy.commands[1:] == ["KV.GET", *["PEXPIRETIME", "KV.VERSIONS"] * 2, "KV.SET"]


def test_put_is_not_repeated_after_too_many_siblings(client, proxy):
    proxy.faults += [TOO_MANY]
    with pytest.raises(TooManySiblings):
        client.put("k", "v", EMPTY_CONTEXT)
    assert proxy.commands == ["KV.SET"]


def test_it_gives_up_in_the_end(make_client, proxy):
    client = make_client(proxy.address, retries=2)
    proxy.faults += [NO_QUORUM] * 3
    with pytest.raises(Unavailable, match="NOQUORUM 2 responses were required but only 0"):
        client.put("k", "v")
    assert proxy.commands == ["KV.SET"] * 3


@pytest.mark.parametrize(("retries", "tries"), [(None, 3), (0, 1)])
def test_update_gives_up_in_the_end(make_client, proxy, retries, tries):
    client = make_client(proxy.address, retries=2)
    proxy.faults += [None, NO_QUORUM] * 3
    with pytest.raises(Unavailable):
        client.update("k", lambda text: "v", retries=retries)
    assert proxy.commands == ["KV.GET", "KV.SET"] * tries


@pytest.mark.parametrize(("fault", "error"), [(b"ERR syntax error", redis.ResponseError),
                                              (b"NOAUTH first", redis.AuthenticationError)])
def test_other_errors_are_not_repeated(client, proxy, fault, error):
    proxy.faults += [fault]
    with pytest.raises(error):
        client.put("k", "v")
    assert proxy.commands == ["KV.SET"]


def test_the_next_node_when_one_is_not_there(make_client, node):
    make_client([unused_address(), address_of(node)]).put("k", "v")
    assert stored(node, "k") == [b"v"]


def test_the_client_stays_with_the_next_node_when_one_goes_away(make_client, proxy, node):
    client = make_client([proxy.address, address_of(node)])
    client.put("k", "v")
    proxy.faults += [DROP_BEFORE]
    assert client.get("k") == "v"
    client.put("k", "w")
    assert stored(node, "k") == [b"w"]
    assert proxy.commands == ["KV.SET", "KV.GET"]


def test_no_node_at_all(make_client):
    client = make_client([unused_address(), unused_address()], retries=3)
    with pytest.raises(Unavailable, match="connecting to 127.0.0.1"):
        client.put("k", "v")


def test_update_follows_moved_when_it_writes(client, proxy, node):
    proxy.faults += [None, b"MOVED 7629 " + address_of(node).encode()]
    client.update("k", lambda text: "v")
    assert stored(node, "k") == [b"v"]
    assert proxy.commands == ["KV.GET", "KV.SET"]


def test_moved_to_a_dead_node_is_repeated_until_the_map_changes(make_client, proxy, node):
    proxy.faults += [b"MOVED 7629 " + unused_address().encode()] * 8
    make_client(proxy.address, retries=20).put("k", "v")
    assert stored(node, "k") == [b"v"]


def test_moved_is_not_followed_in_circles(client, proxy):
    proxy.faults += [b"MOVED 7629 " + proxy.address.encode()] * 10
    with pytest.raises(redis.ResponseError, match="7629"):
        client.put("k", "v")
    assert proxy.commands == ["KV.SET"] * 6


def test_a_handshake_that_is_not_answered_leaves_nothing_open(make_client):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = make_client(f"127.0.0.1:{silent.getsockname()[1]}", retries=1, socket_timeout=0.1)
        with pytest.raises(Unavailable):
            client.put("k", "v")
