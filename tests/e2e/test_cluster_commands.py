"""Commands of plain clients on three nodes: what one client does at one node, another sees at the next.

Random commands against a real Redis are in differential/, and pipelines, transactions and commands of several
slots in tests/resp_kv/routing. Here is what needs a story: several clients, scans, flushes.
"""

import json

import pytest
from typer.testing import CliRunner

from resp_kv.cli.app import app
from resp_kv.cli.running import slots
from tests.e2e.server import eventually
from tests.e2e.two_servers import Link

NODES = range(3)
COPYING = [[b"MULTI"], [b"SET", b"a", b"1"], [b"COPY", b"a", b"b"], [b"EXEC"]]


def link_to(cluster, number):
    return cluster[number].link()


# -- transactions ---------------------------------------------------------------------------------

@pytest.mark.parametrize("here", NODES)
def test_a_transaction_takes_a_command_over_several_slots(cluster, here):
    replies = link_to(cluster, here).ask_all(COPYING)
    assert replies[-1] == b"*2\r\n+OK\r\n:1\r\n"
    assert cluster[here - 1].client().mget("a", "b") == [b"1", b"1"]


def test_below_quorum_such_a_command_refuses_its_whole_transaction(cluster):
    one = link_to(cluster, 1)
    one.ask(b"KV.CONSISTENCY", b"WRITE", b"ONE")
    assert one.ask_all(COPYING)[-1].startswith(b"-CROSSSLOT ")
    assert one.ask(b"EXISTS", b"a", b"b") == b":0\r\n"
    assert one.ask(b"EXEC") == b"-ERR EXEC without MULTI\r\n"


def recommended(cluster, word):
    printed = CliRunner().invoke(app, ["doctor", "--json", "--at", f"127.0.0.1:{cluster[0].port}"]).stdout
    return [line for line in json.loads(printed)["recommendations"] if word in line]


def test_the_error_and_the_doctor_name_the_level_first(cluster):
    one = link_to(cluster, 1)
    one.ask(b"KV.CONSISTENCY", b"WRITE", b"ONE")
    error = one.ask(b"RENAME", b"a", b"b").decode()
    [advice] = recommended(cluster, "CROSSSLOT")
    assert f":{cluster[1].port}" in advice
    for text in error, advice:
        assert text.index("QUORUM") < text.index("{tag}")


def test_the_doctor_advises_a_hash_tag_for_many_recordings(cluster, monkeypatch):
    assert cluster[2].client().msetnx({"a": 1, "b": 2})
    assert not recommended(cluster, "hash tag")
    monkeypatch.setattr(slots, "RECORDINGS_MIN", 1)
    monkeypatch.setattr(slots, "RECORDINGS_PER_S_MIN", 0)
    [advice] = recommended(cluster, "hash tag")
    assert f":{cluster[2].port}" in advice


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


# -- flushes --------------------------------------------------------------------------------------

@pytest.mark.parametrize(("here", "there"), [(0, 1), (1, 2), (2, 0)])
def test_flush_takes_what_another_node_has_just_acknowledged(cluster, here, there):
    one, other = link_to(cluster, here), link_to(cluster, there)
    for number in range(20):
        key = b"k%d" % number
        assert one.ask(b"INCR", key) == b":1\r\n"
        assert other.ask(b"FLUSHALL" if number % 2 else b"FLUSHDB") == b"+OK\r\n"
        assert one.value(b"GET", key) is None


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
