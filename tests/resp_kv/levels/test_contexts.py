"""A KV.SET on the path of SET answers the context of what it has stored, wherever it got its last stamp."""

from itertools import product

import pytest

from tests.resp_kv.faulty import STEP_MS
from tests.resp_kv.replicated import parsed


def assert_covers_the_write(nodes, database, context):
    select = f"SELECT {database}"
    nodes.ask(2, select, ("KV.SET", "k", "next", "CONTEXT", context))
    assert nodes.ask(0, select, "KV.GET k LEVEL ALL")[1] == [b"next"]


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["ONE", "QUORUM", "ALL", "SERIAL"])
@pytest.mark.parametrize(("database", "through"), list(product([0, 1], range(3))))
def test_it_is_the_context_that_a_read_gives(nodes, database, through, level):
    """The asked node's clock is behind that of the write before, so it has to stamp again."""
    select = f"SELECT {database}"
    nodes[(through + 1) % 3].clock.now_ms += 300
    nodes.ask((through + 1) % 3, select, "SET k old")
    context = nodes.ask(through, select, f"KV.SET k v EX 100 LEVEL {level}")
    for number, read in product(range(3), ("ONE", "QUORUM", "ALL")):
        assert nodes.ask(number, select, f"KV.GET k LEVEL {read}") == [context, [b"v"]]
    assert 0 < nodes.ask(0, select, "TTL k") <= 101
    assert_covers_the_write(nodes, database, context)


@pytest.mark.parametrize("level", ["ONE", "QUORUM", "ALL"])
def test_it_covers_a_write_that_the_leader_has_stamped_again(nodes, level):
    """An INCR at the leader overtakes the write on its way there."""
    for _ in range(10):
        nodes.ask(0, "INCR k")
        nodes.wait_ms(STEP_MS)
    nodes.hold(1, 0)
    pending = nodes.begin(1, f"KV.SET k 100 LEVEL {level}")
    nodes[0].clock.now_ms += 5
    assert nodes.ask(0, "INCR k") == 11
    nodes.let_go()
    context = nodes.finish(pending)
    assert nodes.ask(0, "KV.GET k LEVEL ALL") == [context, [b"100"]]
    assert_covers_the_write(nodes, 0, context)


@pytest.mark.parametrize("database", [0, 1])
def test_a_pipeline_keeps_its_order_across_levels(nodes, database):
    commands = [line for number, level in enumerate(["ONE", "ALL", "QUORUM", "ONE", "QUORUM"])
                for line in (f"KV.SET k {number} LEVEL {level}", "GET k", "INCR k",
                             f"KV.GET k LEVEL {level}")]
    pending = nodes.begin(0, f"SELECT {database}", *commands, "KV.CONSISTENCY")
    assert nodes.finish(pending)[:4] == [b"READ", b"QUORUM", b"WRITE", b"QUORUM"]
    replies = parsed(pending.output)[1:-1]
    assert replies[1::4] == [b"%d" % number for number in range(5)] and replies[2::4] == [1, 2, 3, 4, 5]
    assert [values for _, values in replies[3::4]] == [[b"%d" % number] for number in range(1, 6)]


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["ONE", "QUORUM", "ALL", "SERIAL"])
@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("database", [0, 1])
def test_kv_get_counts_its_hits_and_misses(nodes, database, through, level):
    def counts():
        stats = [node.rig.node.keyspaces[0].shared for node in nodes]
        return sum(one.hits for one in stats), sum(one.misses for one in stats)

    nodes.ask(0, f"SELECT {database}", "KV.CONSISTENCY WRITE ALL", "SET there 1", "SET gone 1", "DEL gone")
    hits, misses = counts()
    for key in "there", "gone", "never":
        nodes.ask(through, f"SELECT {database}", f"KV.GET {key} LEVEL {level}")
    assert counts() == (hits + 1, misses + 2)


@pytest.mark.sampled
@pytest.mark.parametrize("command", ["KV.GET k LEVEL 4", "KV.SET k v LEVEL 4", "KV.DEL k W 4"])
@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("database", [0, 1])
def test_a_level_that_no_key_can_meet_is_refused(nodes, database, through, command):
    assert "level 4 cannot be met" in str(nodes.ask(through, f"SELECT {database}", command))
