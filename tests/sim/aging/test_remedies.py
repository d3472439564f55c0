"""What frees the remains of dead data leaves live data alone."""

import pytest

from engine.reading.merge import count_passed
from tests.sim.aging.stores import opened

MEMBERS = " ".join(map(str, range(200)))


def sender(store):
    client = store.connect()
    return lambda *lines: store.send(client, [line.encode().split() for line in lines])


def test_hints_after_a_flush_are_kept():
    with opened("whole-down", None) as store:
        send = sender(store)
        send("SET early 1", f"SADD early-set {MEMBERS}", "FLUSHDB", "SET late 1", f"SADD late-set {MEMBERS}")
        store.reclaim()
        hints = [record.key for engine in store.engines for record in engine.scan(b"\x50", b"\x51")]
        assert not [key for key in hints if b"early" in key]
        assert sum(b"late" in key for key in hints) == 202


@pytest.mark.parametrize("setup", ["one", "whole"])
def test_a_live_hash_stays_scheduled_among_deleted_ones(setup, tmp_path):
    with opened(setup, tmp_path) as store:
        send = sender(store)
        send("HSETEX live EX 1000 FIELDS 1 f v")
        send(*[line for key in range(130) for line in (f"HSETEX {key} EX 1000 FIELDS 1 f v", f"DEL {key}")])
        for _ in range(20):
            send("PING")
        assert [key for purger in store.purgers for _, key in purger.schedule.listed()] == [b"live"]


@pytest.mark.parametrize("ending", ["DEL {}", "SET {} 1", "PEXPIRE {} 1"])
def test_only_dead_collections_leave_the_cache(ending, tmp_path):
    with opened("one", tmp_path) as store:
        send = sender(store)
        send(f"SADD live {MEMBERS}", f"SADD old-name {MEMBERS}", "RENAME old-name renamed")
        for key in range(50):
            send(f"SADD {key} {MEMBERS}", ending.format(key))
        assert len(store.rig.node.keyspaces[0].shared.residents) < 12
        assert count_passed(lambda: send("SMEMBERS live", "SMEMBERS renamed")) == 0
