"""While transactions or scripts move money between partitions, every dump and restore has the same sum."""

import contextlib
import itertools
import random
import time
from collections import defaultdict
from functools import partial

import pytest
import redis

from cluster.commits.entries import split_entries, tail_versions
from engine.rescue.roll_forward import frames, greatest_hlc
from resp_kv.cli.backups import points
from resp_kv.cli.backups.points import written
from resp_kv.cli.transfer.exporting import export
from resp_kv.routing.across.parts import State, decoded_part, lane_of, part_key
from resp_kv.shell.storage.keeping_disk import segments_in
from tests.e2e.cluster import Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.dumps.fetching import dump
from tests.e2e.following.harness import writing
from tests.e2e.server import eventually
from tests.e2e.test_backup import run
from tests.e2e.test_backup_periods import at

OPTIONS = (*PATIENT, "--cluster-partitions", "8", "--log-keep-bytes", "1gb")
ACCOUNTS = [f"account:{number}" for number in range(40)]
BANKS = [f"bank:{number}" for number in range(10)]         # large hashes
FIELDS = 100
DEADLINE_MS = 4_000_000_000_000
LOG_SLOTS = b"\x40\x06"
SEEDS = itertools.count()                  # no two clients draw the same receipts
TRANSFER = """
redis.call('GET', 'missing:' .. ARGV[1])
redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('HINCRBY', KEYS[2], ARGV[2], ARGV[1])
local number = KEYS[2] .. ':' .. redis.call('HINCRBY', KEYS[2], 'count', 1)
redis.call('SET', 'missing:' .. number, ARGV[1])
redis.call('RENAME', 'missing:' .. number, 'receipt:' .. number)"""


def transfer(client, chance):
    """Move money from a string to a hash, count that, create a key, and read a missing one."""
    amount, bank = chance.randrange(1, 1000), chance.choice(BANKS)
    with client.pipeline() as pipe:
        pipe.decrby(chance.choice(ACCOUNTS), amount)
        pipe.hincrby(bank, chance.randrange(FIELDS), amount).hincrby(bank, "count")
        pipe.set(f"receipt:{chance.random()}", amount).get(f"missing:{amount}").execute()


def transfer_by_script(client, chance):
    """The name of its receipt depends on a reply."""
    client.eval(TRANSFER, 2, chance.choice(ACCOUNTS), chance.choice(BANKS), chance.randrange(1, 1000),
                chance.randrange(FIELDS))


@contextlib.contextmanager
def transferring(cluster, transfer=transfer):
    """Give a function that waits for more transfers, and returns how many were acknowledged."""
    def wait_for_more(count=20):
        wanted = sum(done.values()) + count
        eventually(lambda: sum(done.values()) >= wanted)
        return wanted

    def step(node, client, chance, _):
        if node not in errors:
            try:
                transfer(client, chance)
                done[node] += 1
            except redis.RedisError as error:
                errors[node] = error

    done, errors = dict.fromkeys(cluster.running(), 0), {}
    with contextlib.ExitStack() as stack:
        for node in done:
            stack.enter_context(writing(partial(step, node, node.client(), random.Random(next(SEEDS)))))
        yield wait_for_more
    assert [errors[node] for node in cluster.running() if node in errors] == []


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), *OPTIONS, nodes=5) as made:
        client = made[0].client()
        client.mset(dict.fromkeys(ACCOUNTS, 0))
        for bank in BANKS:
            client.hset(bank, mapping=dict.fromkeys([*range(FIELDS), "count"], 0))
        for key in ACCOUNTS + BANKS:
            client.pexpireat(key, DEADLINE_MS)
        yield made


@pytest.fixture
def cluster(shared):
    shared.mend()
    return shared


def load(node, *command):
    """Run a tool that fills a single node, and check that it has got no mark and no placeholder."""
    client = node.client(decode_responses=True)
    client.flushall()
    run(*command, "--to", f"redis://127.0.0.1:{node.port}")
    assert {client.pexpiretime(key) for key in ACCOUNTS + BANKS} == {DEADLINE_MS}
    assert not client.keys("missing:*")
    return client


def check_whole(client, acknowledged):
    banks, receipts = [client.hgetall(bank) for bank in BANKS], client.keys("receipt:*")
    assert sum(int(bank.pop("count")) for bank in banks) == len(receipts) >= acknowledged
    assert sum(int(value) for bank in banks for value in bank.values()) == -sum(
        map(int, client.mget(ACCOUNTS))) == sum(map(int, client.mget(receipts)))


def parts_in_logs(cluster):
    """Return {part: the times from which a restore of a node has it} for logged and for applied parts."""
    logged, applied = defaultdict(dict), defaultdict(dict)
    for node in cluster.nodes:
        hlc = 0
        for _, lazy in frames(segments_in(node.data), node.folder):
            records = list(lazy)
            hlc = max(hlc, greatest_hlc(records))
            for key, _, value, *_ in records:
                if is_part(key):
                    applied[value].setdefault(node, hlc)
                for _, parcel in split_entries(value) if key.startswith(LOG_SLOTS) and value else ():
                    for version in tail_versions(parcel):
                        logged[version.value].setdefault(node, hlc)
    return [{part: sorted(found[part].values()) for part in applied} for found in (logged, applied)]


def is_part(key):
    return key < b"\x40" and key == part_key(int.from_bytes(key[:2], "big"), lane_of(key[:18]))


def committed_attempts(cluster):
    """Return (home, {state: {partition: (times of applying, times of logging)}}) for each."""
    logged, applied = parts_in_logs(cluster)
    attempts = defaultdict(lambda: defaultdict(dict))
    for text, times in sorted(applied.items(), key=lambda pair: pair[1]):
        part = decoded_part(text)
        attempts[part.header.lane, part.header.number, part.header.home][part.state].setdefault(
            part.partition, (times, logged[text]))
    return [(home, steps) for (*_, home), steps in attempts.items() if home in steps[State.COMMITTED]]


def time_before_last_commits(cluster):
    """Return a timestamp at which an attempt is decided, and its other partitions are still held."""
    home, steps = [one for one in committed_attempts(cluster) if len(one[1][State.COMMITTED]) == 4][-1]
    return min(logged[0] for number, (_, logged) in steps[State.COMMITTED].items() if number != home) - 1


@pytest.mark.long
def test_no_cut_of_the_logs_has_a_step_without_those_before_it(cluster):
    with transferring(cluster) as wait_for_more:
        wait_for_more(300)
    committed = committed_attempts(cluster)
    assert len(committed) >= 300
    for home, steps in committed:          # the second time is that of a majority
        decided, chosen = steps[State.COMMITTED].pop(home)
        assert all(held[1] <= chosen[0] for held, _ in steps[State.HELD].values())
        assert chosen[1] <= decided[0]
        assert all(decided[1] <= begun[0] for _, begun in steps[State.COMMITTED].values())


@pytest.mark.parametrize("count", [1, pytest.param(30, marks=pytest.mark.long)])
def test_dumps(cluster, node, tmp_path, count):
    with transferring(cluster) as wait_for_more:
        dumps = [(wait_for_more(), dump(cluster[number % 5], tmp_path / f"{number}.rdb"))
                 for number in range(count)]
        export(f"redis://127.0.0.1:{cluster[0].port}/0", str(tmp_path / "export.rdb"))
        cluster.kill(4)
        dumps.append((0, dump(cluster[0], tmp_path / "last.rdb")))
    for acknowledged, path in dumps:
        check_whole(load(node, "import", path), acknowledged)
    check_whole(load(node, "import", tmp_path / "export.rdb"), 0)


@pytest.mark.parametrize("is_thorough", [False, pytest.param(True, marks=pytest.mark.long)])
@pytest.mark.parametrize("way", [transfer, transfer_by_script], ids=["transactions", "scripts"])
def test_restores(cluster, node, tmp_path, monkeypatch, way, is_thorough):
    """The last backup lacks a node that has died among its transactions."""
    backups = tmp_path / "backups"
    with transferring(cluster, way) as wait_for_more:
        first = wait_for_more()
        name = run("backup", backups, *at(cluster)).partition(":")[0]
        wait_for_more()
        times = [(wait_for_more(), written(time.time_ns() // 1_000_000)) for _ in range(3)]
        last = wait_for_more()
        cluster.kill(3)
    hlc, point_in = time_before_last_commits(cluster), points.point_in
    run("backup", backups, *at(cluster))
    if is_thorough:
        for acknowledged, moment in times:
            check_whole(load(node, "restore", backups, "--time", moment), acknowledged)
        check_whole(load(node, "restore", backups, "--name", name), first)
        check_whole(load(node, "restore", backups), last)
    monkeypatch.setattr(points, "point_in", lambda period, name, _: point_in(period, name, hlc))
    check_whole(load(node, "restore", backups, "--time", written(hlc >> 16)), first)


@pytest.mark.long
def test_a_node_that_stops_leaves_no_attempt_behind(cluster):
    def counted(name):
        return sum(node.client().info("cluster")[f"cross_slot_{name}"] for node in cluster.nodes[1:])

    eventually(lambda: not counted("unsearched_partitions") and not counted("open_parts"))
    resolved = counted("resolved_attempts")
    with transferring(cluster) as wait_for_more:
        wait_for_more()
        cluster[0].stop()
    eventually(lambda: not counted("open_parts"))
    assert counted("resolved_attempts") == resolved
