"""A long name of a group or consumer cannot be stored with so many pending entries that memory runs out."""

import pytest

from resp_kv.commands.streams import name_limit

LONG = "n" * 9_000
FITTING = name_limit.COPIES_BYTES_MAX // len(LONG)
IDS = [f"{number}-1" for number in range(1, FITTING + 2)]


@pytest.fixture(autouse=True)
def stream(rig):
    for id in IDS:
        rig.run("XADD", "s", id, "f", "v")
    for group in ("g", LONG):
        rig.run("XGROUP", "CREATE", "s", group, 0)


def assert_refused(rig, *words):
    before = rig.run("DUMP", "s")
    assert b"may have %d pending entries at most" % FITTING in rig.send(*words)[:200]
    assert rig.run("DUMP", "s") == before


@pytest.mark.parametrize(("group", "consumer"), [("g", LONG), (LONG, "c")], ids=["consumer", "group"])
def test_reading(rig, group, consumer):
    read = ("XREADGROUP", "GROUP", group, consumer)
    assert_refused(rig, *read, "STREAMS", "s", ">")
    assert_refused(rig, *read, "COUNT", FITTING, "STREAMS", "s", "s", ">", ">")
    assert_refused(rig, "XCLAIM", "s", group, consumer, 0, *IDS, "FORCE")
    rig.run(*read, "COUNT", FITTING, "STREAMS", "s", ">")
    assert_refused(rig, *read, "COUNT", 1, "STREAMS", "s", ">")
    assert rig.run("XACK", "s", group, IDS[0]) == 1
    rig.run(*read, "STREAMS", "s", ">")
    assert rig.run("XPENDING", "s", group)[0] == FITTING


def test_claiming(rig):
    rig.run("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
    assert_refused(rig, "XCLAIM", "s", "g", LONG, 0, *IDS)
    assert_refused(rig, "XAUTOCLAIM", "s", "g", LONG, 0, 0, "COUNT", len(IDS))
    assert len(rig.run("XAUTOCLAIM", "s", "g", LONG, 0, 0, "JUSTID")[1]) == 100


@pytest.mark.parametrize(("group", "consumer"), [("g", LONG), (LONG, "c")], ids=["consumer", "group"])
def test_restoring(rig, monkeypatch, group, consumer):
    with monkeypatch.context() as patch:
        patch.setattr(name_limit, "COPIES_BYTES_MAX", 1 << 30)
        rig.run("XREADGROUP", "GROUP", group, consumer, "STREAMS", "s", ">")
    assert_refused(rig, "RESTORE", "s", 0, rig.run("DUMP", "s"), "REPLACE")
