"""Each time that a command takes or shows is Unix time, whatever the store's time is."""

import pytest

from tests.resp_kv.rig import START_MS

HOUR_MS = 3_600_000
DUE_MS = 60_000
FIELD = ("FIELDS", 1, "f")
# With ABSOLUTE for a Unix time in milliseconds, and RELATIVE for the same as a TTL.
SETTERS = ["SET k v PXAT ABSOLUTE", "SET k v PX RELATIVE", "PSETEX k RELATIVE v", "GETEX k PXAT ABSOLUTE",
           "PEXPIREAT k ABSOLUTE", "PEXPIRE k RELATIVE", "KV.SET k v PXAT ABSOLUTE", "KV.SET k v PX RELATIVE",
           "RESTORE k ABSOLUTE PAYLOAD REPLACE ABSTTL", "RESTORE k RELATIVE PAYLOAD REPLACE"]
FIELD_SETTERS = ["HPEXPIREAT h ABSOLUTE FIELDS 1 f", "HPEXPIRE h RELATIVE FIELDS 1 f",
                 "HSETEX h PXAT ABSOLUTE FIELDS 1 f v", "HGETEX h PX RELATIVE FIELDS 1 f"]
steps = pytest.mark.parametrize("step_ms", [-HOUR_MS, HOUR_MS])


def step(rig, by_ms):
    rig.clock.offset_ms, rig.clock.due_ms = -by_ms, START_MS + DUE_MS
    return START_MS + by_ms


def wait(rig, ms):
    """Let time pass, and a step forward count when it is due."""
    rig.advance(ms)
    if rig.clock.offset_ms < 0 and rig.clock.now_ms >= rig.clock.due_ms:
        rig.advance(-rig.clock.offset_ms)
        rig.clock.offset_ms = 0


def run(rig, line, **names):
    return rig.run(*[names.get(word, word) for word in line.split()])


@steps
@pytest.mark.parametrize("ttl_ms", [1000, DUE_MS - 1, DUE_MS, 600_000])
def test_a_new_deadline_reads_as_written_and_ends_then(rig, step_ms, ttl_ms):
    deadline_ms = step(rig, step_ms) + ttl_ms
    for line in SETTERS:
        rig.run("SET", "k", "v")
        run(rig, line, ABSOLUTE=deadline_ms, RELATIVE=ttl_ms, PAYLOAD=rig.run("DUMP", "k"))
        assert (rig.run("PEXPIRETIME", "k"), rig.run("PTTL", "k")) == (deadline_ms, ttl_ms), line
    for line in FIELD_SETTERS:
        rig.run("HSET", "h", "f", "v")
        run(rig, line, ABSOLUTE=deadline_ms, RELATIVE=ttl_ms)
        assert rig.run("HPEXPIRETIME", "h", *FIELD) + rig.run("HPTTL", "h", *FIELD) == [deadline_ms, ttl_ms]
    wait(rig, ttl_ms - 1)
    assert rig.run("PTTL", "k") == 1 and rig.run("HPTTL", "h", *FIELD) == [1]
    wait(rig, 1)
    assert rig.run("GET", "k") is None and rig.run("HGET", "h", "f") is None


@steps
def test_a_past_deadline_deletes_and_the_greatest_is_kept(rig, step_ms):
    now_ms = step(rig, step_ms)
    for past_ms in -1, 0, 1, now_ms:
        rig.run("SET", "k", "v")
        assert rig.run("PEXPIREAT", "k", past_ms) == 1 and rig.run("GET", "k") is None
    rig.run("SET", "k", "v", "PXAT", 2**63 - 1)
    assert rig.run("PEXPIRETIME", "k") == 2**63 - 1


@steps
def test_an_older_ttl_is_untouched_until_a_step_forward_counts(rig, step_ms):
    rig.run("SET", "k", "v", "PX", 600_000)
    step(rig, step_ms)
    wait(rig, DUE_MS - 1)
    assert rig.run("PTTL", "k") == 600_000 - DUE_MS + 1
    wait(rig, 1)
    assert rig.run("PTTL", "k") == (-2 if step_ms > 0 else 600_000 - DUE_MS)


@steps
@pytest.mark.parametrize("line", ["XREADGROUP GROUP g c STREAMS s >", "XCLAIM s g c 0 1-0 FORCE",
                                  "XCLAIM s g c 0 1-0 FORCE IDLE 0"])
def test_a_delivery_after_a_step_does_not_gain_it(rig, step_ms, line):
    rig.run("XADD", "s", "1-0", "f", "v")
    rig.run("XGROUP", "CREATE", "s", "g", 0)
    now_ms = step(rig, step_ms)
    run(rig, line)
    for idle_ms in 34_000, 68_000:
        wait(rig, 34_000)
        rig.run("RESTORE", "s", 0, rig.run("DUMP", "s"), "REPLACE")
        assert rig.run("XPENDING", "s", "g", "-", "+", 1)[0][2] == idle_ms
        assert str(rig.run("XINFO", "CONSUMERS", "s", "g")).count(f" {idle_ms}") == 2
        assert str(now_ms) in str(rig.run("XINFO", "STREAM", "s", "FULL"))
        assert rig.run("XAUTOCLAIM", "s", "g", "other", idle_ms + 1, 0, "JUSTID")[1] == []
    assert rig.run("XAUTOCLAIM", "s", "g", "other", 68_000, 0, "JUSTID")[1] == [b"1-0"]


@steps
def test_streams_and_payloads_have_unix_times(rig, step_ms):
    now_ms = step(rig, step_ms)
    id = rig.run("XADD", "s", "*", "f", "v")
    assert id == b"%d-0" % now_ms
    rig.run("XGROUP", "CREATE", "s", "g", 0)
    rig.run("XCLAIM", "s", "g", "c", 0, id, "TIME", now_ms - 5000, "FORCE")
    rig.run("HSETEX", "h", "PX", 9000, *FIELD, "v")
    shown, payloads = rig.run("XINFO", "STREAM", "s", "FULL"), {key: rig.run("DUMP", key) for key in "sh"}
    assert rig.run("XPENDING", "s", "g", "-", "+", 1)[0][2] == 5000 and str(now_ms - 5000) in str(shown)

    rig.advance(2 * HOUR_MS)               # another store, at the same Unix time
    rig.clock.offset_ms += 2 * HOUR_MS
    for key, payload in payloads.items():
        rig.run("RESTORE", key, 0, payload, "REPLACE")
    assert rig.run("XINFO", "STREAM", "s", "FULL") == shown and rig.run("HPTTL", "h", *FIELD) == [9000]
