"""A node whose clock is behind stamps its writes by the others' clocks, so its keys expire by those, too."""

import pytest

from tests.resp_kv import faulty

nodes = faulty.nodes


def hear_faster_clock(nodes):
    for node in nodes:
        node.clock.observe(node.clock.now_ms + 300 << 16)


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("level", ["QUORUM", "ONE"])
def test_a_write_near_the_deadline_does_not_make_old_members_stay(nodes, database, level):
    first = f"SELECT {database}", f"KV.CONSISTENCY WRITE {level}"
    assert nodes.ask(0, *first, "SADD s old", "PEXPIRE s 200") == 1
    hear_faster_clock(nodes)
    assert nodes.ask(0, *first, "MULTI", "SADD s new", "SMEMBERS s", "PTTL s", "EXEC") == [1, [b"new"], -1]
    nodes.wait_ms(1000)
    assert nodes.ask(1, *first, "SMEMBERS s") == [b"new"]


def test_a_read_under_the_lease_does_not_show_a_key_that_has_expired_for_other_commands(nodes):
    for _ in range(30):
        nodes.ask(0, "SELECT 1", "SET k v PX 200", *["GET k"] * 5)
        nodes.wait_ms(50)
    hear_faster_clock(nodes)
    assert nodes.ask(1, "SELECT 1", "GET k") is None
    assert nodes.ask(0, "SELECT 1", "GET k") is None
