"""A fault that one command of a transaction or script meets undoes all of it. Errors of commands do not."""

from contextlib import closing

import pytest

from cluster.errors import DamagedStore, StoreError, WriteRefused
from cluster.quorum.failure import refusal
from cluster.versions.hlc import TimeUnknown
from resp_kv.commands import load
from tests.resp_kv.faulty import FaultyNodes, Node
from tests.resp_kv.rig import ReplyError

FAULTS = [StoreError(refusal("NOQUORUM too few replicas gave the items of this key")), TimeUnknown(),
          DamagedStore("IOERR a block is damaged"), WriteRefused("MISCONF the disk is full")]
SCRIPT = "redis.call('INCR', KEYS[1]) redis.%s('APPEND', KEYS[2], 'x') return redis.call('INCR', KEYS[1])"
FORMS = {
    "exec": ["MULTI", "INCR {t}a", "APPEND {t}b x", "INCR {t}a", "EXEC"],
    "call": [("EVAL", SCRIPT % "call", 2, "{t}a", "{t}b")],
    "pcall": [("EVAL", SCRIPT % "pcall", 2, "{t}a", "{t}b")],
    "script in exec": ["MULTI", "INCR {t}a", ("EVAL", SCRIPT % "pcall", 2, "{t}a", "{t}b"), "EXEC"]}


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path)
    yield made
    made.close()


def let_append_fail(monkeypatch, error):
    def handler(client, args):
        raise error

    monkeypatch.setattr(load()[b"append"], "handler", handler)


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.text.split()[0])
def test_nothing_is_written(nodes, monkeypatch, form, fault):
    let_append_fail(monkeypatch, fault)
    reply = nodes.ask(1, *FORMS[form])
    assert isinstance(reply, ReplyError) and str(reply).startswith(fault.text)
    assert nodes.ask(1, "GET {t}a") is None


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.text.split()[0])
def test_the_other_commands_of_a_pipeline_go_on(nodes, monkeypatch, fault):
    let_append_fail(monkeypatch, fault)
    assert nodes.ask(1, "INCR {t}a", "APPEND {t}b x", "INCR {t}a") == 2


@pytest.mark.parametrize("form, count", [("exec", b"2"), ("call", b"1"), ("pcall", b"2")])
def test_a_wrong_type_undoes_nothing_as_in_redis(nodes, form, count):
    nodes.ask(1, "SADD {t}b member")
    nodes.ask(1, *FORMS[form])
    assert nodes.ask(1, "GET {t}a") == count


@pytest.mark.parametrize("form", FORMS)
def test_an_internal_error_undoes_all_too(nodes, monkeypatch, form):
    let_append_fail(monkeypatch, ValueError("a damaged record"))
    assert "nothing was done" in str(nodes.ask(1, *FORMS[form]))
    assert nodes.ask(1, "GET {t}a") is None


def test_a_collection_that_cannot_grow_under_its_long_key_is_not_stored(tmp_path, monkeypatch):
    monkeypatch.setattr(Node, "settings", {**Node.settings, "max_pair_bytes": "1mb", "memtable_bytes": "8mb"})
    key = "{t}" + "k" * 65_100
    with closing(FaultyNodes(tmp_path)) as nodes:
        replies = nodes.ask(0, "MULTI", "INCR {t}n", ("SADD", key, *range(200)), "EXEC")
        assert replies[0] == 1 and "at most 65000 bytes; nothing was stored" in str(replies[1])
        assert nodes.ask(0, ("EXISTS", key)) == 0
