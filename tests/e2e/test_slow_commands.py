"""Slow commands of real nodes: a paused replica and a slow disk, in SLOWLOG, `doctor` and the console."""

import json
import re
import time
from functools import partial
from itertools import product

import pytest

from tests.e2e import forking
from tests.e2e.bad_disk import BadDisk, OnBadDisks
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted
from tests.e2e.conftest import PATIENT
from tests.e2e.server import eventually, read_reply_line
from tests.e2e.two_servers import free_port
from tests.resp_kv.rig import encode

KEY = b"<b>k</b>\x1b[2J\n\xff"


def entries_of(client, name):
    return [entry for entry in client.execute_command("SLOWLOG", "EXPLAIN", -1)
            if entry[b"command"][0] == name]


def test_a_paused_replica_is_named_everywhere(tmp_path, browser):
    port = free_port()
    cluster = Cluster(tmp_path, *FEW_PARTITIONS, "--write-request-timeout", "30000")
    cluster[0].options += ("--console-port", str(port))
    first, second, paused = (f"127.0.0.1:{node.port}" for node in cluster.nodes)
    with cluster, cluster[1].socket() as sock:
        client = cluster[1].client(protocol=3)
        sock.sendall(encode("KV.CONSISTENCY", "WRITE", "ALL"))
        read_reply_line(sock)
        accepted(lambda: client.set(KEY, "v"))

        def is_blamed():
            """It is not if the machine holds up another node for longer."""
            client.slowlog_reset()
            cluster.freeze(2)
            sock.sendall(encode("SET", KEY, "private"))
            time.sleep(0.8)
            cluster.thaw(2)
            read_reply_line(sock)
            return [(entry[b"cause"], entry[b"node"], entry[b"key"], entry[b"level"])
                    for entry in entries_of(client, b"SET")] == [(b"replica", paused.encode(), KEY, b"ALL")]

        eventually(is_blamed)
        assert b"SET %b private" % KEY in [entry["command"] for entry in client.slowlog_get(128)]
        assert f"replica {paused}".encode() in client.execute_command("LATENCY", "DOCTOR")

        def report_of_all():
            report = json.loads(forking.run("doctor", "--at", first, "--json").stdout)
            return report["nodes"] == 3 and report

        report = eventually(report_of_all)
        assert (second, paused) in [(entry["at"], entry["node"]) for entry in report["slow_commands"]]
        assert "waited for" not in str(report["findings"]) and "private" not in str(report["slow_commands"])

        cluster.freeze(2)
        page = browser.new_page()
        page.goto(f"http://127.0.0.1:{port}/")
        rows = page.locator("#slow tr", has_text=f"replica {paused}")      # others may wait for it, too
        row = rows.filter(has_text=re.compile("ALL")).first.inner_text()
        assert all(text in row for text in (r"<b>k</b>\x1b[2J", r"\xff", "ALL", second))
        page.get_by_text(f"Not shown for {paused}").wait_for()
        page.close()
        cluster.kill(2)
        line = rf'waited for replica {paused}. The slowest was SET "<b>k</b>\x1b[2J\n\xff" at ALL'
        eventually(lambda: line in forking.run("doctor", "--at", first).stdout)


def test_the_slow_disk_of_a_single_node(make_node):
    node = make_node(start=False)
    disk = BadDisk(node.data)
    node.start()
    node.client().mset({f"cold{number}": b"%d" % number * 20_000 for number in range(9)})
    node.client().save()
    node.stop()
    node.start(env=disk.environment)
    client = node.client(protocol=3)

    def check(operation, phrase, name, key, run):
        client.slowlog_reset()
        disk.delay(operation, ms=400)
        run()
        disk.mend()
        (entry,) = entries_of(client, name)
        assert dict(entry[b"parts"])[b"the disk (%b)" % phrase] >= 390_000
        assert (entry[b"key"], entry[b"level"]) == (key, None)
        return entry[b"command"]

    client.wait(1, 50)
    assert {entry[b"cause"] for entry in entries_of(client, b"WAIT")} <= {b"execution"}
    check("read", b"read", b"GET", b"cold2", lambda: client.get("cold2"))
    check("read", b"read", b"EVAL", None, lambda: client.eval("return redis.call('get', 'cold6')", 0))
    check("write", b"write of the log", b"SET", b"k", lambda: client.set("k", "v"))
    client.config_set("appendfsync", "always")
    words = check("sync", b"fsync", b"RPUSH", b"list", lambda: client.rpush("list", *[b"x" * 200] * 40))
    assert words[-2:] == [b"x" * 128 + b"... (72 more bytes)", b"... (11 more arguments)"]
    check("sync", b"fsync", b"EXEC", b"n", client.pipeline().incr("n").execute)
    secret = client.pipeline(transaction=False).incr("n").execute_command("ACL", "SETUSER", "bob", ">word")
    assert b">word" not in check("sync", b"fsync", b"ACL", None, secret.execute)


class ClusterOnBadDisks(OnBadDisks, Cluster):
    pass


@pytest.mark.long
def test_each_write_of_the_log_before_a_reply_counts(tmp_path):
    with ClusterOnBadDisks(tmp_path, *FEW_PARTITIONS, *PATIENT) as cluster:
        cluster.use_database(cluster.whole_database_of(0))
        leader, follower, _ = cluster.clients(protocol=3)
        accepted(lambda: leader.rpush("list", *range(1000)))
        phrase = b"the disk (write of the log) on 127.0.0.1:%d" % cluster[0].port

        def has_both_writes(client, words):
            """It has not if the machine holds up a node for longer."""
            client.slowlog_reset()
            cluster[0].disk.delay("write", ms=80)
            client.execute_command(*words)
            cluster[0].disk.mend()
            return [dict(entry[b"parts"]).get(phrase, 0) >= 155_000
                    for entry in entries_of(client, words[0])] == [True]

        for client, usec in product((leader, follower), (10_000, 120_000)):        # one write is below that
            client.config_set("slowlog-log-slower-than", usec)
            for words in (b"INCR", "n"), (b"BLPOP", "list", 0):
                eventually(partial(has_both_writes, client, words))


@pytest.mark.long
@pytest.mark.parametrize("others_run_scripts", [False, True])
def test_a_long_script_outlasts_the_clients_that_it_holds_up(cluster, others_run_scripts):
    node = cluster[0]
    client = node.client(db=1, protocol=3)
    eventually(lambda: accepted(lambda: client.incr("n")))
    long, short = (client.script_load(f"for i = 1, {steps} do end return redis.call('incr', KEYS[1])")
                   for steps in (100_000_000, 1))
    socks = [node.socket() for _ in range(301)]
    for sock in socks:
        sock.sendall(encode("SELECT", 1))
        read_reply_line(sock)
    client.slowlog_reset()
    client.client_pause(600_000, all=False)                # so that all of them wait, also at the leader
    other = encode("EVALSHA", short, 1, "n") if others_run_scripts else encode("INCR", "n")
    for number, sock in enumerate(socks):
        sock.sendall(encode("EVALSHA", long, 1, "cause") if number == 150 else other)
    eventually(lambda: client.info("clients")["blocked_clients"] == len(socks))
    client.client_unpause()
    assert all(read_reply_line(sock).startswith(b":") for sock in socks)
    node.hang_up()
    assert b"cause" in [entry[b"key"] for entry in entries_of(node.client(protocol=3), b"EVALSHA")]
    report = forking.run("doctor", "--at", f"127.0.0.1:{node.port}").stdout
    assert 'The slowest was EVALSHA "cause"' in report
