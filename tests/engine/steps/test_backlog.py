"""A writer that obeys the engine's delay, beside one thread for compactions. The clock is virtual."""

import random

import pytest

from engine import Batch, Engine, Options
from engine.steps.backlog import Backlog
from resp_kv.shell.storage.options import LEVEL0

KIB = 1024
OPTIONS = Options(memtable_bytes=128 * KIB, level_bytes_base=256 * KIB, level1_bytes_max=1024 * KIB,
                  table_bytes_max=128 * KIB, compression_level=0, compactions_max=1, log_reserve_bytes=0,
                  **LEVEL0)
WRITE_USEC_PER_KIB, MERGE_USEC_PER_KIB = 5, 20
BATCH_KIB, TOTAL_KIB = 8, 30_000


def fill(engine):
    """Return the longest delay that the engine has asked for, or None if it has stopped the writer."""
    draw, merge, left_usec, longest = random.Random(0), None, 0, 0
    for _ in range(TOTAL_KIB // BATCH_KIB):
        if not engine.has_room():
            longest = None
            break
        batch = Batch()
        for _ in range(BATCH_KIB):
            batch.put(draw.randbytes(8), bytes(1000))
        engine.write(batch)
        longest = max(longest, engine.write_delay_usec_per_kib())
        left_usec -= BATCH_KIB * (WRITE_USEC_PER_KIB + engine.write_delay_usec_per_kib())
        if merge is not None and left_usec <= 0:
            assert engine.finish(merge) is None
            merge.cleanup()
            merge = None
        while step := engine.take_step():
            step.run()
            if step.kind == "flush":
                assert engine.finish(step) is None
            else:
                merge, left_usec = step, step.choice.input_bytes / KIB * MERGE_USEC_PER_KIB
    assert merge is None or engine.finish(merge) is None
    return longest


@pytest.mark.slow
def test_a_lasting_overload_slows_the_writer_down_and_never_stops_it(tmp_path):
    with Engine.open(tmp_path, OPTIONS) as engine:
        assert 0 < fill(engine) < 700
        engine.run_steps()
        assert engine.write_pressure() == engine.schedule.backlog.tables == 0


@pytest.mark.slow
def test_it_would_stop_if_level_0_alone_counted(tmp_path, monkeypatch):
    monkeypatch.setattr(Backlog, "note_compaction", lambda *_: None)
    with Engine.open(tmp_path, OPTIONS) as engine:
        assert fill(engine) is None
