"""The rights that the manual lists are enough, and a missing one is named before anything is written."""

import contextlib
import re
from pathlib import Path

import pytest

from tests.e2e.following.harness import assert_same, real, three_nodes, url
from tests.e2e.following.test_commands import write_what_is_special
from tests.e2e.forking import run
from tests.e2e.moving_in.sources import EVERYWHERE, SINCE_REDIS_7_4
from tests.e2e.server import ROOT

LONG = pytest.mark.long


def listed(row):
    """Return the rules at the start of a row of the manual's table."""
    manual = (ROOT / "docs/migrate.md").read_text()
    return re.search(rf"^\| {row} \| `(.*?)`", manual, re.MULTILINE)[1].replace("\\|", "|").split()


AT_SOURCE, AT_TARGET = listed("at the source"), listed("at the target")


def login(client, address, rules):
    client.execute_command("ACL", "SETUSER", "mover", "reset", "resetchannels", "on", ">secret", *rules)
    return address.replace("//", "//mover:secret@")


def denials(client):
    """Older versions of Redis do not allow CLIENT SETINFO by default, and redis-py does without it."""
    return [entry["object"] for entry in client.acl_log() if "client" not in entry["object"]]


@pytest.mark.parametrize("kind", ["one node", pytest.param("standalone", marks=LONG)])
def test_the_manuals_rights_are_enough(kind, make_node, follow, tmp_path):
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(real(tmp_path / "source", server="redis-7.4"))
        node = make_node() if kind == "one node" else stack.enter_context(three_nodes(tmp_path, kind))[0]
        for command in EVERYWHERE + SINCE_REDIS_7_4:
            source.execute_command(*command)
        urls = login(source, source.url, AT_SOURCE), login(node.client(), url(node), AT_TARGET)
        tool = follow(*urls).wait_until_safe()
        if kind == "one node":             # a cluster has no SWAPDB
            write_what_is_special(source, "redis-7.4")
        source.publish("news", "moved")
        source.geoadd("places", (1, 1, "here", 2, 2, "there"))
        source.geosearchstore("near", "places", member="here", radius=999, unit="km", count=1, any=True)
        tool.catch_up(source, url(node))
        follow(*urls, "--switch").succeeds()
        assert_same(source, node, range(16))
        assert tool.succeeds().errors.read_text() == "" and denials(node.client()) == []
        assert set(denials(source)) <= {"time", "pexpiretime"}     # both have a substitute


def test_each_missing_right_at_the_target_is_named(source, cluster_node, follow):
    client = cluster_node.client()
    client.flushall()
    client.set("kept", 1)
    named = {"+@read": "+get", "+@write": "+set", "+@scripting": "eval", "~*": "~*", "+info": "INFO"}
    for right in set(AT_TARGET) - {"+publish", "+spublish", "&*", "+client|no-touch"}:      # it does without
        target_url = login(client, url(cluster_node), [each for each in AT_TARGET if each != right])
        message = follow(source.url, target_url, "--delete").failure()
        assert named.get(right, right[1:]) in message and client.keys() == [b"kept"], right
    client.flushall()
    source.mset({"a": 1, "b": 2})
    follow(source.url, login(client, url(cluster_node), AT_TARGET), "--switch").succeeds()


@LONG
def test_each_missing_right_at_the_source_is_named(source, node, follow):
    for right in AT_SOURCE[:4]:
        source_url = login(source, source.url, [each for each in AT_SOURCE if each != right])
        assert f"'{right[1:]}'" in follow(source_url, url(node)).failure() and not node.client().keys()
    source.config_set("min-replicas-to-write", 1)
    target_url = login(node.client(), url(node), [each for each in AT_TARGET if each != "&*"])
    warnings = follow(login(source, source.url, AT_SOURCE[:4]), target_url, "--switch").succeeds().errors
    assert all(right in warnings.read_text() for right in ("+dump", "+pttl", "+select", "+config|get", "&*"))


@pytest.mark.parametrize("shift", ["-10m", pytest.param("+10m", marks=LONG)])
def test_clocks_that_are_ten_minutes_apart(shift, node, follow, tmp_path):
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if library is None:
        pytest.skip("libfaketime is not installed (apt-get install libfaketime)")
    with contextlib.ExitStack() as stack:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("LD_PRELOAD", str(library))
            patch.setenv("FAKETIME", shift)
            patch.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            source = stack.enter_context(real(tmp_path / "source", server="redis-7.4"))
        assert abs(source.time()[0] - node.client().time()[0]) > 500
        source.set("early", 1, ex=500)
        tool = follow(login(source, source.url, AT_SOURCE), url(node)).wait_until_safe()
        source.set("later", 1, ex=500)
        tool.switch()
        plain_url = login(source, source.url, ["+@read", "+info", "+ping", "+select", "~*"])
        assert run("import", plain_url, "--to", url(node, 1)).returncode == 0
        for key in "early", "later":
            assert all(abs(node.client(db=db).ttl(key) - source.ttl(key)) < 100 for db in (0, 1))
