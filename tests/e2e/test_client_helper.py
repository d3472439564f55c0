"""resp_kv.client, blocking and with asyncio, does what docs/versions.md says.

Most tests run on a single node, and in a spread and a whole database of three nodes. The servers are shared
and never emptied: in a cluster a flushed key is a deleted version, so each test takes a key of its own.
"""

import asyncio
import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest
import redis

from resp_kv.client import (
    EMPTY_CONTEXT,
    JSON,
    JSON_SET,
    RAW,
    TEXT,
    AsyncClient,
    Client,
    Codec,
    Conflict,
    TooManySiblings,
    Unavailable,
    UnknownOutcome,
    Versions,
    last_write,
    requests,
    union,
)
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.python_clients import KINDS, adding, address_of, client_factory
from tests.e2e.server import eventually

DOCUMENT = Path(__file__).parents[2] / "docs" / "versions.md"
EXAMPLES = re.findall(r"```python\n(.*?)```", DOCUMENT.read_text(), re.DOTALL)
HOUR_S = 3600


class Store(NamedTuple):
    """A database, and three ways to reach it. A single node is all three."""

    nodes: list
    database: int

    @property
    def addresses(self):
        return [address_of(node) for node in self.nodes]


@pytest.fixture(scope="module")
def three_nodes(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), *PATIENT, *FEW_PARTITIONS) as cluster:
        yield cluster


@pytest.fixture(params=["single", "spread", "whole"])
def store(request):
    if request.param == "single":
        return Store([request.getfixturevalue("shared_node")] * 3, 0)
    return Store(request.getfixturevalue("three_nodes").nodes, 1 if request.param == "whole" else 0)


def only_in(*stores):
    return pytest.mark.parametrize("store", stores, indirect=True)


@pytest.fixture(params=KINDS)
def make_client(request, store):
    with client_factory(request.param, db=store.database) as make:
        yield make


@pytest.fixture
def client(make_client, store):
    return make_client(store.addresses)


@pytest.fixture
def plain(store):
    """A client of redis-py, at another node than `client`."""
    with store.nodes[1].client(db=store.database) as plain:
        yield plain


@pytest.fixture
def configure(store):
    """`configure(name, value)` changes a directive on every node until the test ends."""
    before = []

    def change(name, value):
        for node in set(store.nodes):
            with node.client() as plain:
                before.append((node, name, plain.config_get(name)[name]))
                plain.config_set(name, value)

    yield change
    for node, name, value in before:
        with node.client() as plain:
            plain.config_set(name, value)


@pytest.fixture
def key(request):
    return request.node.name


def put_siblings(client, key, *values):
    for value in values:
        client.put(key, value, EMPTY_CONTEXT)


# -- contexts --------------------------------------------------------------------------------------


def test_nothing_stored(client, key):
    assert client.get_versions(key) == Versions(EMPTY_CONTEXT, [])
    assert client.get(key) is None


def test_put_returns_the_context_of_its_value(client, key):
    context = client.put(key, "one")
    versions = client.get_versions(key)
    assert versions == Versions(context, ["one"])
    assert not versions.in_conflict
    client.put(key, "two", context)
    assert client.get(key) == "two"


def test_put_without_a_context_replaces_everything(client, key):
    put_siblings(client, key, "one", "two")
    client.put(key, "three")
    assert client.get_versions(key).values == ["three"]


def test_delete_without_a_context_deletes_everything(client, key):
    put_siblings(client, key, "one", "two")
    client.delete(key)
    assert client.get_versions(key).values == [None]
    assert client.get(key) is None


def test_put_with_the_empty_context_replaces_nothing(client, plain, key):
    client.put(key, "one")
    put_siblings(client, key, "two", "three")
    versions = client.get_versions(key)
    assert versions.values == ["three", "two", "one"]
    assert versions.in_conflict
    assert plain.get(key) == b"three"
    client.put(key, "all", versions.context)
    assert client.get_versions(key).values == ["all"]


def test_delete_with_the_empty_context_deletes_nothing_but_hides_the_key(client, plain, key):
    client.put(key, "one")
    client.delete(key, EMPTY_CONTEXT)
    assert client.get_versions(key).values == [None, "one"]
    assert plain.get(key) is None


def test_a_delete_with_an_old_context_is_a_sibling(client, key):
    context = client.put(key, "one")
    client.put(key, "two")
    context = client.delete(key, context)
    assert client.get_versions(key).values == [None, "two"]
    assert client.get(key, last_write) is None
    assert client.get(key, lambda values: values[1]) == "two"
    client.put(key, "three", context)
    assert client.get_versions(key).values == ["three", "two"]


# -- conflicts and update --------------------------------------------------------------------------


def test_a_write_during_an_update_becomes_a_sibling(make_client, store, key):
    client = make_client(store.addresses[0], codec=JSON_SET, resolver=union)
    client.update(key, adding("milk"))

    def add_bread_after_another_client(items):
        with Client(store.addresses[1], codec=JSON_SET, db=store.database) as other:
            other.update(key, adding("eggs"))
        return items | {"bread"}

    assert client.update(key, add_bread_after_another_client) == {"milk", "bread"}
    assert client.get(key) == {"milk", "bread", "eggs"}
    assert client.get_versions(key).values == [{"milk", "bread"}, {"milk", "eggs"}]
    client.update(key, adding("jam"))
    assert client.get_versions(key).values == [{"milk", "bread", "eggs", "jam"}]


def test_without_a_resolver_a_conflict_is_an_error_with_the_versions(client, key):
    put_siblings(client, key, "one", "two")
    for call in (lambda: client.get(key), lambda: client.update(key, str)):
        with pytest.raises(Conflict, match="has 2 concurrent versions and no resolver") as caught:
            call()
        assert caught.value.versions == client.get_versions(key)
    assert client.get_versions(key).values == ["two", "one"]


def test_two_deletes_are_siblings_too(client, key):
    context = client.put(key, "one")
    client.delete(key, context)
    client.delete(key, context)
    with pytest.raises(Conflict) as caught:
        client.get(key)
    assert caught.value.versions.values == [None, None]
    [example] = re.findall(r"`(lambda values: .*?)`", DOCUMENT.read_text())
    assert [client.get(key, resolver) for resolver in (last_write, union, eval(example))] == [None] * 3


def test_a_resolver_of_the_call_wins(make_client, store, key):
    client = make_client(store.addresses, resolver=last_write)
    put_siblings(client, key, "one", "two")
    assert client.get(key) == "two"
    assert client.get(key, min) == "one"
    assert client.update(key, str.upper, min) == "ONE"
    assert client.get_versions(key).values == ["ONE"]


def test_update_to_nothing_deletes(client, key):
    client.put(key, "one")
    assert client.update(key, lambda text: None) is None
    assert client.get_versions(key).values == [None]


def test_update_of_nothing_to_nothing_writes_nothing(client, key):
    assert client.update(key, lambda text: text) is None
    assert client.get_versions(key).values == []


def test_errors_of_functions_come_through_and_nothing_is_written(client, key):
    with pytest.raises(ZeroDivisionError):
        client.update(key, lambda text: 1 // 0)
    assert client.get_versions(key).values == []


def test_too_many_siblings_are_reported_by_put_and_merged_by_update(make_client, store, configure, key):
    configure("siblings-max", 3)
    client = make_client(store.addresses, codec=JSON_SET, resolver=union)
    seen = []

    def add_after_too_many_others(items):
        if not seen:
            with Client(store.addresses, codec=JSON_SET, db=store.database) as other:
                put_siblings(other, key, {"a"}, {"b"}, {"c"})
        seen.append(items)
        return adding("d")(items)

    assert client.update(key, add_after_too_many_others) == set("abcd")
    assert seen == [None, set("abc")]
    put_siblings(client, key, {"e"}, {"f"})
    with pytest.raises(TooManySiblings, match="3 siblings"):
        put_siblings(client, key, {"g"})
    assert client.get_versions(key).values == [{"f"}, {"e"}, set("abcd")]


def test_threads_that_share_clients_of_all_nodes_lose_nothing(store, key):
    def work(client, thread):
        for item in range(5):
            client.update(key, adding(f"{thread}:{item}"))

    with client_factory("sync", codec=JSON_SET, resolver=union, db=store.database) as make:
        clients = [make(address) for address in store.addresses]
        with ThreadPoolExecutor(6) as threads:
            list(threads.map(work, clients * 2, range(6)))
        assert clients[0].get(key) == {f"{thread}:{item}" for thread in range(6) for item in range(5)}


async def test_tasks_that_share_clients_of_all_nodes_lose_nothing(store, key):
    clients = [AsyncClient(address, codec=JSON_SET, resolver=union, db=store.database)
               for address in store.addresses]
    await asyncio.gather(*(clients[item % 3].update(key, adding(item)) for item in range(30)))
    assert await clients[0].get(key) == set(range(30))
    for client in clients:
        await client.aclose()


async def test_coroutine_functions(store, key):
    async def resolver(values):
        await asyncio.sleep(0)
        return "+".join(values)

    async def louder(text):
        await asyncio.sleep(0)
        return text + "!"

    async with AsyncClient(store.addresses, resolver=resolver, db=store.database) as client:
        await client.put(key, "one")
        await client.put(key, "two", EMPTY_CONTEXT)
        assert await client.update(key, louder) == "two+one!"


# -- codecs, expiry, levels and options ------------------------------------------------------------


def test_codecs(make_client, store, plain, key):
    for codec, value, stored in [
        (RAW, b"\xff\0", b"\xff\0"),
        (TEXT, "", b""),
        (JSON, {"b": [1, None], "a": "ä"}, '{"a":"ä","b":[1,null]}'.encode()),
        (JSON_SET, {"b", "a", 2}, b'["a","b",2]'),
        (JSON_SET, set(), b"[]"),
        (Codec(b"%x".__mod__, lambda text: int(text, 16)), 255, b"ff"),
    ]:
        client = make_client(store.addresses, codec=codec)
        client.put(key, value)
        assert plain.get(key) == stored
        assert client.get(key) == value


def test_put_and_update_set_keep_or_remove_the_expiry(client, plain, key):
    end_s = int(time.time()) + HOUR_S
    for write in (lambda **expiry: client.put(key, "v", **expiry),
                  lambda **expiry: client.update(key, str, **expiry)):
        for expiry in {"ex": HOUR_S}, {"px": HOUR_S * 1000}, {"exat": end_s}, {"pxat": end_s * 1000}:
            write(keepttl=False)
            assert plain.ttl(key) == -1
            write(**expiry)
            assert plain.ttl(key) == pytest.approx(HOUR_S, abs=300)
        deadline_ms = plain.pexpiretime(key)
        write(keepttl=True)
        assert plain.pexpiretime(key) == deadline_ms


def test_update_keeps_the_expiry_and_put_removes_it(client, plain, key):
    client.put(key, "v", ex=HOUR_S)
    deadline_ms = plain.pexpiretime(key)
    assert client.update(key, str.upper) == "V" and plain.pexpiretime(key) == deadline_ms
    client.put(key, "v")
    assert client.update(key, str.upper) == "V" and plain.ttl(key) == -1


@pytest.mark.parametrize("keepttl", [None, True])
def test_update_keeps_an_expiry_that_is_changed_while_its_function_runs(client, plain, key, keepttl):
    far_ms = 9_000_000_000_000
    client.put(key, "v")
    for change, deadline_ms in [(("PEXPIREAT", key, far_ms), far_ms),
                                (("PEXPIREAT", key, far_ms - 1), far_ms - 1), (("PERSIST", key), -1)]:
        client.update(key, lambda _, change=change: str(plain.execute_command(*change)), max, keepttl=keepttl)
        assert plain.pexpiretime(key) == deadline_ms


def test_update_keeps_a_first_expiry_that_arrives_just_before_its_write(client, plain, key, monkeypatch):
    def expire_and_put(*args, put=requests.put, **options):
        plain.pexpireat(key, 9_000_000_000_000)
        return put(*args, **options)

    client.put(key, "v")
    monkeypatch.setattr(requests, "put", expire_and_put)
    assert client.update(key, str.upper) == "V" and plain.pexpiretime(key) == 9_000_000_000_000


def test_a_key_that_expires_during_an_update_stays_expired(client, plain, key):
    def outlast(text):
        eventually(lambda: not plain.exists(key))
        return text

    client.put(key, "session", px=300)
    client.update(key, outlast)
    assert not plain.exists(key)
    assert client.update(key, lambda text: text or "new") == "new" and plain.ttl(key) == -1


def test_update_keeps_the_expiry_of_a_sibling_beside_a_delete(client, plain, key):
    client.put(key, "session", ex=HOUR_S)
    client.delete(key, EMPTY_CONTEXT)
    assert client.update(key, str.upper, lambda values: values[-1]) == "SESSION"
    assert plain.ttl(key) == pytest.approx(HOUR_S, abs=300)


def test_an_expired_version_is_none(client, key):
    client.put(key, "lasting")
    client.put(key, "brief", EMPTY_CONTEXT, px=1)
    assert eventually(lambda: client.get_versions(key).values == [None, "lasting"])


@only_in("single")
def test_one_kind_of_expiry(client, key):
    for second in {"px": 1}, {"keepttl": True}:
        with pytest.raises(TypeError, match="at most one of ex, px, exat, pxat and keepttl"):
            client.put(key, "v", ex=1, **second)


def test_levels_are_names_or_numbers(client, store, key):
    for level in "ONE", "LOCAL_QUORUM", "ALL", len(set(store.nodes)):
        context = client.put(key, "one", level="ALL", timeout_ms=60_000)
        assert client.get_versions(key, level, 60_000).values == ["one"]
        client.delete(key, context, level=level)
        assert client.update(key, lambda text: "two", read_level="ALL", write_level=level) == "two"
        assert client.get(key, level="ALL") == "two"


def test_every_call_sends_its_level(client, key):
    client.put(key, "v")
    for call in (lambda: client.get_versions(key, 4),
                 lambda: client.get(key, level=4),
                 lambda: client.put(key, "w", level=4),
                 lambda: client.delete(key, level=4),
                 lambda: client.update(key, str.upper, read_level=4),
                 lambda: client.update(key, str.upper, write_level=4),
                 lambda: client.update(key, lambda text: None, write_level=4)):
        with pytest.raises(redis.ResponseError, match="level 4 cannot be met"):
            call()
    assert client.get(key) == "v"


def levels_of(name, node):
    """Return the read and write level of each connection of this name."""
    with node.client() as plain:
        return [(row["read-level"], row["write-level"]) for row in plain.client_list() if row["name"] == name]


@only_in("single", "spread")
def test_default_levels_hold_again_on_a_new_connection(make_client, store, key):
    client = make_client(store.addresses, read_level="ONE", write_level="ALL", client_name=key)
    client.put(key, "v")
    assert levels_of(key, store.nodes[0]) == [("ONE", "ALL")]
    with store.nodes[0].client() as plain:
        [number] = [row["id"] for row in plain.client_list() if row["name"] == key]
        plain.client_kill_filter(number)
    assert client.get(key) == "v"
    assert levels_of(key, store.nodes[0]) == [("ONE", "ALL")]


@only_in("spread")
def test_default_levels_follow_moved(make_client, store, configure, key):
    configure("cluster-redirect", "yes")
    for address in store.addresses:
        make_client(address, write_level="ALL", client_name=key).put(key, "v")
    assert [levels for node in store.nodes for levels in levels_of(key, node)] == [("QUORUM", "ALL")] * 5


@only_in("single")
def test_default_levels_come_after_the_callers_own_hook(make_client, store, key):
    prepared = []

    def prepare(connection):
        prepared.append(connection)
        return connection.on_connect()

    make_client(store.addresses, read_level=1, client_name=key, redis_connect_func=prepare).get(key)
    assert len(prepared) == 1 and levels_of(key, store.nodes[0]) == [("ONE", "QUORUM")]


@only_in("single")
@pytest.mark.parametrize("level", [{"read_level": "ANY"}, {"write_level": "MOST"}, {"write_level": 4}])
def test_a_wrong_default_level_fails_every_call(make_client, store, plain, key, level):
    client = make_client(store.addresses, **level)
    for _ in range(2):
        with pytest.raises(redis.ResponseError, match="level"):
            client.put(key, "v")
    assert plain.get(key) is None


def test_bad_arguments_are_errors_of_redis_py(client, key):
    for arguments, message in [({"level": "SOME"}, "SOME"), ({"context": b"damaged"}, "context"),
                               ({"px": 0}, "invalid expire time"), ({"timeout_ms": 0}, "milliseconds")]:
        with pytest.raises(redis.ResponseError, match=message):
            client.put(key, "v", **arguments)
    for read in client.get, client.get_versions:
        with pytest.raises(redis.ResponseError, match="milliseconds"):
            read(key, timeout_ms=600_001)
    assert client.get_versions(key).values == []


def test_only_a_write_without_a_context_takes_a_key_of_another_type(client, plain, key):
    plain.hset(key, "field", "value")
    for call in (lambda: client.get(key), lambda: client.update(key, str)):
        with pytest.raises(redis.ResponseError, match="WRONGTYPE"):
            call()
    client.put(key, "v")
    assert client.get(key) == "v"


@only_in("single")
@pytest.mark.parametrize("protocol", [2, 3])
def test_options_go_to_redis_py(make_client, store, plain, key, protocol):
    plain.execute_command("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all")
    options = {"username": "shop", "db": 2, "protocol": protocol}
    make_client(store.addresses, password="secret", **options).put(key, "v")
    assert make_client(store.addresses, password="secret", **options).get(key) == "v"
    assert plain.get(key) is None
    with pytest.raises(redis.AuthenticationError):
        make_client(store.addresses, password="wrong", **options).put(key, "w")


@only_in("spread")
def test_moved_is_followed_and_is_no_retry(make_client, store, configure, key):
    configure("cluster-redirect", "yes")
    for address in store.addresses:
        client = make_client(address, codec=JSON_SET, retries=0)
        client.update(key, adding(address))
    assert client.get(key) == set(store.addresses)


@only_in("single", "spread")
@pytest.mark.parametrize("example", EXAMPLES, ids=["cart", "asyncio", "contexts", "conflicts", "levels"])
def test_examples_of_the_document(store, example):
    example = re.sub(r"127\.0\.0\.1:700([1-3])", lambda found: store.addresses[int(found[1]) - 1], example)
    exec(compile(example.replace("resp_kv_client", "resp_kv.client"), "versions.md", "exec"), {})


# -- nodes that fail: these come last, because the cluster takes a while to recover ------------------


@pytest.fixture
def failing(three_nodes):
    yield three_nodes
    three_nodes.mend()


@only_in("spread")
def test_a_write_that_a_frozen_replica_does_not_confirm_has_an_unknown_outcome(client, failing, key):
    context = client.put(key, "old", level="ALL")
    failing.freeze(2)
    with pytest.raises(UnknownOutcome, match="TIMEOUT"):
        client.put(key, "new", context, level="ALL", timeout_ms=500)
    assert client.get_versions(key).values == ["new"]


@only_in("spread")
def test_a_write_that_timed_out_before_it_began_is_unavailable(make_client, store, failing, key):
    client = make_client(store.addresses[0], retries=0)
    context = client.put(key, "old", level="ALL")
    failing.freeze(1)
    failing.freeze(2)
    # Under a read lease the node reads alone, and the write would begin.
    with pytest.raises(Unavailable):
        eventually(lambda: not client.get_versions(key, timeout_ms=50))
    with pytest.raises(Unavailable, match="TIMEOUT.*nothing was done"):
        client.put(key, "new", context, timeout_ms=100)
    failing.mend()
    assert client.get_versions(key, "ALL").values == ["old"]


@only_in("spread")
def test_a_node_dies_and_the_client_goes_on(make_client, store, failing, key):
    client = make_client(store.addresses, codec=JSON_SET, resolver=union, retries=20)
    client.update(key, adding("before"))
    failing.kill(0)
    client.update(key, adding("after"), idempotent=True)
    failing.wait_for_loss(0)
    with pytest.raises(Unavailable, match="NOQUORUM"):
        make_client(store.addresses[1], retries=0).put(key, "refused", level="ALL")
    assert client.get(key) == {"before", "after"}


@only_in("spread")
def test_default_levels_hold_at_the_next_node(make_client, store, failing, key):
    low = make_client(store.addresses, read_level="ONE", write_level="ONE")
    high = make_client(store.addresses[2], write_level="ALL", retries=0)
    high.put(key, "old", ex=HOUR_S)
    assert low.get(key) == "old"
    failing.kill(0)
    failing.kill(1)
    assert eventually(lambda: low.get(key)) == "old"
    assert low.update(key, lambda text: "new", idempotent=True) == "new"
    low.put(key, "newer", keepttl=True)
    with pytest.raises(Unavailable, match="NOQUORUM"):
        high.put(key, "refused")
    high.put(key, "newest", level="ONE")
    assert low.get(key) == "newest"
