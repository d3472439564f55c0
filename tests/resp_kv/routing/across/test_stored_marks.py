"""Marks and placeholders below the commands: in tables, counts, repair, purges and `expired` events."""

import pytest

from cluster.placement.keys import SLOTS, stored_key
from cluster.versions.restamp import Restamp
from cluster.versions.state import from_record
from engine import Engine
from engine.garbage.probe import Probe
from engine.rescue.check import check_directory
from engine.rescue.salvage import salvage_directory
from resp_kv.cli import inspection
from resp_kv.routing.across.parts import Step
from resp_kv.shell.dead_data.classifier import Classifier
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi, stop_before
from tests.sim.stored import record_of, state_of

pytestmark = pytest.mark.usefixtures("marked_reads")

LIFE_MS = 500
FIELDS = [f"f{number}" for number in range(200)]
PAIRS = [word for field in FIELDS for word in (field, 1)]
# key: the command that creates it, that which reads it, and its reply
KEYS = {
    "plain": (["SET", "v" * 300], "STRLEN", 300),
    "number": (["INCRBY", 7], "GET", b"7"),
    "set": (["SADD", "m"], "SCARD", 1),
    "list": (["RPUSH", 1, 2], "LLEN", 2),
    "large-set": (["SADD", *FIELDS], "SCARD", 200),
    "large-list": (["RPUSH", *FIELDS], "LLEN", 200),
    "stream": (["XADD", "*", "f", 1], "XLEN", 1),
    "hash": (["HSET", *PAIRS[:2]], "HLEN", 1),
    "large-hash": (["HSET", *PAIRS], "HLEN", 200),
    "lasting-fields": (["HSETEX", "EX", 9999, "FIELDS", 200, *PAIRS], "HLEN", 200),
}
HASHES = ["hash", "large-hash"]    # they end with their fields, which is no expiry of the key
TIMED = sorted(KEYS.keys() - HASHES)
HELD = [*KEYS, "missing"]
READS = [f"{read} {key}" for key, (_, read, _) in KEYS.items()]
VALUES = [value for _, _, value in KEYS.values()]
PERSISTS = [*[f"PERSIST {key}" for key in TIMED],
            *[["HPERSIST", key, "FIELDS", len(FIELDS), *FIELDS] for key in HASHES]]


@pytest.fixture
def cluster():
    with five_nodes(repair_interval_ms=1500, tables=True, settings={"notify-keyspace-events": "Ex"}) as made:
        client = made.connect(0)
        for key, ((name, *words), _, _) in KEYS.items():
            client.call(name, key, *words)
        for key in TIMED:
            client.call("PEXPIRE", key, LIFE_MS)
        for key in HASHES:
            client.call("HPEXPIRE", key, LIFE_MS, "FIELDS", len(FIELDS), *FIELDS)
        yield made


def hold(cluster, commands):
    """Hold all keys. Return a function that commits the transaction, and returns its reply."""
    def commit():
        stop.go_on()
        cluster.wait_until(lambda: replies)
        return replies[0]

    stop, replies = stop_before(cluster, Step.DECIDE, cluster.connect(0),
                                multi("DEL missing", ["EXISTS", *KEYS], *commands))
    cluster.wait_ms(5)
    return commit


def records(cluster):
    """Return what each replica has of each key."""
    return [record_of(cluster.machines[number].node.store, stored_key(0, key.encode()))
            for key in HELD for number in cluster.replicas_of(key)]


def are_all_marked(cluster):
    return all(record and state_of(record).siblings[0].lane for record in records(cluster))


def compact(cluster):
    for node in [machine.node for machine in cluster.machines if machine.node]:
        node.store.commit()
        node.engine.flush()
        for _ in range(2):
            node.engine.schedule.note_wasteful({table.number for table in node.engine.version.tables()})
            node.engine.run_steps(*node.whole.garbage())


def purge(cluster):
    """Compact once all lines have passed the present, which proves that the replicas' digests agree."""
    until_ms = cluster.machines[0].node.clock.now_ms + LIFE_MS
    for _ in range(60):
        cluster.wait_ms(1000)
        if all(machine.node.whole.garbage()[1] >> 16 > until_ms for machine in cluster.machines):
            return compact(cluster)
    pytest.fail("the lines do not move")


@pytest.mark.parametrize("fault", ["restart", "absence", "lost disk"])
def test_held_keys_outlast_their_deadlines_through_repair_and_purges(cluster, fault):
    machine = cluster.machines[2]
    if fault == "absence":
        machine.crash(powerless=False)
    commit = hold(cluster, PERSISTS + READS)
    if fault == "restart":
        machine.crash(powerless=False)
    elif fault == "lost disk":
        machine.wipe()
    cluster.wait_ms(2 * LIFE_MS)
    compact(cluster)
    machine.start()
    purge(cluster)
    assert are_all_marked(cluster)
    assert commit()[-len(READS):] == VALUES
    purge(cluster)
    assert [cluster.connect(2).call(*read.split()) for read in READS] == VALUES


def test_a_deadline_below_the_line_is_not_purged_while_a_replica_has_the_mark(cluster):
    commit = hold(cluster, [])
    purge(cluster)
    cluster.machines[2].crash(powerless=False)
    commit()
    assert cluster.connect(0).call("EXISTS", *HELD) == 0
    cluster.wait_ms(3000)
    compact(cluster)
    cluster.machines[2].start()
    assert {bool(state_of(record).siblings[0].lane) for record in records(cluster)} == {False, True}
    for _ in range(2):             # what repair stores in the first round is younger than that line
        purge(cluster)
    assert not any(records(cluster))


@pytest.mark.parametrize(("before_ms", "held_ms"), [(LIFE_MS, 0), (2000, 0), (0, 0), (0, 1000), (0, 12_000)])
def test_a_key_expires_once_before_under_or_after_a_mark(cluster, before_ms, held_ms):
    listener = cluster.connect(1)
    listener.call("SUBSCRIBE", "__keyevent@0__:expired")
    cluster.wait_ms(before_ms)
    commit = hold(cluster, [] if before_ms else ["INCR number", "SADD set new", "RPUSH large-list new"])
    cluster.wait_ms(held_ms)
    (purge if held_ms > 10_000 else compact)(cluster)
    assert before_ms or not listener.messages
    commit()
    cluster.wait_ms(3000)
    assert sorted(message[-1].decode() for message in listener.messages) == TIMED


def counts(cluster):
    """Return (keys, those with a deadline) from the running counts of all nodes, for one replica."""
    totals = [node.store.counter.begin(node.clock.now_ms).count([[(0, SLOTS - 1)]])[0].get(0, (0, 0, 0))
              for node in [machine.node for machine in cluster.machines]]
    return sum(total[0] for total in totals) / 3, sum(total[1] for total in totals) / 3


def test_a_held_key_counts_without_a_deadline_and_a_placeholder_does_not_count(cluster):
    cluster.wait_ms(5)
    assert counts(cluster) == (len(KEYS), len(KEYS))
    commit = hold(cluster, ["PERSIST set", "EXPIRE plain 100"])
    cluster.wait_ms(2 * LIFE_MS)
    assert counts(cluster) == (len(KEYS), 0)
    commit()
    cluster.wait_ms(LIFE_MS)
    assert counts(cluster) == (2, 1)


def test_the_estimate_of_dead_data_waits_for_no_mark(cluster):
    hold(cluster, [])
    compact(cluster)
    node = cluster.machines[cluster.replicas_of("large-set")[0]].node
    later_ms = node.clock.now_ms + 2 * LIFE_MS
    classifier = Classifier(Probe(node.engine.version), None, (0, 0), later_ms, later_ms << 16)
    blocks = [classifier.of_blocks(table, range(0, table.properties.file_bytes, 500))
              for table in node.engine.version.tables()]
    assert sum(each["live"] for each in blocks) > 0
    assert (classifier.last_deadline_ms, classifier.next_deadline_ms) == (0, 0)


def test_python_cannot_read_a_mark_as_a_deadline(cluster):
    hold(cluster, [])
    for state in map(state_of, records(cluster)):
        with pytest.raises(AssertionError, match="read as a deadline"):
            _ = (state.head or state.siblings[0]).deadline_ms


def test_new_timestamps_keep_the_marks(cluster):
    hold(cluster, [])
    restamp = Restamp(cluster.machines[0].node.clock.now_ms - 60_000)
    for old in records(cluster):
        fields = restamp.version(old.hlc, old.actor, old.deadline_ms, old.annotation, old.deleted, old.value)
        new = from_record(*fields).siblings[0]
        assert new.hlc < old.hlc and new.lane == state_of(old).siblings[0].lane != 0


def test_the_tools_keep_marks_and_name_them(cluster, tmp_path, capsys):
    hold(cluster, [])
    compact(cluster)
    engine = cluster.machines[cluster.replicas_of("plain")[0]].node.engine
    record = engine.get(stored_key(0, b"plain"))
    engine.checkpoint(str(tmp_path / "copy"))
    check_directory(str(tmp_path / "copy"))
    salvage_directory(str(tmp_path / "copy"), str(tmp_path / "salvaged"))
    with Engine.open(str(tmp_path / "salvaged")) as salvaged:
        assert salvaged.get(record.key) == record
    for table in (tmp_path / "copy").glob("*.sst"):
        inspection.dump(table, as_json=True)
    lines = capsys.readouterr().out
    assert f"mark of lane {state_of(record).siblings[0].lane}" in lines
    assert f"deadline {record.deadline_ms}" not in lines
