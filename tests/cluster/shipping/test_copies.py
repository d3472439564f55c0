"""A replica copies a partition as tables. tests/sim has the storms, and tests/e2e the sockets and threads."""

import errno
import random
import shutil

import pytest

from cluster.placement.keys import stored_key
from cluster.repair.anti_entropy import Options
from cluster.repair.format import decode_message
from cluster.shipping.format import decode_request
from cluster.shipping.shipping import RATED_BYTES_MIN
from resp_kv.shell.shipping.tables import EngineShipment
from tests.cluster.shipping.rig import VALUE_BYTES, ShippingCluster, ingested

KEYS = 2000
DATA_BYTES = KEYS * VALUE_BYTES
ALL = [0, 1, 2]


@pytest.fixture
def make(tmp_path):
    made = []

    def make_one(keys=KEYS, **options):
        made.append(ShippingCluster(tmp_path, **options))
        made[0].fill(list(range(made[0].count)), range(keys))
        return made[0]

    yield make_one
    made[0].close()


def values_of(cluster, number, key):
    return sorted(sibling.value for sibling in cluster.stored(number, key).siblings)


def before(monkeypatch, method, action):
    """Do something once, just before a method of the first shipment."""
    original, actions = getattr(EngineShipment, method), [action]

    def patched(*arguments):
        if actions:
            actions.pop()()
        return original(*arguments)

    monkeypatch.setattr(EngineShipment, method, patched)


def first_key(cluster):
    return min(cluster.contents(0))[6:]


@pytest.mark.parametrize("partitions", [1, 16])
def test_a_lost_disk_is_refilled_with_one_copy_of_the_data_and_no_hash_tree(make, partitions):
    cluster = make(partitions=partitions)
    cluster.store(ALL, b"key:1", tombstone=True)
    cluster.store(ALL, b"key:2", b"soon gone", deadline_ms=1 << 45)
    cluster.store(1, b"only at the second source", b"acknowledged with the lost disk")
    node = cluster.wipe(2)
    cluster.refill(2)
    assert cluster.contents(2) == cluster.contents(1)
    assert DATA_BYTES < ingested(node) <= node.repairer.received_bytes < 1.7 * DATA_BYTES
    assert node.engine.stats()["memtable_keys"] < 100 and not node.engine.stats()["compactions"]
    assert partitions > 1 or not any(node.repairer.progress()["records_scanned"] for node in cluster.nodes)
    cluster.run_until(lambda: all(part.state == "verified" for part in node.repairer.parts.values()), 20_000)
    assert cluster.are_equal()


def test_the_records_of_the_source_itself_stay_there(make):
    cluster = make()
    cluster.nodes[0].store.keep(b"\x40\x77", 5, b"its own")
    cluster.nodes[0].store.keep(b"\x80" + stored_key(0, b"k")[1:] + b"h" + bytes(8), 5, b"an index")
    node = cluster.wipe(2)
    cluster.refill(2)
    assert node.store.fetch(b"\x40\x77") is None and not list(node.store.scan(b"\x80", b"\xc0"))


@pytest.mark.parametrize("moment", ["begin_check", "begin_saving", "take_late", "may_ingest"])
@pytest.mark.parametrize("is_newer", [False, True])
def test_a_sibling_that_is_written_meanwhile_is_merged(make, monkeypatch, moment, is_newer):
    cluster = make(500)
    key = first_key(cluster)
    cluster.run_for(5000)
    cluster.store_causal(0, key, b"theirs")
    node = cluster.wipe(2)

    def write():
        node.clock.now_ms, now_ms = node.clock.now_ms - (0 if is_newer else 2500), node.clock.now_ms
        node.clock.last *= is_newer
        cluster.store_causal(2, key, b"mine")
        node.clock.now_ms = now_ms

    if moment == "may_ingest":             # while it waits for a checkpoint
        saves = [True]
        node.tables.is_saving = lambda: saves and saves.pop()
    before(monkeypatch, moment, write)
    cluster.run_until(lambda: ingested(node))
    assert {b"mine", b"theirs"} <= set(values_of(cluster, 2, key))


def test_a_version_with_more_siblings_wins_over_an_ingested_one_with_the_same_dot(make):
    cluster = make(0)
    cluster.store_causal(0, b"key", b"older")
    cluster.store_causal(1, b"key", b"newer")
    cluster.apply([0], b"key", cluster.nodes[1].store.fetch_version(stored_key(0, b"key")).fields)
    for number in (0, 1):
        cluster.fill(number, range(100 * number, 100 * number + 100))
    node = cluster.wipe(2)
    cluster.refill(2)
    assert values_of(cluster, 2, b"key") == [b"newer", b"older"] and ingested(node)
    node.engine.flush()
    assert values_of(cluster, 2, b"key") == [b"newer", b"older"]


@pytest.mark.parametrize("moment", ["write", "begin_saving", "take_late", "is_durable"])
def test_what_is_deleted_or_flushed_meanwhile_does_not_return(make, monkeypatch, moment):
    cluster = make(500)
    node = cluster.wipe(2)

    def flush():
        hlc = cluster.nodes[0].clock.stamp()
        for each in cluster.nodes:
            each.replica.sweep(0, hlc, 2)
        cluster.fill(ALL, range(3))
        cluster.store(ALL, b"key:1", tombstone=True)

    before(monkeypatch, moment, flush)
    cluster.refill(2)
    node.engine.flush()
    node.engine.run_steps()
    assert len(cluster.contents(2)) == 3 and cluster.are_equal()


def test_a_flush_that_the_source_has_missed_is_followed_before_anything_is_sent(make):
    cluster = make(500)
    node = cluster.wipe(2)
    node.replica.sweep(0, cluster.nodes[0].clock.stamp(), 2)
    cluster.refill(2)
    assert cluster.contents(0) == cluster.contents(2) == {} and not ingested(node)


def test_an_old_backup_buries_what_the_others_have_purged(make, tmp_path):
    cluster = make(300)
    cluster.stop(2)
    shutil.copytree(tmp_path / "2", tmp_path / "backup")
    cluster.start(2)
    cluster.store(ALL, b"key:7", tombstone=True)
    cluster.fill(ALL, range(300, 900))
    cluster.prove()
    cluster.stop(2)
    cluster.start(2, folder=tmp_path / "backup")
    node = cluster.nodes[2]
    cluster.run_until(lambda: node.replica.refilling_count)
    cluster.refill(2)
    assert ingested(node) and all(sibling.tombstone for sibling in cluster.stored(2, b"key:7").siblings)


def test_two_lost_disks_are_refilled_with_tables(make):
    cluster = make()
    cluster.prove()
    nodes = [cluster.wipe(number) for number in (1, 2)]
    for number in (1, 2):
        cluster.refill(number)
    assert cluster.are_equal() and all(ingested(node) > DATA_BYTES / 2 for node in nodes)


@pytest.mark.parametrize("victim", [0, 2])
def test_it_resumes_after_a_restart_of_either_side(make, victim):
    cluster = make()
    node = cluster.wipe(2)
    cluster.run_until(lambda: ingested(node) > DATA_BYTES * 0.7)
    cluster.stop(victim)
    cluster.run_for(100)
    cluster.start(victim)
    cluster.refill(2)
    received_bytes = sum(each.repairer.received_bytes for each in {node, cluster.nodes[2]})
    assert cluster.are_equal() and received_bytes < 1.9 * DATA_BYTES
    assert not cluster.nodes[2].store.watches


@pytest.mark.parametrize("fault", ["bit", "cut", "space"])
def test_a_shipment_that_does_not_arrive_whole_leaves_nothing_and_is_fetched_again(make, tmp_path, fault):
    def tamper(pieces, answer):
        node.carrier.tamper = lambda *both: both
        (table, piece), *rest = pieces
        if fault == "space":
            raise OSError(errno.ENOSPC, "No space left on device")
        pieces = [(table, piece[:99] + bytes([piece[99] ^ 1]) + piece[100:]), *rest]
        return pieces[:-1] if fault == "cut" else pieces, answer

    cluster = make()
    node = cluster.wipe(2)
    node.carrier.tamper = tamper
    cluster.run_until(lambda: node.repairer.parts[0].error and "lost" not in node.repairer.parts[0].error)
    cluster.refill(2)
    assert cluster.are_equal()
    assert len(list((tmp_path / "2").glob("*.sst"))) == node.engine.stats()["tables"]


def damage(cluster, number, is_compacted=False):
    engine = cluster.nodes[number].engine
    engine.flush()
    if is_compacted:                       # so that the table serves as an original
        cluster.fill([0, 1], [0])
        engine.flush()
        engine.run_steps()
        assert not engine.version.levels[0]
    path = max(engine.version.tables(), key=lambda table: table.file_bytes).path
    cluster.stop(number)
    with open(path, "r+b") as file:
        file.seek(100_000)
        file.write(b"rotten")
    cluster.start(number)


@pytest.mark.parametrize("is_compacted", [False, True])
def test_what_is_damaged_at_one_source_comes_from_another(make, caplog, is_compacted):
    cluster = make()
    cluster.fill(0, range(KEYS, KEYS + 50))
    expected = cluster.contents(0)
    damage(cluster, 0, is_compacted)
    cluster.wipe(2)
    cluster.refill(2)
    copied = cluster.contents(2)
    assert cluster.contents(1).items() <= copied.items() and len(copied) >= len(expected) - 2
    assert "is damaged at byte" in caplog.text


def test_newer_records_beside_the_damage_are_not_lost(make):
    cluster = make()
    damage(cluster, 0)
    cluster.fill([0], range(KEYS), version=1)      # acknowledged together with the disk that is lost
    expected = {stored_key(0, b"key:%d" % key): random.Random(key + 1).randbytes(VALUE_BYTES)
                for key in range(KEYS)}
    cluster.wipe(2)
    cluster.refill(2)
    assert {key: state.siblings[0].value for key, state in cluster.contents(2).items()} == expected


def test_a_range_that_is_damaged_everywhere_is_never_taken_for_copied(make):
    cluster = make()
    for number in (0, 1):
        damage(cluster, number)
    node = cluster.wipe(2)
    cluster.run_for(15_000)
    assert node.replica.refilling_count and "damaged" in node.repairer.parts[0].error


def test_a_disk_without_room_for_tables_takes_records(make):
    cluster = make(200)
    node = cluster.wipe(2)
    node.tables.shipment_bytes_max = lambda: 0
    cluster.refill(2)
    assert cluster.are_equal() and not node.carrier.requests


def test_a_record_from_the_future_is_not_ingested(make):
    cluster = make(200)
    cluster.nodes[0].store.keep(stored_key(0, b"future"), 1 << 62, b"")
    cluster.wipe(2)
    cluster.refill(2)
    assert cluster.contents(2) == cluster.contents(1)


@pytest.mark.parametrize("runner", [0, 2])
def test_a_replica_that_is_far_behind_changes_over_to_tables(make, runner):
    cluster = make()
    cluster.fill([0, 1], range(0, 4 * KEYS, 2), version=1)
    cluster.store(2, b"only here", b"1")
    node = cluster.nodes[2]
    cluster.nodes[runner].repairer.repair()
    cluster.run_until(lambda: node.repairer.parts[0].state == "verified")
    assert cluster.are_equal() and ingested(node) > DATA_BYTES
    assert not node.shipping.behind and not any(ingested(other) for other in cluster.nodes[:2])


def test_a_replica_that_serves_never_shows_a_table_that_a_crash_would_take(make):
    cluster = make()
    cluster.fill([0, 1], range(0, 4 * KEYS, 2), version=1)
    node = cluster.nodes[2]
    node.tables.hurry = lambda: None
    node.repairer.repair()
    cluster.run_until(lambda: ingested(node))
    assert not node.engine.schedule.ingestions


def test_a_rate_that_was_set_makes_shipments_small(make):
    cluster = make(300, options=Options().at_rate(1000))
    node = cluster.wipe(2)
    cluster.run_until(lambda: ingested(node))
    assert decode_request(decode_message(node.carrier.requests[0])).bytes_max == RATED_BYTES_MIN
    assert ingested(node) < 1.2 * RATED_BYTES_MIN
