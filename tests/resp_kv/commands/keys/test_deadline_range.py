"""No command stores a deadline of more than 63 bits, which could be a mark (cluster/versions/expiry.pxd).

MIGRATE, `import` and `import --follow` write with these commands, too.
"""

from contextlib import suppress
from struct import pack

import pytest

from resp_kv.rdb.versions import sealed
from tests.resp_kv.rig import START_MS, ReplyError
from tests.sim.costs.cluster import simulated

END = 1 << 63
MARK = END + (1 << 61)
UNITS = ["EX", "PX", "EXAT", "PXAT"]
EXPIRES = ["EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT"]
# Each overflows into a mark in some unit, by itself or once the present is added; or is the last that fits.
TIMES = [100, START_MS * 2, START_MS // 500, *[time // unit for unit in (1, 1000) for time in (
    END - 2 * START_MS, END - 1, END + 1000, MARK, -END, MARK - 2 * END, MARK + 2 * END)]]
LINES = [
    *[f"{start} {unit} TIME" for unit in UNITS
      for start in ("SET k v", "SET k v GET", "GETEX k", "MSETEX 1 k v", "KV.SET k v")],
    *[f"{name} {key} TIME" for name in EXPIRES for key in "kh"],
    *[f"H{name} h TIME FIELDS 1 f" for name in EXPIRES],
    *[f"HGETEX h {unit} TIME FIELDS 1 f" for unit in UNITS],
    *[f"HSETEX h {unit} TIME FIELDS 1 f v" for unit in UNITS],
    "SETEX k TIME v", "PSETEX k TIME v", "RESTORE k TIME STRING REPLACE",
    "RESTORE k TIME STRING REPLACE ABSTTL", "RESTORE h TIME HASH REPLACE", "RESTORE t 0 TIMED_HASH REPLACE",
    "EVAL SCRIPT 1 k TIME"]


def words_of(line, time):
    fillings = {
        "TIME": time, "STRING": sealed(b"\0\1v", 9), "HASH": sealed(b"\4\1\1f\1v", 9),
        "TIMED_HASH": sealed(b"\x18" + pack("<Q", time % (2 * END)) + b"\1\2\1f\1v", 12),
        "SCRIPT": "return redis.call('PEXPIRE', KEYS[1], tonumber(ARGV[1]))"}
    return [fillings.get(word, word) for word in line.split()]


def check_all(run, engine):
    for line in LINES:
        stored = set()
        for time in TIMES:
            run("SET", "k", "v")
            run("DEL", "t")
            run("RESTORE", *words_of("h 0 HASH REPLACE", 0))
            run(*words_of(line, time))
            records, _ = engine.page(b"", b"\x40", 1000, offset=3, byte=0)
            stored |= {record.deadline_ms for record in records}
        assert START_MS < max(stored) < END, line


def test_on_a_single_node(rig):
    check_all(rig.run, rig.engine)


@pytest.mark.slow
def test_in_a_spread_database():
    def run(*words):
        with suppress(ReplyError):
            client.call(*words)

    with simulated("aa") as cluster:
        client = cluster.connect(0)
        check_all(run, cluster.machines[0].node.engine)
