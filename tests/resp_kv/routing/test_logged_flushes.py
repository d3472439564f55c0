"""FLUSHDB in a whole database is part of an entry of the log. Node 0 leads, and node 3 holds no replica."""

import pytest

from cluster.errors import DiskFull, WriteRefused
from cluster.placement.databases import numbers_of
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, parsed
from tests.resp_kv.rig import ReplyError

MEMBERS = " ".join(f"m{number}" for number in range(100))
OTHERS = " ".join(f"o{number}" for number in range(90))
FILL = ["SET string 1", "HSET small field 1", f"SADD large {MEMBERS}", f"RPUSH list {MEMBERS}",
        "ZADD scores " + " ".join(f"5 m{number}" for number in range(100))]
REFILL = {
    "DBSIZE": 0, "KEYS *": [], "RANDOMKEY": None, "GET string": None, "SCARD large": 0, "INCR string": 1,
    "HSETNX small field 2": 1, f"SADD large m1 {OTHERS}": 91, "SISMEMBER large m2": 0, "LPUSH list only": 1,
    "ZADD scores " + " ".join(f"1 o{number}" for number in range(90)): 90, "ZINCRBY scores 1 m1": b"1",
}
AFTERWARDS = {"DBSIZE": 5, "GET string": b"1", "HGETALL small": [b"field", b"2"], "SCARD large": 91,
              "SISMEMBER large m2": 0, "LRANGE list 0 -1": [b"only"], "ZCOUNT scores 1 1": 91,
              "ZCARD scores": 91}
FLUSH_AND_COUNT = "redis.call('FLUSHDB') return redis.call('INCR', 'n')"


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 4, range(3))
    for node in made:
        use_whole_databases(node)
    yield made
    made.close()


def use_whole_databases(node):
    node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
    node.rig.node.keyspaces[2].database = numbers_of([2], 1)[2]


def ask(nodes, number, *commands):
    return nodes.ask(number, "SELECT 1", *commands)


def replies(nodes, number, *commands):
    pending = nodes.begin(number, "SELECT 1", *commands)
    nodes.finish(pending)
    return parsed(pending.output)[1:]


def warm_up(nodes):
    for _ in range(4):
        for number in range(4):
            ask(nodes, number, "GETSET n 1000")
        nodes.wait_ms(STEP_MS)


def sweeps(nodes):
    return [node.coordinator.replica.sweeps() for node in nodes]


@pytest.mark.parametrize("number", [0, 1])
def test_later_commands_of_the_transaction_see_an_empty_database(nodes, number):
    ask(nodes, number, *FILL)
    executed = ask(nodes, number, "MULTI", "SET early 1", "SADD large early", "FLUSHDB", *REFILL, "DBSIZE",
                   "EXEC")
    assert executed == [b"OK", 1, b"OK", *REFILL.values(), 5]
    assert replies(nodes, 3, *AFTERWARDS) == list(AFTERWARDS.values())
    nodes.split([0], [1, 2, 3])
    assert replies(nodes, 3, *AFTERWARDS) == list(AFTERWARDS.values())


def test_a_script_flushes_between_the_commands_of_its_batch(nodes):
    warm_up(nodes)
    batch = "INCR n", "SET other 1", ("EVAL", FLUSH_AND_COUNT, 0), "INCR n", "GET other"
    assert replies(nodes, 1, *batch) == [1001, b"OK", 1, 2, None]
    assert ask(nodes, 2, "KEYS *") == [b"n"]


def test_a_script_cannot_flush_other_databases(nodes):
    ask(nodes, 1, "SET n 1")
    for script in "redis.call('FLUSHALL')", "redis.call('SELECT', 2) redis.call('FLUSHDB')":
        assert isinstance(ask(nodes, 1, ("EVAL", script, 0)), ReplyError)
    assert ask(nodes, 1, "GET n") == b"1" and sweeps(nodes) == [[]] * 4


def test_flushall_beside_keys_empties_every_database(nodes):
    nodes.ask(1, "SET spread 1", "SELECT 2", "SET other 1", "SELECT 1", "SET old 1")
    assert ask(nodes, 3, "MULTI", "FLUSHALL", "SET new 1", "EXEC") == [b"OK", b"OK"]
    assert replies(nodes, 2, "KEYS *", "SELECT 2", "GET other", "SELECT 0", "GET spread") == [
        [b"new"], b"OK", None, b"OK", None]
    assert sweeps(nodes) == [sweeps(nodes)[0]] * 4


def test_a_flush_ends_a_watch_and_a_failed_watch_prevents_a_flush(nodes):
    client = nodes.new_client(1)
    ask(nodes, client, "SET n 1", "WATCH n")
    ask(nodes, 2, "FLUSHDB", "SET n 1")
    assert nodes.ask(client, "MULTI", "FLUSHDB", "EXEC") is None
    assert ask(nodes, 0, "GET n") == b"1"


@pytest.mark.sampled
@pytest.mark.parametrize("number", [0, 1, 3])
@pytest.mark.parametrize("between, runs", [
    (["FLUSHDB"], True), (["FLUSHALL", "SET other 1", ("EVAL", FLUSH_AND_COUNT, 0)], True),
    (["MULTI", "FLUSHDB", "FLUSHDB", "EXEC"], True), (["SET key 1", "FLUSHDB"], False),
    (["MULTI", "SADD key 1", "FLUSHDB", "EXEC"], False), (["FLUSHDB", "SET key 1"], False),
    (["FLUSHDB", "SET key 1", "DEL key", "WATCH key", "FLUSHDB"], False)])
def test_a_flush_does_not_end_the_watch_of_an_absent_key(nodes, number, between, runs):
    client = nodes.new_client(number)
    for _ in range(2):                     # the second time, the key has the dot of an earlier write
        ask(nodes, client, "DEL key", "WATCH key")
        ask(nodes, 2, *between, "UNWATCH")
        assert nodes.ask(client, "MULTI", "SET key 2", "EXEC") == ([b"OK"] if runs else None)


def test_nobody_sees_the_database_while_a_flush_is_in_flight(nodes):
    ask(nodes, 0, "SET old 1")
    warm_up(nodes)
    nodes.lose_frames(lambda frame: frame.kind == "b")
    clients = ["FLUSHDB"], ["GET n"], ["MULTI", "KEYS old", "EXEC"], ["INCR n"]
    pending = [nodes.begin(0, "SELECT 1", *commands) for commands in clients]
    assert not any(one.is_done() for one in pending)
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert [nodes.finish(one) for one in pending] == [b"OK", None, [[]], 1]


def test_a_command_that_has_read_before_the_flush_reads_again(nodes):
    ask(nodes, 0, "SET n 1000")
    nodes.wait_ms(2000)                    # its read lease ends
    nodes.lose_frames(lambda frame: frame.kind == "V")
    counted = nodes.begin(0, "SELECT 1", "INCR n")
    late, nodes.lost = nodes.lost, []
    nodes.lose_frames()
    assert late and ask(nodes, 1, "FLUSHDB") == b"OK"
    nodes.deliver_late(late)
    assert nodes.finish(counted) == 1


@pytest.mark.parametrize("number", [1, 3])
def test_no_busy_key_survives_with_the_link_to_the_leader_cut(nodes, number):
    warm_up(nodes)
    nodes.split([other for other in range(4) if other != number], [1, 2, 3])
    flush = nodes.begin(number, "SELECT 1", "FLUSHDB")
    while not flush.is_done():
        nodes[0].clock.now_ms += 1
        ask(nodes, 0, "INCR n")
        nodes.wait_ms(STEP_MS)
    assert parsed(flush.output)[-1] == b"OK" and ask(nodes, 0, "INCR n") < 1000


@pytest.mark.parametrize("is_lost", [
    lambda frame: frame.source == 0,
    lambda frame: frame.source == 0 and (frame.kind, frame.target) != ("a", 2),
    lambda frame: frame.source == 0 and frame.kind == "Y",
], ids=["before the entry leaves", "when one follower has it", "before the reply"])
def test_a_flush_runs_once_although_its_leader_fails(nodes, is_lost):
    warm_up(nodes)
    nodes.lose_frames(is_lost)
    flush = nodes.begin(3, "SELECT 1", "MULTI", "GET n", "FLUSHDB", "INCR n", "EXEC")
    nodes.lose_frames()
    nodes.split([0], [1, 2, 3])
    assert nodes.finish(flush) == [b"1000", b"OK", 1]
    assert ask(nodes, 1, "INCR n") == 2
    nodes.heal()
    nodes.deliver_late(nodes.lost)
    nodes.repair()
    assert [ask(nodes, number, "KV.CONSISTENCY READ ONE", "GET n") for number in range(3)] == [b"2"] * 3


@pytest.mark.parametrize("hint_bytes", [0, 1 << 20], ids=["repair", "hints"])
def test_a_replica_that_has_missed_a_flush_gets_it(nodes, hint_bytes):
    nodes[0].coordinator.hints.bytes_max = hint_bytes
    ask(nodes, 0, *FILL)
    nodes.split([0, 1, 3], [2])
    ask(nodes, 0, "MULTI", "FLUSHDB", *REFILL, "EXEC")
    nodes.heal()
    if hint_bytes:
        nodes[0].coordinator.hints.retry()
        nodes.wait_until(nodes[0].coordinator.hints.is_empty)
    else:
        nodes.repair()
    assert sweeps(nodes)[2] == sweeps(nodes)[0] != []
    nodes.split([0, 1, 3], [2])
    assert replies(nodes, 2, "KV.CONSISTENCY READ ONE", *AFTERWARDS)[1:] == list(AFTERWARDS.values())


def test_items_that_arrive_before_an_older_flush_go_with_the_next_one(nodes):
    ask(nodes, 0, "SET n 1")
    nodes.split([0, 1, 3], [2])
    ask(nodes, 0, "FLUSHDB")
    nodes.heal()
    nodes.wait_ms(500)
    ask(nodes, 0, f"SADD large {MEMBERS}")
    nodes.repair()
    ask(nodes, 0, "FLUSHDB")
    nodes.repair()
    assert not [record for node in nodes for record in node.engine.scan() if b"large" in record.key]


def test_a_new_leader_that_has_missed_the_flush_shows_nothing_older(nodes):
    ask(nodes, 0, *FILL)
    nodes.split([0, 2, 3], [1])
    ask(nodes, 0, "FLUSHDB")
    nodes.split([0], [1, 2, 3])
    assert replies(nodes, 1, *REFILL, *AFTERWARDS) == [*REFILL.values(), *AFTERWARDS.values()]


def test_a_leader_whose_clock_is_behind_flushes_what_others_have_written(nodes):
    nodes.split([0], [1, 2, 3])
    for node in nodes.nodes[1:]:
        node.clock.now_ms += 200
    ask(nodes, 1, "SET n 1")
    nodes.heal()
    assert replies(nodes, 0, "FLUSHDB", "GET n", "SET new 1") == [b"OK", None, b"OK"]
    nodes.repair()
    assert ask(nodes, 2, "KEYS *") == [b"new"]


def test_a_flush_that_only_the_logs_have_is_finished_after_a_restart(nodes):
    warm_up(nodes)
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "SELECT 1", "MULTI", "FLUSHDB", "SET new 1", "EXEC")
    assert sweeps(nodes) == [[]] * 4
    nodes.lose_frames()
    for number in range(3):
        nodes.restart(number)
        use_whole_databases(nodes[number])
    assert ask(nodes, 0, "KEYS *", "MGET n new") == [None, b"1"]


class NoReserve:
    """The DiskSpace of a full disk whose reserve for deletes is used up."""

    def room(self, size=0):
        raise DiskFull("MISCONF the disk is full")

    def admit_removal(self):
        raise WriteRefused("MISCONF the reserve is used up")

    def has_spare_room(self):
        return False

    admit_upkeep, invites_upkeep = room, has_spare_room

    def note_garbage(self):
        pass

    admit_addition = room


def test_a_flush_works_where_a_full_disk_refuses_deletes(nodes):
    ask(nodes, 1, "SET n 1")
    for node in nodes:
        node.store.space, node.store.is_full = NoReserve(), True
    assert str(ask(nodes, 1, "DEL n")).startswith("MISCONF")
    assert replies(nodes, 1, "FLUSHDB", "GET n") == [b"OK", None]
    assert sweeps(nodes) == [sweeps(nodes)[0]] * 4


def test_lower_levels_flush_without_the_leader(nodes):
    ask(nodes, 0, "SET n 1")
    nodes.delivered.clear()
    assert replies(nodes, 1, "KV.CONSISTENCY WRITE ONE", "FLUSHDB", "GET n")[1:] == [b"OK", None]
    assert (1, 2, "D") in nodes.delivered
    refused = ask(nodes, 1, "KV.CONSISTENCY WRITE ONE", "MULTI", "FLUSHDB", "SET n 1", "EXEC")
    assert str(refused).startswith("EXECABORT 'flushdb' is not possible")
