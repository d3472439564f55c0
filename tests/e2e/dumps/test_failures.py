"""Readers that are slow or go away, nodes that are down or behind, and a disk without room."""

import os
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from benchmarks.memory.cases import peak_mb
from resp_kv.config.budgets import MARGIN
from resp_kv.shell.dumps.transfers import DUMPS_MAX
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.dumps.fetching import begin_sync, dump, parsed, run_cli
from tests.e2e.server import Node, eventually, read_to_end
from tests.e2e.small_disk import small_disk

KEYS = 3000                                # of 9 KB: more than the buffers of a socket hold
VALUE = random.Random(1).randbytes(9000)


def fill(node, keys=KEYS):
    with node.client().pipeline(transaction=False) as pipe:
        for number in range(keys):
            pipe.set(number, VALUE)
            if number % 100 == 99:
                pipe.execute()
        pipe.execute()


def spools(node):
    """Return the files without a name that the node has open in its folder."""
    folder = f"/proc/{node.process.pid}/fd"
    links = []
    for name in os.listdir(folder):
        with suppress(FileNotFoundError):  # closed meanwhile
            links.append(os.readlink(f"{folder}/{name}"))
    return [link for link in links if link.endswith("(deleted)") and ("/#" in link or "/spool-" in link)]


def test_a_slow_reader_holds_up_nobody_and_gets_the_keys_of_its_own_moment(node, tmp_path):
    fill(node)
    slow, size = begin_sync(node)
    client = node.client()
    client.flushall()
    client.set("later", "1")
    assert parsed(dump(node, tmp_path / "second.rdb"))[0] == {(0, b"later"): b"1"}
    assert max(int(row["omem"]) for row in client.client_list()) < 2 << 20
    (path := tmp_path / "first.rdb").write_bytes(read_to_end(slow))
    assert path.stat().st_size == size and list(parsed(path)[0].values()) == [VALUE] * KEYS


def test_readers_that_go_away_leave_nothing_behind(node, tmp_path):
    fill(node)
    readers = [begin_sync(node)[0] for _ in range(DUMPS_MAX)]
    assert len(spools(node)) == DUMPS_MAX
    waiting = node.socket()
    waiting.sendall(b"SYNC\r\n")
    assert waiting.recv(1) == b"\n"
    for sock in (waiting, *readers):
        sock.close()
    eventually(lambda: not spools(node))
    assert len(parsed(dump(node, tmp_path / "dump.rdb"))[0]) == KEYS


def test_a_node_that_stops_ends_the_transfer_short(make_node):
    node = make_node()
    fill(node)
    sock, size = begin_sync(node)
    node.socket().sendall(b"SYNC\r\n")
    assert node.stop() == 0
    assert len(read_to_end(sock)) < size and "Traceback" not in node.log


def test_a_disk_without_room_is_an_error_that_leaves_the_old_file(tmp_path):
    (path := tmp_path / "dump.rdb").write_bytes(b"the last backup")
    with small_disk(tmp_path / "disk", 170) as folder, Node(folder) as node:
        fill(node)
        done = run_cli(node.port, "--rdb", path)
        assert done.returncode == 1 and b"No space left" in done.stderr
        assert path.read_bytes() == b"the last backup" and node.client().set("a", "1")
        eventually(lambda: not spools(node))
        assert run_cli(node.port, "--functions-rdb", path).returncode == 0


def test_nodes_that_are_down_or_have_missed_writes(tmp_path):
    """The node that returns lacks items of large sets, and some of their hints are on a node that is down."""
    path, members = tmp_path / "dump.rdb", [b"%d" % number for number in range(300)]
    places = [(0, b"set:%d" % n) for n in range(20)] + [(database, b"set") for database in range(1, 10)]

    def add(node, some):
        for database, key in places:
            node.client(db=database).sadd(key, *some)

    def check(node):
        keys, _ = parsed(dump(node, path))
        assert set(keys) == set(places) and all(sorted(items) == sorted(members) for items in keys.values())

    with Cluster(tmp_path, *PATIENT, *FEW_PARTITIONS) as cluster:
        add(cluster[0], members[:200])
        cluster.catch_up()
        cluster.kill(2)
        cluster.wait_for_loss(2)
        add(cluster[0], members[200:])
        check(cluster[1])
        cluster.kill(0)
        cluster.start(2)
        cluster.wait_for_loss(0)
        with ThreadPoolExecutor() as pool:
            other = pool.submit(dump, cluster[1], tmp_path / "other.rdb")
            check(cluster[2])
            assert parsed(other.result()) == parsed(path)

        complete = path.read_bytes()
        cluster.kill(1)
        cluster.wait_for_loss(0, 1)
        cluster[2].client().config_set("write-request-timeout", 100, "read-request-timeout", 100)
        done = run_cli(cluster[2].port, "--rdb", path)
        assert done.returncode == 1 and b"no dump was made" in done.stderr and path.read_bytes() == complete


@pytest.mark.long
@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_a_node_fails_while_the_dump_is_collected(tmp_path, fault):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster, ThreadPoolExecutor() as pool:
        fill(cluster[0], 3 * KEYS)
        dumping = pool.submit(dump, cluster[0], tmp_path / "dump.rdb")
        eventually(lambda: spools(cluster[0]) or dumping.done())
        getattr(cluster, fault)(1)
        assert len(parsed(dumping.result())[0]) == 3 * KEYS


@pytest.mark.long
def test_a_dump_of_several_times_maxmemory_stays_within_it(tmp_path, monkeypatch):
    monkeypatch.setattr(Node, "may_fork", False)
    with Node(tmp_path, "--maxmemory", "100mb") as node:
        fill(node, 5 * KEYS)
        client = node.client()
        for first in range(0, 50_000, 100):
            client.hset("hash", mapping=dict.fromkeys(range(first, first + 100), b"v" * 4000))
        node.restart()                     # so that the peak is not that of the writes
        assert dump(node, tmp_path / "dump.rdb").stat().st_size > 330_000_000
        assert peak_mb(node) < MARGIN * 100
