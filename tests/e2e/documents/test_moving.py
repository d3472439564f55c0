"""Import, --follow, export and backups carry documents. The peer is a real Redis (stand_in_module.c)."""

import json
import os
import shutil

import pytest

from resp_kv.rdb.reader import written_string
from tests.e2e.documents.stand_in import REAL_MODULE
from tests.e2e.following.harness import real, three_nodes, url
from tests.e2e.moving_in.sources import YEAR_2100_MS
from tests.e2e.test_backup import run
from tests.resp_kv.commands.json.saved_forms import FORMS

pytestmark = pytest.mark.skipif(shutil.which("redis-server") is None, reason="redis-server is not installed")
DOCUMENTS = {"small": '{"z":1.0,"a":[18446744073709551615,"é"],"n":0}', "number": "7",
             "large": json.dumps({"n": 0, "pad": os.urandom(1 << 20).hex()}, separators=(",", ":"))}


@pytest.fixture
def source(tmp_path, with_module):
    with real(tmp_path / "source", *with_module) as client:
        fill(client)
        yield client


def fill(client):
    for key, text in DOCUMENTS.items():
        client.execute_command("JSON.SET", key, "$", text)
    client.pexpireat("small", YEAR_2100_MS)


def texts(client, keys=DOCUMENTS):
    return {key: client.execute_command("JSON.GET", key).decode() for key in keys}


def assert_filled(client):
    assert texts(client) == DOCUMENTS and client.pexpiretime("small") == YEAR_2100_MS


def test_a_file_with_every_encoding(node, tmp_path):
    entries = [value[:1] + written_string(name.encode()) + value[1:] for name, (value, _) in FORMS.items()]
    (tmp_path / "dump.rdb").write_bytes(b"".join([b"REDIS0013\xfe\x00", *entries, b"\xff", bytes(8)]))
    run("import", tmp_path / "dump.rdb", "--to", url(node))
    assert texts(node.client(), FORMS) == {name: text for name, (_, text) in FORMS.items()}


@pytest.mark.parametrize("way", ["file", "commands", "dump"])
def test_from_redis(source, node, tmp_path, way):
    source.save()
    source.execute_command("ACL", "SETUSER", "default", *["-json.get"] * (way == "dump"))
    for flags in [], ["--resume"]:
        facts = json.loads(run("import", tmp_path / "source" / "dump.rdb" if way == "file" else source.url,
                               "--to", url(node), "--json", *flags))
        assert_filled(node.client())
    assert facts["unchanged"] == (0 if way == "file" else len(DOCUMENTS))


def test_to_redis(node, tmp_path, with_module):
    fill(node.client())
    (tmp_path / "loading").mkdir()
    run("export", tmp_path / "loading" / "dump.rdb", "--from", url(node))
    with real(tmp_path / "loading", *with_module, server="redis-7.4") as client:
        assert_filled(client)
        client.flushall()
        run("import", url(node), "--to", client.url)
        assert_filled(client)


def test_following_into_a_spread_database(source, follow, tmp_path):
    with three_nodes(tmp_path, "spread") as cluster:
        tool, client = follow(source, cluster[0]).wait_until_safe(), cluster[1].client()
        assert texts(client) == DOCUMENTS
        source.restore("copy", 0, source.dump("large"))
        for number in range(5):
            source.execute_command("JSON.SET", "large", "$.n", number + 1)
        source.execute_command("JSON.MSET", "small", "$", '{"n":5}', "new", "$", "[]")
        source.pipeline().execute_command("JSON.SET", "small", ".n", 6).set("{small}", 1).execute()
        tool.catch_up(source)
        tool.switch()
        assert client.execute_command("JSON.MGET", "large", "small", "new", "copy", "$.n") == [
            b"[5]", b"[6]", b"[]", b"[0]"]


@pytest.mark.skipif(bool(REAL_MODULE), reason="RedisJSON 2 packs no arrays")
def test_arithmetic_on_an_element_is_copied_since_the_source_may_round_it(source, node, follow):
    """The stand-in leaves the number as it is, as Redis does for a small step in an array of FP16."""
    source.execute_command("JSON.SET", "halves", "$", "[1.0]")
    tool = follow(source, node).wait_until_safe()
    source.execute_command("JSON.NUMINCRBY", "halves", "$[0]", 0.0001)
    tool.catch_up(source)
    tool.switch()
    assert texts(node.client(), ["halves"]) == {"halves": "[1.0]"}
