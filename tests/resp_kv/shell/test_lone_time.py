"""What a single node makes of its disk at a start. Steps are in tests/e2e/test_clock_jumps.py."""

import time
from types import SimpleNamespace

import pytest

from cluster.members.system_time import FILE as REACHED_FILE
from cluster.versions.hlc import first_timestamp
from cluster.versions.unix_time import UnixClock
from resp_kv.shell.lone_time import FILE, LoneTime

DAY_MS = 86_400_000


def days_ahead(folder, stamped_days):
    """Start, and return how far the store's time is ahead of the system clock."""
    now_ms, clock = time.time_ns() // 1_000_000, UnixClock()
    store = SimpleNamespace(greatest_hlc=lambda: first_timestamp(now_ms + stamped_days * DAY_MS))
    LoneTime(str(folder), clock, store, None)
    assert round((clock.now_ms - clock.offset_ms - now_ms) / DAY_MS) == 0
    return round(clock.offset_ms / DAY_MS)


def test_it_goes_on_from_its_latest_timestamp(tmp_path):
    assert [days_ahead(tmp_path, days) for days in (-1, 5, 5)] == [0, 5, 5]


@pytest.mark.parametrize(("reached_days", "shift_days"), [(5, 5), (2, 2), (0, 0), (-1, 0)])
def test_a_stop_uses_up_the_shift_but_the_time_never_goes_back(tmp_path, reached_days, shift_days):
    (tmp_path / FILE).write_text(f"{5 * DAY_MS} 0")
    (tmp_path / REACHED_FILE).write_text(str(time.time_ns() // 1_000_000 + reached_days * DAY_MS))
    assert [days_ahead(tmp_path, -1) for _ in range(2)] == [shift_days] * 2


def test_future_timestamps_of_an_earlier_release_end_no_ttl(tmp_path):
    assert [days_ahead(tmp_path, 5) for _ in range(2)] == [0, 0]


@pytest.mark.parametrize("content", [b"\xff", b"-5", b"1 2 3", b"9" * 30])
def test_damaged_files_are_ignored(tmp_path, content):
    for name in FILE, REACHED_FILE:
        (tmp_path / name).write_bytes(content)
    assert days_ahead(tmp_path, 5) == 0
