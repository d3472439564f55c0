"""HOTKEYS beside Redis 8.8, with real clients, behind a shared port, in `top` and in the console."""

import json
import re
import subprocess
from contextlib import closing, contextmanager, suppress
from threading import Event, Thread

import pytest
import redis
from redis.commands.core import HotkeysMetricsTypes

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.differential.replies import with_our_advice
from tests.e2e.differential.servers import NO_REDIS, REDIS, as_dict
from tests.e2e.process_group import Group
from tests.e2e.server import eventually
from tests.e2e.two_servers import Link, free_port, redis_server

needs_redis = pytest.mark.skipif(not REDIS.exists(), reason=NO_REDIS)
TIMES = re.compile(rb"(-us\r\n:|-ms\r\n:|cpu-time:)\d+")
NET = "HOTKEYS START METRICS 1 NET"
END = "HOTKEYS STOP", "HOTKEYS GET", "HOTKEYS RESET"
HOSTILE = b"<img src=x>\xff\x1b[2J\n"


@pytest.fixture(scope="module")
def redis_port(tmp_path_factory):
    with redis_server(tmp_path_factory.mktemp("redis"), program=REDIS) as port:
        yield port


@pytest.fixture(params=[b"2", b"3"])
def links(request, redis_port, node):
    with closing(Link(redis_port)) as theirs, closing(Link(node.port)) as ours:
        for link in theirs, ours:
            link.ask_all([[b"HELLO", request.param], [b"FLUSHALL"], *[line.encode().split() for line in END]])
        yield theirs, ours


def compare(links, *lines):
    for line in lines:
        theirs, ours = (TIMES.sub(rb"\1", link.ask(*line.encode().split())) for link in links)
        assert ours == theirs, (line, lines)


def results(links, *lines):
    """Yield each server's reply to HOTKEYS GET after some commands."""
    for link in links:
        replies = [link.ask(*line.encode().split()) for line in (*lines, *END)]
        yield as_dict(link.parse(replies[-2])[0])


@needs_redis
def test_states_and_errors_are_those_of_redis(links):
    compare(links, "HOTKEYS", "HOTKEYS x", "HOTKEYS GET x", "HOTKEYS STOP x", "HOTKEYS RESET x", *END,
            "INFO hotkeys", NET, NET, "HOTKEYS START", "HOTKEYS RESET", "HOTKEYS GET", "INFO hotkeys",
            "HOTKEYS STOP", "INFO hotkeys", NET, "GET a", *END, "HOTKEYS GET", "MULTI", NET, *END, "EXEC",
            "EVAL return(redis.pcall('HOTKEYS','GET')) 0")
    for words in ("", "METRICS", "COUNT 1", "METRICS 0", "METRICS 3 CPU", "METRICS x", "METRICS 1",
                  "METRICS 2 CPU", "METRICS 2 cpu CPU", "METRICS 2 NET net", "METRICS 1 x", "METRICS 2 x cpu",
                  "METRICS 1 CPU NET", "metrics 2 net cpu count 1 count 2", "METRICS 1 NET SLOTS 1 1"):
        compare(links, f"HOTKEYS START {words}", *END)
    for option in "COUNT", "DURATION", "SAMPLE", "SLOTS", "OTHER":
        for value in "", "x", -1, 0, 64, 65, 1_000_000, 1_000_001, 2**31 - 1, 2**31:
            compare(links, f"{NET} {option} {value}", *END)


@needs_redis
def test_bytes_are_those_of_redis(links):
    for load in (
            "SET a 1; GET a; GET missing; PING", "MGET a b a", "MSET a 1 b 22 c 333; DEL b c", "LPUSH a 1",
            "GET a b; NOTHING a; SPUBLISH a b", "HSET h f 1; HGETALL h; OBJECT ENCODING h",
            "RPUSH l 1 2; SORT l STORE s; BLPOP l other 0", "ZUNIONSTORE z 2 x y", "XREAD STREAMS x y 0 0",
            "EVAL return(redis.call('GET','inner')) 2 a b", "EVAL return(redis.call('GET','a')) 0",
            "WATCH a; MULTI; GET b; DISCARD", "GET a; SELECT 1; GET a", f"SET a {'x' * 100_000}; GET a"):
        theirs, ours = ((as_dict(it[b"by-net-bytes"]), it[b"total-net-bytes"],
                         it[b"net-bytes-all-commands-all-slots"])
                        for it in results(links, NET, *load.split(";")))
        assert ours == theirs, load[:80]
    compare(links, f"{NET} COUNT 2", "GET x", "GET xxx", "GET xx", *END)
    for result in results(links, f"{NET} SAMPLE 4", *["STRLEN x"] * 400):
        assert result[b"net-bytes-all-commands-all-slots"] == 400 * 27
        assert 30 * 27 < result[b"by-net-bytes"][1] == result[b"total-net-bytes"] < 200 * 27


@needs_redis
def test_a_transaction_counts_for_the_keys_of_its_commands(links):
    """Redis gives each command the request of EXEC and all replies so far, instead of its own bytes."""
    theirs, ours = (as_dict(it[b"by-net-bytes"])
                    for it in results(links, NET, "MULTI", "SET a 1", "INCR b", "PING", "EXEC"))
    alone, _ = results(links, NET, "SET a 1", "INCR b")
    assert ours.keys() == theirs.keys() and ours == as_dict(alone[b"by-net-bytes"])


@needs_redis
def test_it_is_described_as_in_redis(links):
    for name in "start", "stop", "get", "reset", "help":
        compare(links, f"COMMAND INFO hotkeys|{name}")
        theirs, ours = (as_dict(link.value(b"COMMAND", b"DOCS", f"hotkeys|{name}".encode())[1])
                        | {b"summary": None, b"complexity": None} for link in links)
        assert ours == theirs
        assert name.upper().encode() in links[1].ask(b"HOTKEYS", b"HELP")


@needs_redis
def test_slots_are_those_of_redis_cluster(cluster_node, tmp_path):
    with (redis_server(tmp_path, "--cluster-enabled", "yes", program=REDIS) as port,
          closing(Link(port)) as theirs, closing(Link(cluster_node.port)) as ours):
        links = theirs, ours
        theirs.ask(b"CLUSTER", b"ADDSLOTSRANGE", b"0", b"16383")
        eventually(lambda: all(b"cluster_state:ok" in link.ask(b"CLUSTER", b"INFO") for link in links))
        for slots in ("0", "x", "16385", "2 1", "1 x", "1 -1", "1 16384", "2 1 1", "1 1 SLOTS 1 2", "1 1 2",
                      "5 3 15495 1 2 7 COUNT 5", f"1 15495 SAMPLE {2**31 - 1}"):
            compare(links, f"{NET} SLOTS {slots}", "GET a", "GET b", "MGET a {a}b a", *END)


@needs_redis
def test_object_freq_differs_only_in_its_advice(links):
    compare(links, "OBJECT FREQ a", "SET a 1")
    theirs, ours = (link.ask(b"OBJECT", b"FREQ", b"a") for link in links)
    assert ours == with_our_advice(theirs) != theirs


def test_redis_cli_is_told_what_works(node, redis_cli):
    client = node.client()
    client.set("key", 1)
    for program in [redis_cli, *REDIS.parent.glob("redis-cli")]:
        for policy in "noeviction", "allkeys-lfu":
            client.config_set("maxmemory-policy", policy)
            done = subprocess.run([program, "-p", str(node.port), "--hotkeys"],
                                  capture_output=True, text=True)
            advice = re.findall(r"HOTKEYS[A-Z\d ]+", done.stderr)
            assert done.returncode == 1 and len(advice) == 3, done.stderr
    assert all(node.link().ask(*line.encode().split())[:1] != b"-" for line in [*advice, *END])


def test_the_processes_of_a_port_count_as_one(tmp_path):
    with Group(tmp_path, "read-request-timeout 60000") as group:
        def states():
            return [client.info("hotkeys").get("hotkeys-tracking-active") for client in group.each()]

        eventually(lambda: group.client().cluster("INFO")["cluster_state"] == "ok"
                   and group.link().value(b"HOTKEYS", b"TOP")[-1] == [])
        assert group.client().hotkeys_start([HotkeysMetricsTypes.NET])
        eventually(lambda: states() == [1, 1])
        reads = len(group.visit_both(b"GET a\r\n"))
        assert group.client().hotkeys_stop()
        eventually(lambda: all(b"a\r\n:%d\r\n" % (12 * reads) in replies
                               for replies in group.visit_both(b"HOTKEYS GET\r\n")))
        assert group.client().hotkeys_reset()
        eventually(lambda: states() == [None, None])


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("three"), *FEW_PARTITIONS, *PATIENT, start=False) as cluster:
        cluster.console_port = free_port()
        cluster[0].options += ("--console-port", str(cluster.console_port))
        for node in cluster.nodes:
            node.start(wait=False)
        cluster.wait_for("ok")
        yield cluster


def address_of(node):
    return f"{node.host}:{node.port}"


def test_the_time_at_the_leader_counts_for_the_client(three):
    script = "local x = 0 for i = 1, 300000 do x = x + i end"
    for client in three.clients(db=1):
        client.hotkeys_start([HotkeysMetricsTypes.CPU], count=1, duration=1000)
        client.eval(script, 1, "costly")
        client.hotkeys_stop()
        [result] = client.hotkeys_get()
        key, usec = result[b"by-cpu-time-us"]
        assert key == b"costly" and usec >= 100


def test_a_cluster_client_counts_at_the_master(three):
    with redis.RedisCluster(three[0].host, three[0].port, protocol=3) as client:
        master = client.get_node_from_key("a")
        other = next(node for node in client.get_primaries() if node != master)
        own, foreign = (node.redis_connection for node in (master, other))
        with pytest.raises(redis.ResponseError, match="slot 15495 not handled by this node"):
            foreign.hotkeys_start([HotkeysMetricsTypes.NET], slots=[15495])
        own.hotkeys_start([HotkeysMetricsTypes.NET], slots=[15495])
        client.get("a")
        own.hotkeys_stop()
        assert list(own.hotkeys_get()[0].values())[-1] == [b"a", 23]


@contextmanager
def reading(client, *keys):
    def read():
        while not done.wait(0.05):
            for key in keys:
                with suppress(redis.ResponseError):        # a node that has just started may refuse it
                    client.get(key)

    done, thread = Event(), Thread(target=read)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def test_top_shows_the_keys_of_other_nodes(three):
    def shown():
        hot = json.loads(forking.run("top", "--json", "--at", address_of(three[0])).stdout)["hot"]
        return [(row["key"], row["database"]) for row in hot["keys"]]

    with reading(three[1].client(db=2), HOSTILE):
        eventually(lambda: (r"<img src=x>\xff\x1b[2J\n", 2) in shown())


@pytest.mark.long
def test_the_console_while_a_node_is_down(three, browser):
    client = three[1].client()
    client.set("large", "x" * 10_000)
    three.kill(2)
    three.wait_for_loss(2)
    with closing(browser.new_page()) as page, reading(client, HOSTILE, HOSTILE, "large"):
        errors = []
        page.on("pageerror", errors.append)
        page.goto(f"http://127.0.0.1:{three.console_port}/")
        first = page.locator("#hot-keys tr").nth(1)
        first.get_by_text(r"<img src=x>\xff\x1b[2J\n", exact=True).wait_for()
        page.locator("#hot-partitions").get_by_text(address_of(three[1])).first.wait_for()
        page.locator("#hot-missing").get_by_text(address_of(three[2])).wait_for()
        page.get_by_label("ranked by").select_option("NET")
        first.get_by_text("large").wait_for()
        three[0].client().execute_command("ACL SETUSER default -hotkeys")
        page.locator("#hot-keys").get_by_text("no permissions").wait_for()
        assert not errors and page.locator("img").count() == 0
    three[0].client().execute_command("ACL SETUSER default +hotkeys")
    three.mend()
