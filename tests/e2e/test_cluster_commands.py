"""Commands of plain clients on three nodes: what one client does at one node, another sees at the next.

Random commands against a real Redis are in differential/, and pipelines, transactions and commands of several
slots in tests/resp_kv/routing. Here is what needs a story: several clients, databases, walks.
"""

import itertools
import json
import threading

import pytest
import redis
from typer.testing import CliRunner

from resp_kv.cli.app import app
from tests.e2e.conftest import long_cases
from tests.e2e.server import eventually
from tests.e2e.two_servers import Link

NODES = range(3)


def link_to(cluster, number):
    return cluster[number].link()


# -- transactions ---------------------------------------------------------------------------------

@pytest.mark.parametrize("here", NODES)
def test_a_command_over_several_slots_refuses_its_whole_transaction(cluster, here):
    one = link_to(cluster, here)
    replies = one.ask_all([[b"MULTI"], [b"SET", b"a", b"1"], [b"COPY", b"a", b"b"], [b"EXEC"]])
    assert replies[-1].startswith(b"-CROSSSLOT ")
    assert one.ask(b"EXISTS", b"a", b"b") == b":0\r\n"
    assert one.ask(b"EXEC") == b"-ERR EXEC without MULTI\r\n"


def test_the_error_and_the_doctor_name_a_whole_database_first(cluster):
    error = link_to(cluster, 1).ask(b"RENAME", b"a", b"b").decode()
    printed = CliRunner().invoke(app, ["doctor", "--json", "--at", f"127.0.0.1:{cluster[0].port}"]).stdout
    (advice,) = [line for line in json.loads(printed)["recommendations"] if "CROSSSLOT" in line]
    assert f":{cluster[1].port}" in advice
    for text in error, advice:
        assert text.index("PORT/1,") < text.index("{tag}") < text.index("cluster-standalone yes")


@pytest.mark.parametrize("here", NODES)
def test_a_scan_of_few_keys_takes_one_call(cluster, here):
    link, names = link_to(cluster, here), [b"user:%d" % number for number in range(5)]
    link.ask_all([[b"CLIENT", b"SETINFO", b"LIB-NAME", b"plain"], *[[b"SET", name, b"1"] for name in names]])
    cursor, found = link.value(b"SCAN", b"0")
    assert (cursor, sorted(found)) == (b"0", names)


@pytest.mark.parametrize("options", [(b"COUNT", b"3"), (), (b"COUNT", b"100"), (b"MATCH", b"*7")])
def test_a_scan_at_several_nodes_at_once_lists_each_key_once(cluster, options):
    names = [b"%b\r\n%d" % (tag, number) for tag in (b"", b"{a}", b"{b}") for number in range(70)]
    link, cursor, found = link_to(cluster, 0), None, []
    link.ask_all([[b"CLIENT", b"SETINFO", b"LIB-NAME", b"plain"], *[[b"SET", name, b"1"] for name in names]])
    while cursor != b"0":
        cursor, page = link.value(b"SCAN", cursor or b"0", *options)
        found += page
    assert sorted(found) == sorted(name for name in names if b"MATCH" not in options or name.endswith(b"7"))


@pytest.mark.parametrize("here", NODES)
def test_the_database_after_a_transaction(cluster, here):
    one = link_to(cluster, here)
    one.ask_all([[b"MULTI"], [b"SELECT", b"5"], [b"SET", b"a", b"five"], [b"EXEC"]])
    assert one.value(b"GET", b"a") == b"five"
    one.ask(b"SELECT", b"0")
    assert one.value(b"GET", b"a") is None


def test_check_and_set_loops_lose_nothing(cluster):
    def work(number):
        client = cluster[number].client()
        for _ in range(20):
            client.transaction(lambda pipe: change(pipe), "sum")

    def change(pipe):
        value = int(pipe.get("sum") or 0)
        pipe.multi()
        pipe.set("sum", value + 1)

    threads = [threading.Thread(target=work, args=(number,)) for number in NODES]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert cluster[0].client().get("sum") == b"60"


# -- databases and walks ---------------------------------------------------------------------------

def test_sixteen_databases(cluster):
    links = [link_to(cluster, number) for number in NODES]
    for number in range(16):
        link = links[number % 3]
        assert link.ask(b"SELECT", b"%d" % number) == b"+OK\r\n"
        assert link.ask(b"SET", b"a", b"in %d" % number) == b"+OK\r\n"
    for number in range(16):
        link = links[(number + 1) % 3]
        link.ask(b"SELECT", b"%d" % number)
        assert link.value(b"GET", b"a") == b"in %d" % number
    assert links[0].ask(b"SELECT", b"16") == b"-ERR DB index is out of range\r\n"
    links[0].ask(b"SELECT", b"2")
    assert links[0].ask(b"MOVE", b"a", b"3") == b":0\r\n"
    assert links[0].ask(b"COPY", b"a", b"b", b"DB", b"3") == b":1\r\n"
    assert links[0].ask(b"DEL", b"a") == b":1\r\n"
    links[0].ask(b"SELECT", b"3")
    assert links[0].ask(b"MOVE", b"a", b"2") == b":1\r\n"
    links[1].ask(b"SELECT", b"2")
    assert links[1].value(b"GET", b"a") == b"in 3"
    assert links[0].ask(b"SWAPDB", b"0", b"1").startswith(b"-ERR SWAPDB is not allowed")
    links[2].ask(b"SELECT", b"7")
    assert links[2].ask(b"FLUSHDB") == b"+OK\r\n"
    for link, database, left in zip(links, (7, 8, 6), (0, 1, 1)):
        link.ask(b"SELECT", b"%d" % database)
        assert link.value(b"EXISTS", b"a") == left


def walked(client, **options):
    return list(client.scan_iter(**options))


@pytest.mark.parametrize("count", [100, *long_cases(1, 5000)])
def test_all_nodes_together_show_every_key_once(cluster, count):
    clients = cluster.clients()
    names = [b"name:%d" % number for number in range(900)]
    for number, client in enumerate(clients):
        client.mset({name: b"v" for name in names[number::3]})
        client.cluster("SLOTS")              # as cluster clients do
    cluster.catch_up()
    walks = [walked(client, count=count) for client in clients]
    assert sorted(itertools.chain(*walks)) == sorted(names)
    assert sorted(itertools.chain(*[client.keys("*") for client in clients])) == sorted(names)
    assert sum(client.dbsize() for client in clients) == len(names)
    shown = [set(walk) for walk in walks]
    for client, own in zip(clients, shown):
        assert client.randomkey() in own
    clients[1].delete(*names[:450])
    cluster.catch_up()
    assert sum(client.dbsize() for client in clients) == 450
    assert sorted(itertools.chain(*[walked(client, match="name:8*") for client in clients])) == sorted(
        name for name in names[450:] if name.startswith(b"name:8"))


@pytest.mark.parametrize(("here", "there"), [(0, 1), (1, 2), (2, 0)])
def test_flush_takes_what_another_node_has_just_acknowledged(cluster, here, there):
    one, other = link_to(cluster, here), link_to(cluster, there)
    for number in range(20):
        key = b"k%d" % number
        assert one.ask(b"INCR", key) == b":1\r\n"
        assert other.ask(b"FLUSHALL" if number % 2 else b"FLUSHDB") == b"+OK\r\n"
        assert one.value(b"GET", key) is None


def test_keys_at_the_limit(cluster):
    clients = cluster.clients()
    client = clients[0]
    key = b"k" * 65_529
    assert client.set(key, "v")
    assert clients[1].get(key) == b"v"
    assert client.append(key, "w") == 2
    for command in ("GET", "INCR"):
        with pytest.raises(redis.ResponseError, match="a key has at most 65529 bytes"):
            client.execute_command(command, key + b"k")


# -- messages -------------------------------------------------------------------------------------

@pytest.mark.parametrize("subscribe, publish", [(b"SUBSCRIBE", b"PUBLISH"), (b"SSUBSCRIBE", b"SPUBLISH")])
def test_messages_reach_every_node(cluster, subscribe, publish):
    """Whoever has its confirmation hears what is published from then on, wherever."""
    for number in NODES:
        listener = link_to(cluster, number)
        listener.ask(subscribe, b"news")
        asked = b"SHARDNUMSUB" if publish == b"SPUBLISH" else b"NUMSUB"
        for other in NODES:
            link = link_to(cluster, other)
            link.ask(b"CLIENT", b"SETINFO", b"LIB-NAME", b"plain")       # other tests have read the map
            eventually(lambda link=link, asked=asked: link.value(b"PUBSUB", asked, b"news") == [b"news", 1])
            assert link.value(publish, b"news", b"%d" % other) == 1
        heard = [Link.parse(listener.reply())[2] for _ in NODES]
        assert sorted(heard) == [b"0", b"1", b"2"]
        listener.close()
