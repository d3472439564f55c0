"""A transaction is refused before it commits, or it finishes, whatever its size and the limits by then."""

import pytest

from cluster.atomic import marking, write_limit
from resp_kv.routing.across import admission, bounds
from resp_kv.routing.across.parts import Step
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.across.between_steps import held_parts, outcome
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi, stop_before
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
LONG = b"x" * 100_000


@pytest.fixture
def cluster():
    with five_nodes() as made:
        yield made


def keys_with(tag, count):
    return [f"{tag}{number}" for number in range(count)]


def configure(cluster, directive, value):
    for machine in cluster.machines:
        cluster.connect(machine.number).call("CONFIG", "SET", directive, value)
        router = machine.node.router
        router.shared.pair_bytes_max = router.node.config.get("max-pair-bytes")        # as the shell does


@pytest.mark.parametrize("commands", [
    lambda: [["DEL", *range(admission.KEYS.default + 1)]],
    lambda: [["JSON.MGET", *range(1000), "$." + "p" * 60_000]]])
def test_beyond_the_limit_no_other_node_is_asked(cluster, commands):
    client = cluster.connect(0)
    with cluster.counting() as traffic, pytest.raises(ReplyError, match="50000 keys and 40 MB"):
        client.pipeline(*multi("SET a 1", *commands()))
    assert traffic.frame_count(kinds="X") == client.call("EXISTS", "a") == 0


def test_the_limits_follow_maxmemory(cluster):
    configure(cluster, "maxmemory", "256mb")
    client = cluster.connect(0)
    client.pipeline(*multi(["SET", "a", LONG], ["SET", "b", LONG]))
    with pytest.raises(ReplyError, match="32768 keys and 21 MB of commands"):
        client.pipeline(*multi(["DEL", *range(32_769)]))
    with pytest.raises(ReplyError, match="21 MB of replies; .*; nothing was done"):
        client.pipeline(*multi("INCR c", ["MGET", *"ab" * 120]))
    assert client.pipeline(*multi("INCR c", ["EXISTS", *range(10_000)])) == [1, 0]


@pytest.mark.parametrize("tag", ["{together}", "apart"])
@pytest.mark.parametrize(("create", "change"), [
    (["SET", LONG], ["DEL"]), (["SET", "x"], ["SETRANGE", len(LONG), "x"]),
    (["SADD", *[b"%1000d" % number for number in range(100)]], ["SPOP", 90])], ids=["old", "new", "removed"])
def test_the_weight_of_all_parts_counts(cluster, monkeypatch, tag, create, change):
    def changing(keys):
        return multi("INCR a", *[[change[0], key, *change[1:]] for key in keys])

    monkeypatch.setattr(bounds, "WEIGHT_MAX", 1 << 20)
    client, keys = cluster.connect(0), keys_with(tag, 12)
    for key in keys:
        client.call(create[0], key, *create[1:])
    with pytest.raises(ReplyError, match=r"^EXECABORT .* 1 MB of old and new values; .*; nothing was done"):
        client.pipeline(*changing(keys))
    cluster.wait_ms(100)
    assert not held_parts(cluster)
    assert client.pipeline(*changing(keys[:9]))[0] == 1


@pytest.mark.parametrize("other", ["GET a", "INCR a"])
def test_a_round_stops_asking_once_its_replies_are_too_large(other):
    with simulated("aaa", partitions=64, settings={"max-reply-bytes": "1mb"}) as cluster:
        client, keys = cluster.connect(0), keys_with("key", 64)
        client.pipeline(*[["SET", key, LONG[:10_000]] for key in keys])
        with cluster.counting() as traffic, pytest.raises(ReplyError, match="max-reply-bytes"):
            client.pipeline(*multi(other, ["MGET", *keys * 25]))
        assert traffic.byte_count(kinds="Y") < 8 << 20
        assert client.call("GET", "a") is None


@pytest.mark.parametrize(("directive", "low", "high", "command"), [
    ("max-pair-bytes", 50_000, "16mb", ["SETRANGE", len(LONG), "x"]),
    ("proto-max-bulk-len", "1mb", "16mb", ["SETRANGE", 1 << 20, "x"]),
    ("json-max-steps", 1000, 1_000_000, ["JSON.NUMINCRBY", "$..*", 1])])
def test_commands_run_under_the_directives_of_their_trial(cluster, directive, low, high, command):
    client = cluster.connect(0)
    for key in "ab" if directive.startswith("json") else ():
        client.call("JSON.SET", key, "$", str([0] * 2000))
    commands = multi(*[[command[0], key, *command[1:]] for key in "ab"])
    for at_trial, later in (low, high), (high, low):
        configure(cluster, directive, at_trial)
        stop, replies = stop_before(cluster, Step.COMMIT, client, commands)
        configure(cluster, directive, later)
        have_failed = [isinstance(one, ReplyError) for one in outcome(cluster, stop, replies)]
        assert have_failed == [at_trial == low] * 2


def test_a_lower_write_limit_stops_no_commit(cluster, monkeypatch):
    client = cluster.connect(0)
    stop, replies = stop_before(cluster, Step.DECIDE, client, multi(*[["APPEND", key, LONG] for key in "ab"]))
    monkeypatch.setattr(write_limit, "BYTES_MAX", len(LONG) // 2)
    assert outcome(cluster, stop, replies) == [len(LONG)] * 2


def test_the_writes_that_have_replaced_marks_take_several_entries(cluster, monkeypatch):
    client, keys = cluster.connect(0), keys_with("{a}", 8) + keys_with("{b}", 8)
    stop, replies = stop_before(cluster, Step.COMMIT, client, multi(*[["INCR", key] for key in keys]))
    for key in keys:
        cluster.connect(1).call("SET", key, LONG)
    monkeypatch.setattr(marking, "REPLACEMENT_BYTES_MAX", 2 * len(LONG))
    for limit in "BYTES_MAX", "ENTRY_BYTES_MAX":
        monkeypatch.setattr(write_limit, limit, 4 * len(LONG))
    assert outcome(cluster, stop, replies) == [1] * len(keys)
    assert client.call("MGET", *keys) == [LONG] * len(keys)


KINDS = {"long strings": (["SET", LONG[:10_000]], ["APPEND", "x"], "STRLEN", 10_001),
         "large collections": (["RPUSH", *range(65)], ["RPUSH", "x"], "LLEN", 66),
         "growing collections": (["RPUSH", *range(64)], ["RPUSH", "x"], "LLEN", 65)}


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("lease_reads", [pytest.param(True, marks=pytest.mark.long), False])
def test_new_leaders_finish_a_part_with_many_cold_keys(kind, lease_reads):
    create, change, measure, size = KINDS[kind]
    with five_nodes(lease_reads=lease_reads, cold_disks=True, load_ms=20) as cluster:
        leader = cluster.replicas_of("a")[0]
        home = next(key for key in "bcd" if cluster.replicas_of(key)[0] != leader)
        client, keys = cluster.connect(cluster.replicas_of(home)[0]), keys_with("{a}", 150)
        for key in keys:
            client.call(create[0], key, *create[1:])
        stop, replies = stop_before(cluster, Step.COMMIT, client, multi(
            ["INCR", home], *[[change[0], key, *change[1:]] for key in keys]))
        for machine in cluster.machines:
            machine.node.store.engine.flush()
        cluster.machines[leader].crash(powerless=False)
        assert outcome(cluster, stop, replies) == [1] + [size] * len(keys)
        assert client.pipeline(*multi(["GET", home], *[[measure, key] for key in keys]))[1:] == replies[0][1:]


@pytest.mark.long
@pytest.mark.parametrize("left", [100, 12_000])
def test_most_items_of_huge_collections_are_removed(cluster, left):
    client, count = cluster.connect(0), 24_000
    client.call("RPUSH", "a", *range(count))
    client.call("SADD", "b", *range(count))
    client.call("ZADD", "c", *[number // 2 for number in range(2 * count)])
    replies = client.pipeline(*multi(f"LTRIM a 1 {left}", f"SPOP b {count - left}",
                                     f"ZREMRANGEBYRANK c {left} -1"))
    assert client.pipeline(*multi("LLEN a", "SCARD b", "ZCARD c")) == [left] * 3
    assert set(client.call("SMEMBERS", "b")).isdisjoint(replies[1])
