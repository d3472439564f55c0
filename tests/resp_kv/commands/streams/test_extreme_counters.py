"""Counters and times at the ends of 64 bits, from RESTORE or from commands, break no later command."""

from struct import pack

import pytest

from cluster.collections.stream import ID
from resp_kv.rdb.reader import written_length, written_string
from resp_kv.rdb.stream_nodes import written_node
from tests.resp_kv.commands.keys.test_dump import sealed

INT64_MAX, UINT64_MAX = 2**63 - 1, 2**64 - 1
USUAL = {"added": 1, "read": 1, "deliveries": 1, "delivered": 1, "seen": 1, "active": 1}
LOOKS = ("XINFO STREAM s FULL", "XINFO STREAM s", "XINFO GROUPS s", "XINFO CONSUMERS s g", "XPENDING s g",
         "XPENDING s g - + 10", "XPENDING s g IDLE 0 - + 10 c")
CHANGES = ("XADD s * f v", "XADD s MAXLEN ~ 1 * f v", "XREADGROUP GROUP g c STREAMS s >",
           "XREADGROUP GROUP g c STREAMS s 0", "XCLAIM s g d 0 1-1", "XAUTOCLAIM s g c 0 0", "XDEL s 1-1")


def payload(added, read, deliveries, delivered, seen, active):
    """A stream with the entry 1-1, which is pending for the consumer c of the group g."""
    first = ID.pack(1, 1)
    return sealed(b"".join([
        b"\x15\x01", written_string(first), written_string(written_node([(first, (b"f", b"v"))])),
        *map(written_length, (1, 1, 1, 1, 1, 0, 0, added, 1)),
        written_string(b"g"), *map(written_length, (1, 1, read, 1)),
        first, pack("<Q", delivered), written_length(deliveries),
        b"\x01", written_string(b"c"), pack("<QQ", seen, active), b"\x01", first]))


def use_in_every_way(rig):
    for change in ("XLEN s", *CHANGES):
        for line in (change, *LOOKS):
            assert not rig.send(*line.split()).startswith(b"-"), (change, line)
        assert rig.run("RESTORE", "copy", 0, rig.run("DUMP", "s"), "REPLACE") == b"OK"


@pytest.mark.parametrize("number", [0, INT64_MAX, INT64_MAX + 1, UINT64_MAX - 1, UINT64_MAX])
@pytest.mark.parametrize("names", [*USUAL, " ".join(USUAL)])
def test_restored(rig, names, number):
    assert rig.run("RESTORE", "s", 0, payload(**USUAL | dict.fromkeys(names.split(), number))) == b"OK"
    use_in_every_way(rig)


def test_a_counter_that_no_reply_can_hold_is_shown_as_the_greatest(rig):
    rig.run("RESTORE", "s", 0, payload(**USUAL | {"added": UINT64_MAX}))
    assert b"entries-added\r\n:%d\r\n" % INT64_MAX in rig.send("XINFO", "STREAM", "s")


def test_set_by_commands(rig):
    rig.run("RESTORE", "s", 0, payload(**USUAL))
    for line in (f"XSETID s 1-1 ENTRIESADDED {INT64_MAX}", f"XGROUP SETID s g 1-1 ENTRIESREAD {INT64_MAX}",
                 f"XCLAIM s g c 0 1-1 RETRYCOUNT {INT64_MAX}"):
        assert not rig.send(*line.split()).startswith(b"-")
    use_in_every_way(rig)
