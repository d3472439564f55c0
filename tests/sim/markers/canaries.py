"""Wrong ways to shrink, each of which breaks one invariant of world.py.

    hoarding    nothing shrinks
    deleting    an expired string becomes an ordinary tombstone, which no listener hears of
    hasty       a marker is purged when its dot is proved, although its deadline is not
    reviving    a marker takes the deadline of a later EXPIRE, and shows an empty value
    restamping  a marker has another digest than its value
    credulous   a jump of the clocks counts at once
"""

from contextlib import nullcontext
from functools import partial
from unittest.mock import patch

from cluster.members.certain_time import CertainTime, Reading
from cluster.node import ClusterNode
from engine.entries.record import DELETE, PUT, Record


def rewriting(change, world):
    """After each compaction, store `change(record)` over each blind marker."""
    def compact_wrongly(node, flushes):
        compact(node, flushes)
        for key in world.timed_keys:
            record = node.record(key.stored)
            if record is not None and record.deleted and record.deadline_ms:
                node.engine.put_record(Record(key.stored, b"", *record.dot, **change(record)))
        node.replica.make_dirty()

    compact = world.compact_node
    return patch.object(world, "compact_node", compact_wrongly)


def following(record):
    return max(record.hlc, record.annotation) + 1


CANARIES = {
    "": nullcontext,
    "hoarding": lambda _: patch.object(ClusterNode, "marker_time", lambda _: Reading()),
    "deleting": partial(rewriting, lambda record: {"kind": DELETE, "annotation": following(record)}),
    "hasty": lambda world: patch.object(
        world, "garbage", lambda node: (node.expiry.purge_ms(), node.whole.garbage()[1])),
    "reviving": partial(rewriting, lambda record: {"kind": PUT, "annotation": following(record)}),
    "restamping": partial(rewriting, lambda record: {
        "kind": DELETE, "annotation": following(record), "deadline_ms": record.deadline_ms}),
    "credulous": lambda _: patch.object(CertainTime, "note_jump", lambda *_: None),
}
