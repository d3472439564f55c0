"""Collections of a node without others: the doors that their commands use, and what other commands see."""

import pytest

from cluster.collections.hash import Hash
from cluster.collections.set import Set
from cluster.errors import NeedsDisk, PairTooLarge, WrongType
from cluster.storage.residents import Residents
from tests.resp_kv.rig import START_MS


@pytest.fixture
def keys(rig):
    return rig.node.keyspaces[0]


def write(keys, key, **fields):
    value = keys.collection(key, Hash)
    for name, text in fields.items():
        value.remove(name.encode()) if text is None else value.set(name.encode(), text)
    keys.keep(key, value)


def add(keys, key, *members):
    value = keys.collection(key, Set)
    for member in members:
        value.add(member)
    keys.keep(key, value)


def fields(keys, key):
    return dict(keys.collection(key, Hash).items())


def test_what_was_kept_is_there_in_its_order(keys):
    assert fields(keys, b"h") == {}
    write(keys, b"h", b=b"1", a=b"2")
    write(keys, b"h", c=b"3", b=b"4")
    assert list(fields(keys, b"h").items()) == [(b"b", b"4"), (b"a", b"2"), (b"c", b"3")]
    write(keys, b"h", a=None)
    assert list(fields(keys, b"h")) == [b"b", b"c"]


def test_whoever_removes_the_last_item_deletes_the_key(rig, keys):
    write(keys, b"h", a=b"1")
    assert (rig.run("EXISTS", "h"), rig.run("DBSIZE"), rig.run("TYPE", "h")) == (1, 1, b"hash")
    write(keys, b"h", a=None)
    assert (rig.run("EXISTS", "h"), rig.run("DBSIZE"), rig.run("TYPE", "h")) == (0, 0, b"none")
    add(keys, b"h", b"a")
    assert rig.run("TYPE", "h") == b"set"


def test_other_types_are_refused(rig, keys):
    write(keys, b"h", a=b"1")
    rig.run("SET", "text", "1")
    for key, kind in ((b"h", Set), (b"text", Hash)):
        with pytest.raises(WrongType):
            keys.collection(key, kind)
    for command in (["GET", "h"], ["INCR", "h"], ["APPEND", "h", "1"], ["GETSET", "h", "1"],
                    ["SET", "h", "1", "GET"], ["STRLEN", "h"], ["SETBIT", "h", "1", "1"], ["GETDEL", "h"],
                    ["INCRBYFLOAT", "h", "1"], ["KV.GET", "h"], ["GETEX", "h"]):
        assert str(rig.run(*command)).startswith("WRONGTYPE Operation against a key"), command
    assert fields(keys, b"h") == {b"a": b"1"}
    assert rig.run("MGET", "h", "text") == [None, b"1"]
    assert rig.run("SET", "h", "1", "NX") is None
    assert rig.run("SETNX", "h", "1") == 0
    assert rig.run("SET", "h", "1") == b"OK"
    assert rig.run("GET", "h") == b"1"


def test_a_deadline_ends_it_and_not_what_comes_after(rig, keys):
    write(keys, b"h", a=b"1")
    assert rig.run("PEXPIRE", "h", "100") == 1
    write(keys, b"h", b=b"2")
    assert rig.run("PTTL", "h") == 100
    rig.advance(100)
    assert (rig.run("EXISTS", "h"), fields(keys, b"h")) == (0, {})
    write(keys, b"h", c=b"3")
    assert (rig.run("PTTL", "h"), fields(keys, b"h")) == (-1, {b"c": b"3"})
    rig.run("EXPIRE", "h", "100")
    assert rig.run("PERSIST", "h") == 1
    assert rig.run("TTL", "h") == -1


def test_scan_knows_types(rig, keys):
    write(keys, b"h", a=b"1")
    add(keys, b"s", b"a")
    rig.run("SET", "text", "1")
    assert sorted(rig.run("SCAN", "0", "COUNT", "10")[1]) == [b"h", b"s", b"text"]
    for name, key in (("hash", b"h"), ("SET", b"s"), ("string", b"text")):
        assert rig.run("SCAN", "0", "COUNT", "10", "TYPE", name)[1] == [key]
    assert rig.run("SCAN", "0", "TYPE", "zset")[1] == []


def test_a_new_value_replaces_what_was_there(rig, keys):
    write(keys, b"h", a=b"1", b=b"2")
    fresh = Set()
    fresh.add(b"m")
    keys.replace(b"h", fresh, START_MS + 50)
    assert (keys.collection(b"h", Set).members(), rig.run("PTTL", "h")) == ([b"m"], 50)
    keys.replace(b"h", Set())
    assert rig.run("EXISTS", "h") == 0


def test_items_have_the_limit_of_pairs(keys):
    value = keys.collection(b"h", Hash)
    value.set(b"f", bytes(keys.shared.pair_bytes_max - 1))
    with pytest.raises(PairTooLarge):
        keys.keep(b"h", value)
    assert fields(keys, b"h") == {}


def test_a_watched_collection_changes(keys):
    write(keys, b"h", a=b"1")
    before = keys.dot(b"h")
    write(keys, b"h", a=b"2")
    assert keys.dot(b"h") != before


# -- large ones: a record for each item --------------------------------------------------------------

MANY = {b"%d" % i: b"v%d" % i for i in range(3000)}


def write_many(keys, key, count=3000):
    value = keys.collection(key, Hash)
    for name in list(MANY)[:count]:
        value.set(name, MANY[name])
    keys.keep(key, value)


def asked(rig, keys, ask):
    """What a command gets that waits for the disk as long as it must."""
    while True:
        try:
            return ask()
        except NeedsDisk:
            rig.store.load()


def reloaded(rig, keys):
    """Nothing is in memory any more."""
    rig.store.commit()
    keys.shared.residents = Residents(keys.shared)


@pytest.mark.parametrize("flushed", [False, True])
def test_a_large_one_is_loaded_again(rig, keys, flushed):
    write_many(keys, b"h")
    write(keys, b"h", new=b"1", **{"7": None})
    if flushed:
        rig.flush_to_tables()
    reloaded(rig, keys)
    expected = {**MANY, b"new": b"1"}
    del expected[b"7"]
    assert asked(rig, keys, lambda: fields(keys, b"h")) == expected
    assert (rig.run("DBSIZE"), rig.run("SCAN", "0")) == (1, [b"0", [b"h"]])


def test_what_replaces_a_large_one_hides_its_items(rig, keys):
    for replace in (["DEL", "h"], ["SET", "h", "1"], ["PEXPIRE", "h", "1"], ["FLUSHALL"]):
        write_many(keys, b"h")
        rig.run(*replace)
        rig.advance(1)
        if replace[0] == "SET":
            rig.run("DEL", "h")
        assert rig.run("EXISTS", "h") == 0
        write_many(keys, b"h", 100)
        reloaded(rig, keys)
        assert len(asked(rig, keys, lambda: fields(keys, b"h"))) == 100, replace
        rig.run("DEL", "h")


def test_removing_the_last_of_many_deletes_the_key(rig, keys):
    write_many(keys, b"h", 100)
    write(keys, b"h", **{name.decode(): None for name in list(MANY)[:100]})
    assert rig.run("EXISTS", "h") == 0


def test_a_large_one_is_copied_and_renamed(rig, keys):
    write_many(keys, b"{h}1")
    rig.run("PEXPIRE", "{h}1", "100")
    reloaded(rig, keys)
    assert rig.run("COPY", "{h}1", "{h}2") == 1
    assert rig.run("RENAME", "{h}1", "{h}3") == b"OK"
    for key in (b"{h}2", b"{h}3"):
        assert asked(rig, keys, lambda key=key: fields(keys, key)) == MANY
        assert rig.run("PTTL", key) == 100


def test_half_a_command_leaves_nothing(rig, keys):
    write_many(keys, b"h")
    value = keys.collection(b"h", Hash)
    value.set(b"new", b"1")
    assert asked(rig, keys, lambda: fields(keys, b"h")) == MANY


def test_what_was_refused_is_not_there(rig, keys):
    write_many(keys, b"h")
    value = keys.collection(b"h", Hash)
    value.set(b"f", bytes(keys.shared.pair_bytes_max))
    with pytest.raises(PairTooLarge):
        keys.keep(b"h", value)
    assert asked(rig, keys, lambda: fields(keys, b"h")) == MANY


def test_a_watched_large_one_changes(rig, keys):
    write_many(keys, b"h")
    before = keys.dot(b"h")
    assert keys.dot(b"h") == before
    write(keys, b"h", a=b"2")
    assert keys.dot(b"h") != before


def test_a_large_one_in_use_keeps_its_type_and_its_deadline(rig, keys):
    write_many(keys, b"h")
    for name in ("a", "b"):
        write(keys, b"h", **{name: b"1"})
        with pytest.raises(WrongType):
            keys.collection(b"h", Set)
        assert rig.run("PEXPIRE", "h", "100") == 1
    write(keys, b"h", a=None)
    assert (fields(keys, b"h"), rig.run("PTTL", "h")) == ({**MANY, b"b": b"1"}, 100)
    rig.advance(100)
    write(keys, b"h", c=b"1")
    assert (fields(keys, b"h"), rig.run("PTTL", "h")) == ({b"c": b"1"}, -1)
