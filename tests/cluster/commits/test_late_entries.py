"""An entry that is recovered after replicas were compared and compacted takes effect whole."""

import pytest

from cluster.atomic import large
from cluster.commits import log
from cluster.commits.entries import tail_versions
from tests.cluster.commits.led import nodes
from tests.resp_kv.large import purge
from tests.resp_kv.rig import ReplyError

__all__ = ["nodes"]
LOG_FRAMES = "abvw"


def leave_in_the_log(nodes, *commands):
    """Let only node 0 log the commands. Each round of items that it copies meanwhile takes 200 ms."""
    nodes.lose_frames(lambda frame: frame.kind in LOG_FRAMES + "T")
    pending = nodes.begin(0, *commands)
    while not nodes[0].logs.stats()["commit_log_entries"]:
        assert not pending.is_done()
        nodes.wait_ms(200)
        for node in nodes:                 # a copy waits while the memtable is full
            node.rig.run_steps()
        bundles, nodes.lost = [lost for lost in nodes.lost if lost[3][8:9] == b"T"], []
        nodes.deliver_late(bundles)
    nodes.lose_frames(lambda frame: frame.kind in LOG_FRAMES)
    assert isinstance(nodes.finish(pending), ReplyError)


def recover_late(nodes):
    for _ in range(3):
        nodes.wait_ms(4000)
        for node in nodes:
            node.whole.repairer.repair()
    nodes.wait_ms(1000)
    assert all(node.whole.repairer.marks.line(0) for node in nodes)
    purge(nodes)
    nodes.lose_frames(lambda frame: frame.kind == "v" and frame.source != 0)
    assert nodes.ask(0, "INCR {t}n") == 2
    nodes.repair()


def fill(nodes, command):
    for start in range(0, 6000, 1000):
        nodes.ask(0, (command, "{t}a", *range(start, start + 1000)))


@pytest.mark.parametrize("write, count", [
    ("HSET {t}c NAME 1", "HLEN {t}c"), ("SADD {t}c NAME", "SCARD {t}c"), ("ZADD {t}c 1 NAME", "ZCARD {t}c"),
    ("RPUSH {t}c NAME", "LLEN {t}c"), ("XADD {t}c * NAME 1", "XLEN {t}c")])
def test_a_small_collection_keeps_the_items_of_all_commands(nodes, write, count):
    leave_in_the_log(nodes, "MULTI", *[write.replace("NAME", name) for name in "xyz"], "EXEC")
    recover_late(nodes)
    assert nodes.ask(1, count) == 3


@pytest.mark.slow
@pytest.mark.parametrize("then", [(), ("SADD {t}b more",)])
def test_a_long_copy_keeps_its_items(nodes, then):
    fill(nodes, "SADD")
    leave_in_the_log(nodes, "MULTI", "COPY {t}a {t}b", "DEL {t}a", *then, "EXEC")
    recover_late(nodes)
    assert (nodes.ask(1, "EXISTS {t}a"), len(nodes.ask(1, "SMEMBERS {t}b"))) == (0, 6000 + len(then))


def test_a_mass_removal_keeps_what_is_left(nodes, monkeypatch):
    for name, value in ("REMOVED_ITEMS_MAX", 100), ("REMOVED_BYTES_MAX", 10_000), ("REST_BYTES_MAX", 10_000):
        monkeypatch.setattr(large, name, value)
    fill(nodes, "RPUSH")
    leave_in_the_log(nodes, "LTRIM {t}a 0 3499")
    recover_late(nodes)
    assert len(nodes.ask(1, "LRANGE {t}a 0 -1")) == 3500


@pytest.mark.parametrize("clients", [2, 3, 5])
def test_a_head_whose_entries_fail_is_never_stored(nodes, clients):
    """The next member makes the set large. Commands read that head while it is staged, term after term."""
    assert nodes.ask(0, ("SADD", "{t}s", *range(64))) == 64
    nodes.split([0, 1], [2])
    nodes.wait_ms(2000)                    # the read lease ends
    nodes[1].clock.agreed = False          # it votes and is read, but logs nothing
    nodes[0].coordinator.leases.holder.wanted = False
    nodes.lose_frames(lambda frame: frame.kind in "Vb")
    pending = [nodes.begin(0, f"SADD {{t}}s new{number}") for number in range(clients)]
    while not all(one.is_done() for one in pending):
        answer, nodes.lost = nodes.lost[:1], nodes.lost[1:]
        nodes.deliver_late(answer)
        nodes.pass_ms(1)
    nodes[1].clock.agreed = True
    nodes.repair()
    assert len(nodes.ask(1, "SMEMBERS {t}s")) >= 64


def test_a_command_that_begins_again_fetches_the_items_again(nodes):
    """Node 0 has fetched the items. Before it leads again, node 1 changes one of them."""
    nodes.split([1, 2])
    fields = [word for number in range(200) for word in (f"f{number}", 0)]
    assert nodes.ask(1, ("HSET", "{t}h", *fields)) == 200
    nodes.lose_frames(lambda frame: frame.kind in "MT")
    nodes.split(range(3))
    for _ in range(30):
        nodes.ask(0, "INCR {t}n")
        nodes.wait_ms(50)
    nodes.lost.clear()
    nodes.lose_frames(lambda frame: frame.source == 0 and frame.kind == "a")
    adding = nodes.begin(0, "HINCRBY {t}h f1 1")
    nodes.wait_ms(100)
    entry, nodes.lost = nodes.lost, []
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    nodes.down(0, seen_by=[1, 2])
    nodes.cut.clear()
    assert nodes.ask(1, "HSET {t}h f1 1000") == 0
    nodes.wait_ms(500)
    nodes.lose_frames()
    nodes.up(0)
    nodes.deliver_late(entry)
    assert nodes.finish(adding) == 1001


def test_an_entry_is_not_decoded_again_for_each_question_of_a_repair(nodes, monkeypatch):
    """An entry may have a million items, and a fetch of them has hundreds of questions."""
    leave_in_the_log(nodes, "SET {t}c 1 NX")
    decoded = []
    monkeypatch.setattr(log, "tail_versions", lambda parcel: decoded.append(parcel) or tail_versions(parcel))
    for _ in range(3):
        nodes.wait_ms(1000)
        nodes[0].whole.repairer.repair()
    assert nodes[0].logs.oldest_hlc(0) and len(decoded) <= 1
