"""Fallbacks do not count for a majority unless somebody has chosen that.

Of five nodes, 0 to 2 are the replicas. Node 2 is cut off together with node 3, which could stand in.
"""

from contextlib import closing

import pytest

from cluster.placement.databases import numbers_of
from tests.resp_kv.faulty import FaultyNodes
from tests.resp_kv.rig import ReplyError

WHOLE = numbers_of([1], 1)[1]
MINORITY = (2, 3)
WRITES = ["SET k 2", "DEL k", "MSET k 2 {k}j 2", "INCR k", "APPEND k 2", "EXPIRE k 100", "KV.SET k 2",
          "LPOP l", "BLPOP l 1", "HSET h f 2", "XADD x * f 1", "RENAME k {k}j", "SORT l STORE {l}j"]
DECIDING = ["SET j 2 NX", ("EVAL", "return redis.call('INCR', 'k')", 1, "k"), "FLUSHDB"]
READS = ["GET k", "MGET k {k}j", "EXISTS k", "TTL k", "LRANGE l 0 -1", "HGET h f", "KV.GET k", "DBSIZE",
         "KEYS *", "SCAN 0", "SCAN 0 COUNT 1000000", "RANDOMKEY"]


class Five(FaultyNodes):
    database = 1

    def __init__(self, folder, replicas=(0, 1, 2), dcs=None):
        super().__init__(folder, 5, replicas, dcs)
        for node in self:
            node.rig.node.keyspaces[1].database = WHOLE
            node.coordinator.defaults.sloppy = True
            node.whole.hints.bytes_max = 1 << 20
        for database in 0, 1:
            assert self.ask(0, f"SELECT {database}", "SET k 1", "RPUSH l 1 2 3", "HSET h f 1") == 1
        self.wait_ms(1000)

    def cut_off(self, minority=MINORITY):
        self.split([number for number in range(5) if number not in minority], minority)
        self.wait_ms(1000)
        return self

    def refuses(self, through, *commands):
        reply = self.ask(through, f"SELECT {self.database}", *commands)
        return isinstance(reply, ReplyError) and str(reply).startswith("NOQUORUM")

    def serves(self, through, *commands):
        return not isinstance(self.ask(through, f"SELECT {self.database}", *commands), ReplyError)


@pytest.fixture
def five(tmp_path):
    with closing(Five(tmp_path)) as made:
        yield made


def check_refusals(five, *first, commands=(*WRITES, *DECIDING, *READS), through=MINORITY):
    assert [(number, command) for number in through for command in commands
            if not five.refuses(number, *first, command)] == []
    assert all(node.whole.hints.is_empty() for node in five if node.number in through)


@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
@pytest.mark.parametrize("level", ["QUORUM", "TWO", "LOCAL_QUORUM", "EACH_QUORUM"])
def test_the_minority_refuses_every_command(five, level, database):
    five.database = database
    check_refusals(five.cut_off(), f"KV.CONSISTENCY READ {level} WRITE {level}")
    assert five.ask(4, "SELECT 1", "INCR k") == 2
    five.repair()
    assert five.ask(2, "SELECT 1", "KV.CONSISTENCY READ ONE", "GET k") == b"2"


def test_it_refuses_a_pipeline(five):
    pending = five.cut_off().begin(3, "SELECT 1", "SET k 2", "INCR k", "GET k", "RPUSH l 4")
    five.finish(pending)
    assert pending.output.count(b"-NOQUORUM") == 4


def test_a_lower_level_beside_a_majority_gives_that_no_fallbacks(five):
    five.cut_off()
    check_refusals(five, "KV.CONSISTENCY READ ONE WRITE QUORUM", commands=WRITES)
    check_refusals(five, "KV.CONSISTENCY READ QUORUM WRITE ONE", commands=[*READS, "INCR k"])
    assert five.ask(3, "SELECT 1", "KV.CONSISTENCY READ ONE WRITE QUORUM", "GET k") == b"1"


@pytest.mark.parametrize("level", ["QUORUM", "LOCAL_QUORUM"])
def test_it_refuses_in_two_data_centres(tmp_path, level):
    with closing(Five(tmp_path, (0, 1, 2, 4), "aaaab")) as five:
        check_refusals(five.cut_off((2, 3, 4) if level == "QUORUM" else MINORITY),
                       f"KV.CONSISTENCY READ {level} WRITE {level}", through=MINORITY)


def test_it_refuses_while_the_database_moves(five):
    five.lose_frames(lambda frame: frame.kind == "M")      # so that the copy does not end
    five.begin_move((0, 3, 2))
    five.wait_until(lambda: not five.document.is_at_rest)
    check_refusals(five.cut_off((2, 4)), through=(2, 4))


def test_a_client_that_waits_in_the_minority_gets_no_job(five):
    waiting = five.begin(3, "SELECT 1", "BLPOP jobs 0")
    five.cut_off()
    assert five.ask(2, "SELECT 1", "KV.CONSISTENCY READ ONE WRITE ONE", "RPUSH jobs one") == 1
    five.wait_ms(3000)
    waiting.is_done()
    assert b"one" not in waiting.output


@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
def test_a_node_with_other_settings_is_told_to_count_no_fallbacks(five, database):
    five.database = database
    five[2].coordinator.defaults.sloppy_spread = five[2].coordinator.defaults.sloppy_whole = True
    check_refusals(five.cut_off(), commands=[*WRITES, "GET k", "MGET k {k}j"], through=[3])


@pytest.mark.parametrize("through", MINORITY)
@pytest.mark.parametrize("choice", ["KV.CONSISTENCY SLOPPY yes", "KV.CONSISTENCY READ ONE WRITE ONE",
                                    "directive"])
@pytest.mark.parametrize("database", [0, 1], ids=["spread", "whole"])
def test_the_minority_serves_whoever_has_chosen_that(five, through, choice, database):
    five.database = database
    if choice == "directive":
        choice = "PING"
        for node in five:
            setattr(node.coordinator.defaults, "sloppy_whole" if database else "sloppy_spread", True)
    five.cut_off()
    commands = ["GET k", "MGET k", "DBSIZE", "SCAN 0", "INCR k", "SET k 2", "MSET k 3", "BLPOP l 1", "DEL k"]
    assert [command for command in commands if not five.serves(through, choice, command)] == []


def test_a_level_below_a_majority_keeps_its_fallbacks(five):
    assert five.cut_off((3, 4)).serves(3, "KV.CONSISTENCY WRITE ANY", "SET k 2")


def test_a_connection_is_shown_what_applies_to_its_database(five):
    def shown(*first):
        reply = five.ask(0, *first, "KV.CONSISTENCY")
        return reply[reply.index(b"SLOPPY") + 1]

    assert shown() == shown("SELECT 1") == b"no"
    five[0].coordinator.defaults.sloppy_spread = True
    assert shown() == b"yes" and shown("SELECT 1") == b"no"
    assert shown("SELECT 1", "KV.CONSISTENCY SLOPPY yes") == b"yes"
    assert shown("SELECT 1", "KV.CONSISTENCY WRITE ANY") == b"yes"


def test_the_minority_counts_a_whole_database_as_unserved(five):
    roster = five.cut_off()[2].coordinator.roster
    assert roster.partitions_unserved() == 1
    five[2].coordinator.defaults.sloppy_spread = True
    assert (roster.partitions_unserved(), roster.partitions_unserved([WHOLE])) == (0, 1)
