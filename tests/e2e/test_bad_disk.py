"""A node whose disk fails or hangs while its process lives. Clients notice a pause, and operators are told.

Database 0 is spread and database 1 is whole. The victim is the node that leads a whole database.
"""

import json
import urllib.request
from contextlib import ExitStack, contextmanager

import pytest
import redis

from tests.e2e import cold_load, forking
from tests.e2e.bad_disk import BadDisk, OnBadDisks
from tests.e2e.cleanup import wait_for_cleanup
from tests.e2e.cluster import FEW_PARTITIONS, accepted
from tests.e2e.conftest import long_cases
from tests.e2e.counters import UNHARMED
from tests.e2e.sentinel.rig import DATABASE, NAME, SentinelCluster, leader_of
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port

PATIENCE_S = 40
STEPS = 2 * len(cold_load.ALL)


class BadDiskCluster(OnBadDisks, SentinelCluster):
    """Each node has a `metrics_port`."""

    def make_node(self, place, number, options):
        port = free_port()
        node = super().make_node(place, number, ("--metrics-port", str(port), *options))
        node.metrics_port = port
        return node

    def recover(self):
        for node in self.nodes:
            node.disk.mend()
        self.mend()
        eventually(lambda: accepted(lambda: self.catch_up() is None), PATIENCE_S)
        for client in self.clients():
            eventually(lambda client=client: not client.info("cluster")["partitions_behind"], PATIENCE_S)


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    with BadDiskCluster(tmp_path_factory.mktemp("disks"), *FEW_PARTITIONS, *cold_load.SMALL_CACHES,
                        "--leader-affinity-rate", "0") as cluster:
        cold_load.fill(cluster, (0, DATABASE))
        yield cluster


@pytest.fixture
def cluster(filled):
    """A node that has failed before would stay away for longer, so the victim begins anew."""
    for node in filled.nodes:
        if "the disk has failed" in node.log.rpartition(" starts, ")[2]:
            node.restart()
    filled.recover()
    yield filled
    for node in filled.nodes:
        node.disk.mend()
    assert not any("Traceback" in node.log for node in filled.nodes), filled.logs


@contextmanager
def load_on(cluster, nodes, uses, *, follows_maps):
    """Clients that follow a map of slots or a Sentinel also have connections to the victim."""
    clients = [(node.client(db=database), uses) for node in nodes for database in (0, DATABASE)]
    if follows_maps:
        routed = redis.RedisCluster(cluster[0].host, cluster[0].port, retry=None, socket_timeout=PATIENCE_S,
                                    driver_info=redis.DriverInfo("cluster"))
        master = redis.Sentinel(cluster.sentinels).master_for(NAME, db=DATABASE, retry=None,
                                                              socket_timeout=PATIENCE_S)
        clients += [(routed, [use for use in uses if use in cold_load.ONE_KEY]), (master, uses)]
    with cold_load.cold_load(clients) as load:
        try:
            yield load
        finally:
            for node in cluster.nodes:     # or a client might never end
                node.disk.mend()


@contextmanager
def configured(cluster, name, value):
    clients = cluster.clients()
    before = clients[0].config_get(name)[name]
    for client in clients:
        client.config_set(name, value)
    try:
        yield
    finally:
        for client in clients:
            client.config_set(name, before)


def go_on(*loads):
    for load in loads:
        assert load.go_on(STEPS, PATIENCE_S), load.harm()


def address_of(node):
    return f"{node.host}:{node.port}"


def verdict(program, asked):
    done = forking.run(program, "--at", address_of(asked), "--json")
    told = json.loads(done.stdout)
    return told.get("attention", told.get("findings"))


def names(program, asked, victim, cause):
    return any(line.startswith(f"{address_of(victim)} has a bad disk: ") and cause in line
               for line in verdict(program, asked))


def metrics_of(node):
    with urllib.request.urlopen(f"http://{node.host}:{node.metrics_port}/metrics") as page:
        return page.read().decode().splitlines()


def leads(node):
    rows = node.client(protocol=3, decode_responses=True).execute_command("KV.LEADERS")
    return any(log["leads"] == "yes" for log in rows[DATABASE]["logs"])


def has_given_up_all(node):
    client = node.client(protocol=3, decode_responses=True)
    return not (client.execute_command("KV.LEADERS")[0]["partitions-led"]
                or client.info("cluster")["leases_held"])


def victim_and_others(cluster):
    victim = cluster[leader_of(cluster)]
    return victim, [node for node in cluster.nodes if node is not victim]


# How each begins, the cause that is named, and what clients do meanwhile.
FAULTS = {
    "reads fail": (lambda disk: disk.fail("read"), "Input/output error", cold_load.ALL),
    "reads hang": (lambda disk: disk.hang("read"), "a read has waited", cold_load.OFF_THE_LOOP),
    "reads are slow": (lambda disk: disk.delay("read", ms=400), "a read has waited",
                       cold_load.OFF_THE_LOOP),
    "writes fail": (lambda disk: disk.fail("write"), "Input/output error", cold_load.ALL),
    "syncs hang": (lambda disk: disk.hang("sync"), "a sync has waited", cold_load.ALL),
}


@pytest.mark.parametrize("fault", [
    "reads fail", *long_cases("writes fail", "reads hang", "reads are slow", "syncs hang")])
def test_the_leader_gives_up_its_work_and_returns(cluster, fault):
    """Not even its own clients get an error. The exception is a write of theirs that is under way when the
    log fails: it has no receipt, so its outcome is unknown. With that fault they begin a moment later."""
    begin, cause, uses = FAULTS[fault]
    victim, others = victim_and_others(cluster)
    own_load = load_on(cluster, [victim], uses, follows_maps=True)
    with ExitStack() as stack:
        loads = [stack.enter_context(load_on(cluster, others, uses, follows_maps=False))]
        if fault != "writes fail":
            loads.append(stack.enter_context(own_load))
        eventually(lambda: leads(victim))
        begin(victim.disk)
        eventually(lambda: has_given_up_all(victim))
        if fault == "writes fail":
            loads.append(stack.enter_context(own_load))
        go_on(*loads)
        # A disk is slow only in comparison, so one late answer of another node withdraws that verdict for a
        # moment. The other verdicts must stand.
        seconds = PATIENCE_S if fault == "reads are slow" else 0
        eventually(lambda: names("status", others[0], victim, cause), seconds)
        eventually(lambda: any(line.startswith("resp_kv_disk_failed{") and line.endswith("} 1.0")
                               for line in metrics_of(victim)), seconds)
        assert cluster[cluster.master(cluster.nodes.index(victim))] is not victim
        victim.disk.mend()
        eventually(lambda: leads(victim), PATIENCE_S)
        go_on(*loads)
    assert [load.harm() for load in loads] == [UNHARMED] * 2


@pytest.mark.long
def test_a_bad_sector_costs_no_error_and_is_mended(cluster):
    victim, _ = victim_and_others(cluster)
    wait_for_cleanup(victim)               # its restart may have begun a compaction
    table = max(victim.data.glob("*.sst"), key=lambda path: path.stat().st_size)
    middle = table.stat().st_size // 2
    with load_on(cluster, cluster.nodes, cold_load.ALL, follows_maps=True) as load:
        eventually(lambda: leads(victim))
        victim.disk.fail("read", suffix=table.name, span=(middle, middle + (64 << 10)))
        eventually(lambda: f"the disk has failed: a read of {table}" in victim.log, PATIENCE_S)
        eventually(lambda: not table.exists() and leads(victim), PATIENCE_S)
        go_on(load)
    assert load.harm() == UNHARMED


@pytest.mark.parametrize("operation, cause", [
    ("read", "a read has waited"), pytest.param("write", "a write has waited", marks=pytest.mark.long)])
def test_the_others_do_not_wait_for_an_event_loop_that_hangs(cluster, operation, cause):
    victim, others = victim_and_others(cluster)
    with load_on(cluster, others, cold_load.ALL, follows_maps=False) as load:
        eventually(lambda: leads(victim))
        victim.disk.hang(*{"read": ("read", "cached read"), "write": ("write",)}[operation])
        eventually(lambda: any(map(leads, others)))
        go_on(load)
        assert names("doctor", others[0], victim, cause)
        assert f'resp_kv_member_disk_hangs{{address="{address_of(victim)}"}} 1.0' in metrics_of(others[0])
        assert cluster[cluster.master(cluster.nodes.index(victim))] is not victim
        victim.disk.mend()
        eventually(lambda: leads(victim), PATIENCE_S)
        go_on(load)
    assert load.harm() == UNHARMED


@pytest.mark.long
def test_a_sync_that_all_writes_wait_for_hangs(cluster):
    victim, others = victim_and_others(cluster)
    with configured(cluster, "appendfsync", "always"), load_on(
            cluster, cluster.nodes, cold_load.ALL, follows_maps=True) as load:
        eventually(lambda: leads(victim))
        victim.disk.hang("sync")
        eventually(lambda: any(map(leads, others)))
        go_on(load)
        victim.disk.mend()
        eventually(lambda: leads(victim), PATIENCE_S)
    assert load.harm() == UNHARMED


@pytest.mark.long
def test_a_failed_fsync_needs_a_restart(cluster):
    victim, others = victim_and_others(cluster)
    with load_on(cluster, cluster.nodes, cold_load.ALL, follows_maps=True) as load:
        eventually(lambda: leads(victim))
        victim.disk.fail("sync")
        eventually(lambda: has_given_up_all(victim))
        eventually(lambda: names("status", others[0], victim, "restart"))      # a table's sync may fail first
        victim.disk.mend()
        go_on(load)
        assert names("status", others[0], victim, "restart") and has_given_up_all(victim)
    assert load.harm() == UNHARMED
    victim.kill()
    cluster.recover()
    assert not names("status", others[0], victim, "")


@pytest.mark.long
@pytest.mark.parametrize("operation, ms", [("read", 1200), *long_cases(("sync", 1500))])
def test_disks_that_are_all_slow_move_no_leader(cluster, operation, ms):
    leader, _ = victim_and_others(cluster)
    clients = [(node.client(db=DATABASE), (cold_load.get,)) for node in cluster.nodes[:1]]
    with cold_load.cold_load(clients):
        eventually(lambda: leads(leader))
        before = [client.info("cluster")["commit_log_elections"] for client in cluster.clients()]
        hits = [node.disk.hits(operation) for node in cluster.nodes]
        for node in cluster.nodes:
            node.disk.delay(operation, ms=ms)
        eventually(lambda: all(node.disk.hits(operation) >= count + 5
                               for node, count in zip(cluster.nodes, hits, strict=True)))
        shown = [client.info("cluster") for client in cluster.clients()]
        for node in cluster.nodes:
            node.disk.mend()
    assert [info["commit_log_elections"] for info in shown] == before
    assert not any(info["partitions_behind"] for info in shown)


@pytest.mark.long
def test_a_follower_that_reads_nothing_finds_its_bad_disk(cluster):
    leader, (follower, _) = victim_and_others(cluster)
    follower.disk.fail("read")
    eventually(lambda: names("status", leader, follower, "Input/output error"))
    leader.client().set("to be flushed", 1)
    follower.disk.mend()
    assert follower.stop() == 0, "its last flush tries the disk, although that still counts as failed"


def test_a_single_node_names_the_cause_and_takes_writes_again(make_node):
    node = make_node(start=False)
    disk = BadDisk(node.data)
    node.start(env=disk.environment)
    node.client().set("before", 1)
    disk.fail("write")
    with pytest.raises(redis.ResponseError, match="MISCONF"):
        node.client().set("during", 1)
    assert names("status", node, node, "writing the log failed")
    disk.mend()
    eventually(lambda: not verdict("status", node))
    node.client().set("after", 1)
    node.kill()
    node.start()
    assert node.client().mget("before", "after") == [b"1", b"1"]
