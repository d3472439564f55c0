"""A long value is logged once on each node, its patch is found once in the cluster, and every reader of the
log still gets all of it. Node 0 is the leader."""

import random
import shutil
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from cluster.placement.databases import numbers_of
from cluster.placement.keys import stored_key
from engine import Engine
from engine.log.patch import searches
from engine.rescue.check import check_directory
from engine.rescue.roll_forward import roll_forward
from engine.rescue.salvage import salvage_directory
from tests.resp_kv.faulty import FaultyNodes, Node
from tests.resp_kv.routing.test_plain_writes_beside_the_log import warm_up

SLOTS = b"\x40\x06"
TEXT, OTHER = [random.Random(seed).randbytes(10_000) for seed in range(2)]


@pytest.fixture
def start(tmp_path, monkeypatch):
    def started(replicas=3):
        nodes = running.enter_context(closing(FaultyNodes(tmp_path, replicas, range(replicas))))
        for node in nodes:
            node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
        warm_up(nodes)
        return nodes

    monkeypatch.setattr(Node, "settings", {"max_pair_bytes": "1mb"})
    with ExitStack() as running:
        yield started


def segments_of(folder):
    return sorted(Path(folder).glob("*.log"))


def times_logged(nodes, text):
    nodes.wait_ms(100)
    return [sum(path.read_bytes().count(text) for path in segments_of(node.engine.path)) for node in nodes]


def data_of(engine):
    return {record.key: record.value for record in engine.scan() if not record.key.startswith(SLOTS)}


def open_entries(node):
    return [leader.log.records_of(at) for leader in node.whole.logs.leaders.values()
            for at in range(leader.log.count)]


def assert_holds(folder, data, entries):
    with Engine.open(folder) as engine:
        assert data_of(engine) == data
        slots = b"".join(record.value for record in engine.scan(SLOTS, SLOTS + b"\xff"))
        assert all(entry in slots for entry in entries)


@pytest.mark.parametrize("replicas", [3, 5])
def test_a_new_value_is_logged_once_on_each_node(start, replicas):
    nodes, draw = start(replicas), random.Random(2)
    for database in (0, 1):
        select = f"SELECT {database}"
        nodes.ask(0, select, ("HSET", "large", *range(2000)))
        for words in ("SET key", "SET key", "GETSET key", "HSET small field", "HSET large field"):
            text = draw.randbytes(10_000)
            nodes.ask(0, select, (*words.split(), text))
            assert times_logged(nodes, text) == [1] * replicas, (database, words)


@pytest.mark.parametrize(("replicas", "database"), [(3, 0), (3, 1), (5, 1)])
def test_a_patch_is_found_once_in_the_cluster(start, replicas, database):
    nodes, select = start(replicas), f"SELECT {database}"
    nodes.ask(0, select, ("SET", "key", TEXT), ("HSET", "hash", "text", OTHER[:2000]))
    for command in ("EXPIRE key 100", "APPEND key line", "SETBIT key 80100 1", "HINCRBY hash n 1"):
        before = searches()
        nodes.ask(0, select, command)
        assert times_logged(nodes, TEXT) == times_logged(nodes, OTHER[:2000]) == [1] * replicas
        assert searches() - before == 1, command


def test_so_is_a_patch_against_an_entry_in_flight(start):
    nodes = start()
    nodes.ask(0, "GETSET key short")
    nodes.lose_frames(lambda frame: frame.kind == "a")
    before = searches()
    pending = [nodes.begin(0, ("APPEND", "key", text)) for text in (TEXT, "1", "2")]
    assert len(open_entries(nodes[0])) == 3
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(pending[-1]) == len(b"short" + TEXT + b"12")
    assert times_logged(nodes, TEXT) == [1] * 3 and searches() - before == 2


def test_complete_entries_take_no_room_in_the_memtable(start):
    nodes = start()
    before = [node.engine.stats()["memtable_bytes"] for node in nodes]
    nodes.ask(0, "SELECT 1", ("SET", "key", TEXT * 10))
    nodes.wait_until(lambda: not any(map(open_entries, nodes)))
    for node, used in zip(nodes, before, strict=True):
        assert node.engine.stats()["memtable_bytes"] - used < 11 * len(TEXT)
        assert node.engine.envelopes.held_bytes == 0


@pytest.mark.parametrize("step", ["seal", "flush"])
def test_an_open_entry_outlasts_its_segment(start, step):
    nodes = start()
    nodes.ask(0, ("GETSET", "key", TEXT))
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "APPEND key line")
    assert TEXT + b"line" in open_entries(nodes[0])[-1]
    getattr(nodes[0].engine, step)()
    nodes.restart(0)
    assert TEXT + b"line" in open_entries(nodes[0])[-1]


def drawn_command(draw):
    key, text = f"key{draw.randrange(3)}", draw.randbytes(draw.choice([10, 600, 1100, 5000]))
    return draw.choice([
        ("SET", key, text), ("SET", key, TEXT[:2000]), ("APPEND", key, text), ("APPEND", key, "line"),
        ("SETRANGE", key, draw.randrange(2000), text[:9]), ("EXPIRE", key, 1000),
        ("HSET", "hash", draw.randrange(9), text[:600])])


def write_in_bursts(nodes, draw, bursts, between):
    """Call `between` while several entries are in flight, and again when they are applied."""
    for _ in range(bursts):
        nodes.lose_frames(lambda frame: frame.target == 0)
        pending = [nodes.begin(0, f"SELECT {draw.randrange(2)}", *[drawn_command(draw) for _ in range(3)])
                   for _ in range(4)]
        between()
        nodes.lose_frames()
        late, nodes.lost = nodes.lost, []
        nodes.deliver_late(late)
        for one in pending:
            nodes.finish(one)
        between()


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1, *[pytest.param(one, marks=pytest.mark.long) for one in range(2, 20)]])
def test_a_crash_at_any_point_keeps_the_data_and_the_open_entries(start, tmp_path, seed):
    nodes, draw, snapshots = start(3 + seed % 2 * 2), random.Random(seed), []

    def crash():
        node = nodes[draw.randrange(2)]
        engine = node.engine
        draw.choice([engine.seal, engine.flush, lambda: snapshots.append(engine.snapshot()),
                     *[engine.commit] * 5])()
        copy = shutil.copytree(engine.path, tmp_path / "copy")
        check_directory(str(copy))
        assert_holds(copy, data_of(engine), open_entries(node))
        shutil.rmtree(copy)

    write_in_bursts(nodes, draw, 15, crash)
    for snapshot in snapshots:
        snapshot.close()


def test_a_restore_ends_before_or_after_the_data_of_an_entry(start, tmp_path):
    nodes, states = start(), []
    engine = nodes[0].engine
    engine.checkpoint(tmp_path / "checkpoint")

    def note():
        states.append((engine.greatest_hlc, data_of(engine), open_entries(nodes[0])))
        engine.commit()
        engine.put(b"\x40\xff", b"has a later stamp, and so ends the restore")

    write_in_bursts(nodes, random.Random(3), 4, note)
    assert any(entries for _, _, entries in states)
    for hlc, data, entries in states:
        copy = shutil.copytree(tmp_path / "checkpoint", tmp_path / f"copy{hlc}")
        roll_forward(copy, segments_of(engine.path), hlc, 0)
        assert_holds(copy, data, entries)


def test_salvage_loses_no_value_for_sharing_an_entry_with_a_lost_one(start, tmp_path):
    nodes = start()
    nodes.ask(0, ("GETSET", "{t}hit", TEXT))
    nodes.ask(0, "MULTI", "APPEND {t}hit line", ("SET", "{t}spared", OTHER), "EXEC")
    copy = shutil.copytree(nodes[0].engine.path, tmp_path / "copy")
    segment = segments_of(copy)[-1]
    segment.write_bytes(segment.read_bytes().replace(TEXT[:8], b"damaged!"))
    reasons = str([loss.reason for loss in salvage_directory(str(copy), str(tmp_path / "target")).lost])
    assert "hit" in reasons and "spared" not in reasons
    with Engine.open(tmp_path / "target") as salvaged:
        assert salvaged.get(stored_key(0, b"{t}hit")) is None
        assert OTHER in salvaged.get(stored_key(0, b"{t}spared")).value
